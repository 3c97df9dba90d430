/** Minimum number of deletions before the map is copied again, which keeps the amortized cost low. */
const MIN_DELETIONS_PER_COPY = 128;

/**
 * A long-lived map of short-lived entries, such as in-flight calls.
 * In a plain `Map`, deleted entries survive minor garbage collections. The reason is that V8 keeps reallocating the
 * map's hash table, and links each old table to its successor. Once a table reaches the old generation, it keeps all
 * later tables and their entries alive. Promoting those entries to the old generation causes pauses of about 20 ms.
 * This class breaks the chain of tables by periodically copying the entries into a new map.
 */
export class PendingMap<Key, Value> {
  #entries = new Map<Key, Value>();
  #deletionsSinceCopy = 0;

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
    if (!this.#entries.delete(key) || ++this.#deletionsSinceCopy < MIN_DELETIONS_PER_COPY + 4 * this.#entries.size)
      return;
    this.#entries = new Map(this.#entries);
    this.#deletionsSinceCopy = 0;
  }

  /** Iterates over the current entries, oldest first. Skips those that are deleted during the iteration. */
  *entries(): Generator<[Key, Value]> {
    for (const entry of [...this.#entries]) if (this.#entries.has(entry[0])) yield entry;
  }
}
