const MAX_CHUNK_KEYS = 512;

/** A set of keys in code-unit order, which is the same on every machine. Chunking keeps inserts and deletes cheap. */
export class SortedKeys {
  /** No chunk is empty. Keys ascend within chunks and from chunk to chunk. */
  readonly #chunks: string[][] = [];

  /** Adds a key, which must not be in the set yet. */
  add(key: string): void {
    const index = this.#findChunk(key);
    const chunk = this.#chunks[index];
    if (chunk === undefined) {
      this.#chunks.push([key]);
      return;
    }
    const position = lowerBound(chunk, key);
    chunk.splice(position, 0, key);
    if (chunk.length <= MAX_CHUNK_KEYS) return;
    // Split the chunk in half. But if the key was added at the end, split off only that key, so that adding keys in
    // order creates full chunks.
    this.#chunks.splice(index + 1, 0, chunk.splice(position === MAX_CHUNK_KEYS ? position : MAX_CHUNK_KEYS / 2));
  }

  delete(key: string): void {
    const index = this.#findChunk(key);
    const chunk = this.#chunks[index] ?? [];
    const position = lowerBound(chunk, key);
    if (chunk[position] !== key) return;
    chunk.splice(position, 1);
    if (chunk.length === 0) this.#chunks.splice(index, 1);
  }

  clear(): void {
    this.#chunks.length = 0;
  }

  /** Yields the keys in order, starting at `first`. The set must not change during the iteration. */
  *keysFrom(first: string): Generator<string> {
    for (let index = this.#findChunk(first); index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index] as string[];
      for (let position = lowerBound(chunk, first); position < chunk.length; position++)
        yield chunk[position] as string;
    }
  }

  /** Returns the index of the chunk for `key`: the last chunk whose first key is at most `key`. */
  #findChunk(key: string): number {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle]?.[0] as string) <= key) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }
}

function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
