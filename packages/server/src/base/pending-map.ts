/** Minimum number of deletions before the map is copied again, which keeps the amortized cost low. */
const MIN_DELETIONS_PER_COPY = 128;

/**
 * A long-lived map of short-lived entries, such as in-flight calls.
 *
 * With a plain `Map`, finished calls survive minor garbage collections. V8 replaces a map's table repeatedly and links
 * each table to its successor. Once one table is in the old generation, it keeps all later tables and their entries
 * alive. Promoting those entries paused a member for 20 ms at a time. Replacing the map periodically breaks that chain.
 */
export class PendingMap<Key, Value> {
  #entries = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value);
  }

  delete(key: Key): void {
    if (!this.#entries.delete(key) || ++this.#deletions < MIN_DELETIONS_PER_COPY + 4 * this.#entries.size) return;
    this.#entries = new Map(this.#entries);
    this.#deletions = 0;
  }

  /** Iterates over the current entries, oldest first. Skips those that are deleted during the iteration. */
  *entries(): Generator<[Key, Value]> {
    for (const entry of [...this.#entries]) if (this.#entries.has(entry[0])) yield entry;
  }
}
