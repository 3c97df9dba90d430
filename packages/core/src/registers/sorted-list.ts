import { assert } from '../base/assert.ts';

const MAX_CHUNK_ITEMS = 512;

/** Compares strings by code unit, so that the order does not depend on the locale. */
export function compareCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a === b ? 0 : 1;
}

/**
 * An ordered set. It consists of chunks, so no operation copies or rehashes all items, as a growing `Map` does.
 * `Key` is the part of an item that decides its position, and must not change while the item is in the set.
 */
export class SortedList<Key, Item extends Key = Key> {
  readonly #compare: (a: Key, b: Key) => number;
  /** No chunk is empty. Items ascend within chunks and from chunk to chunk. */
  readonly #chunks: Item[][] = [];
  #size = 0;

  constructor(compare: (a: Key, b: Key) => number) {
    this.#compare = compare;
  }

  get size(): number {
    return this.#size;
  }

  get first(): Item | undefined {
    return this.#chunks[0]?.[0];
  }

  get last(): Item | undefined {
    return this.#chunks.at(-1)?.at(-1);
  }

  get(key: Key): Item | undefined {
    const chunk = this.#chunks[this.#findChunk(key)];
    const item = chunk?.[this.#lowerBound(chunk, key)];
    return item !== undefined && this.#compare(item, key) === 0 ? item : undefined;
  }

  /** Adds an item, which must not be in the set yet. */
  add(item: Item): void {
    this.#size++;
    const { last } = this;
    if (last === undefined || this.#compare(last, item) < 0) {
      const chunk = this.#chunks.at(-1);
      if (chunk !== undefined && chunk.length < MAX_CHUNK_ITEMS) chunk.push(item);
      else this.#chunks.push([item]);
      return;
    }
    const index = this.#findChunk(item);
    const chunk = this.#chunks[index] as Item[];
    chunk.splice(this.#lowerBound(chunk, item), 0, item);
    if (chunk.length > MAX_CHUNK_ITEMS)
      this.#chunks.splice(index, 1, chunk.slice(0, MAX_CHUNK_ITEMS / 2), chunk.slice(MAX_CHUNK_ITEMS / 2));
  }

  delete(key: Key): void {
    const index = this.#findChunk(key);
    const chunk = this.#chunks[index] ?? [];
    const position = this.#lowerBound(chunk, key);
    const item = chunk[position];
    if (item === undefined || this.#compare(item, key) !== 0) return;
    this.#size--;
    chunk.splice(position, 1);
    const previous = this.#chunks[index - 1];
    if (chunk.length === 0) this.#chunks.splice(index, 1);
    else if (previous !== undefined && previous.length + chunk.length <= MAX_CHUNK_ITEMS / 2)
      this.#chunks.splice(index - 1, 2, previous.concat(chunk));
  }

  /**
   * Yields the items in order, starting at `first`. The set must not change during the iteration. The caller promises to
   * stop at the item after `maxItems`, which tells it that there are more.
   */
  *from(first: Key, maxItems: number): Generator<Item> {
    let count = 0;
    let index = this.#findChunk(first);
    let position = this.#lowerBound(this.#chunks[index] ?? [], first);
    for (; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index] as Item[];
      for (; position < chunk.length; position++) {
        assert(count++ <= maxItems, 'REG23: a scan visits a bounded number of keys');
        yield chunk[position] as Item;
      }
      position = 0;
    }
  }

  toArray(): Item[] {
    return ([] as Item[]).concat(...this.#chunks);
  }

  /** Returns the index of the last chunk whose first item is at most `key`, or 0. */
  #findChunk(key: Key): number {
    let low = 1;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(this.#chunks[middle]?.[0] as Item, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #lowerBound(items: readonly Item[], key: Key): number {
    let low = 0;
    let high = items.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(items[middle] as Item, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
