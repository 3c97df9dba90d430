/** A FIFO queue that holds each entry at most once. */
export class UniqueQueue<Entry> {
  readonly #entries = new Set<Entry>();
  /**
   * `dequeue` reuses this iterator, because a new one would have to skip all the set's deleted slots to find the first
   * entry.
   */
  #iterator = this.#entries.values();

  get size(): number {
    return this.#entries.size;
  }

  has(entry: Entry): boolean {
    return this.#entries.has(entry);
  }

  /** Adds the entry at the end, unless it is already queued. */
  add(entry: Entry): void {
    this.#entries.add(entry);
  }

  delete(entry: Entry): void {
    this.#entries.delete(entry);
  }

  /** Removes and returns the first entry, or undefined if the queue is empty. */
  dequeue(): Entry | undefined {
    let first = this.#iterator.next();
    if (first.done === true) {
      // An iterator that has reached the end does not see later entries.
      this.#iterator = this.#entries.values();
      first = this.#iterator.next();
    }
    if (first.done === true) return undefined;
    this.#entries.delete(first.value);
    return first.value;
  }
}
