import { assert } from '../base/assert.ts';

const MAX_CHUNK_ITEMS = 512;

interface Chunk<Item> {
  readonly items: Item[];
  /** The rank of each item, or null in a list without ranks. */
  readonly ranks: number[] | null;
}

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
  readonly #rank: ((key: Key) => number) | null;
  /** No chunk is empty. Items ascend within chunks and from chunk to chunk. */
  readonly #chunks: Chunk<Item>[] = [];
  #size = 0;

  /**
   * With `rank`, items are ordered by that number first, and by `compare` only if it is equal. A search then reads
   * arrays of numbers, which is faster, because each look at an item is a cache miss.
   */
  constructor(compare: (a: Key, b: Key) => number, rank: ((key: Key) => number) | null = null) {
    this.#compare = compare;
    this.#rank = rank;
  }

  get size(): number {
    return this.#size;
  }

  get first(): Item | undefined {
    return this.#chunks[0]?.items[0];
  }

  get last(): Item | undefined {
    return this.#chunks.at(-1)?.items.at(-1);
  }

  get(key: Key): Item | undefined {
    const rank = this.#rank?.(key) ?? 0;
    const chunk = this.#chunks[this.#findChunk(key, rank)];
    const position = chunk === undefined ? -1 : this.#indexOf(chunk, key, rank);
    return position < 0 ? undefined : chunk?.items[position];
  }

  /** Adds an item, which must not be in the set yet. */
  add(item: Item): void {
    this.#size++;
    const rank = this.#rank?.(item) ?? 0;
    const last = this.#chunks.at(-1);
    if (last === undefined || this.#compareAt(last, last.items.length - 1, item, rank) < 0) {
      if (last === undefined || last.items.length >= MAX_CHUNK_ITEMS)
        return void this.#chunks.push({ items: [item], ranks: this.#rank === null ? null : [rank] });
      last.items.push(item);
      last.ranks?.push(rank);
      return;
    }
    const index = this.#findChunk(item, rank);
    const chunk = this.#chunks[index] as Chunk<Item>;
    const position = this.#lowerBound(chunk, item, rank);
    chunk.items.splice(position, 0, item);
    chunk.ranks?.splice(position, 0, rank);
    if (chunk.items.length > MAX_CHUNK_ITEMS)
      this.#chunks.splice(index, 1, slice(chunk, 0, MAX_CHUNK_ITEMS / 2), slice(chunk, MAX_CHUNK_ITEMS / 2));
  }

  delete(key: Key): void {
    const rank = this.#rank?.(key) ?? 0;
    const index = this.#findChunk(key, rank);
    const chunk = this.#chunks[index];
    const position = chunk === undefined ? -1 : this.#indexOf(chunk, key, rank);
    if (chunk === undefined || position < 0) return;
    this.#size--;
    chunk.items.splice(position, 1);
    chunk.ranks?.splice(position, 1);
    const previous = index > 0 ? this.#chunks[index - 1] : undefined;
    if (chunk.items.length === 0) this.#chunks.splice(index, 1);
    else if (previous !== undefined && previous.items.length + chunk.items.length <= MAX_CHUNK_ITEMS / 2)
      this.#chunks.splice(index - 1, 2, concat(previous, chunk));
  }

  /**
   * Yields the items in order, starting at `first`. The set must not change during the iteration. The caller promises to
   * stop at the item after `maxItems`, which tells it that there are more.
   */
  *from(first: Key, maxItems: number): Generator<Item> {
    const rank = this.#rank?.(first) ?? 0;
    const firstIndex = this.#findChunk(first, rank);
    let count = 0;
    for (let index = firstIndex; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index] as Chunk<Item>;
      const start = index === firstIndex ? this.#lowerBound(chunk, first, rank) : 0;
      for (let position = start; position < chunk.items.length; position++) {
        assert(count++ <= maxItems, 'REG23: a scan visits a bounded number of keys');
        yield chunk.items[position] as Item;
      }
    }
  }

  toArray(): Item[] {
    return ([] as Item[]).concat(...this.#chunks.map(({ items }) => items));
  }

  /** Compares the item at a position with a key and its rank. */
  #compareAt({ items, ranks }: Chunk<Item>, position: number, key: Key, rank: number): number {
    return (ranks === null ? 0 : (ranks[position] as number) - rank) || this.#compare(items[position] as Item, key);
  }

  /** Returns the index of the last chunk whose first item is at most `key`, or 0. */
  #findChunk(key: Key, rank: number): number {
    let low = 1;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareAt(this.#chunks[middle] as Chunk<Item>, 0, key, rank) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #lowerBound(chunk: Chunk<Item>, key: Key, rank: number): number {
    let low = 0;
    let high = chunk.items.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareAt(chunk, middle, key, rank) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the key's position in the chunk, or -1. */
  #indexOf(chunk: Chunk<Item>, key: Key, rank: number): number {
    const position = this.#lowerBound(chunk, key, rank);
    return position < chunk.items.length && this.#compareAt(chunk, position, key, rank) === 0 ? position : -1;
  }
}

function slice<Item>({ items, ranks }: Chunk<Item>, start: number, end?: number): Chunk<Item> {
  return { items: items.slice(start, end), ranks: ranks?.slice(start, end) ?? null };
}

function concat<Item>(a: Chunk<Item>, b: Chunk<Item>): Chunk<Item> {
  return { items: a.items.concat(b.items), ranks: a.ranks?.concat(b.ranks ?? []) ?? null };
}
