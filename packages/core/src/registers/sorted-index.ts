import { assert } from '../base/assert.ts';
import { NONE } from './rows.ts';

const MIN_CHUNK_ITEMS = 8;
const MAX_CHUNK_ITEMS = 512;

interface Chunk {
  items: Int32Array;
  /** The rank of each item, or null if all of them have rank 0. */
  ranks: Float64Array | null;
  size: number;
}

/**
 * An ordered set of rows, outside the heap. It consists of chunks, so no operation copies or rehashes all items.
 *
 * Items are ordered by a number, their rank, and only equal ranks by a `Key` that `compare` reads from the item. Ranks
 * make a search faster, because each look at an item is a cache miss. Neither may change while the item is in the set.
 */
export class SortedIndex<Key> {
  size = 0;
  readonly #compare: (item: number, key: Key) => number;
  /** No chunk is empty. Items ascend within chunks and from chunk to chunk. */
  readonly #chunks: Chunk[] = [];

  constructor(compare: (item: number, key: Key) => number) {
    this.#compare = compare;
  }

  get first(): number {
    return this.#chunks[0]?.items[0] ?? NONE;
  }

  get last(): number {
    const chunk = this.#chunks.at(-1);
    return chunk?.items[chunk.size - 1] ?? NONE;
  }

  /** Returns the item, or NONE. */
  find(rank: number, key: Key): number {
    const chunk = this.#chunks[this.#findChunk(rank, key)];
    const position = chunk === undefined ? -1 : this.#search(chunk, rank, key);
    return position < 0 ? NONE : ((chunk as Chunk).items[position] as number);
  }

  /** Adds an item, whose rank and key must not be in the set yet. */
  add(rank: number, key: Key, item: number): void {
    this.size++;
    const chunks = this.#chunks;
    let chunk = chunks.at(-1);
    if (chunk === undefined || this.#compareAt(chunk, chunk.size - 1, rank, key) < 0) {
      if (chunk === undefined || chunk.size === MAX_CHUNK_ITEMS) chunks.push((chunk = createChunk()));
      return insert(chunk, chunk.size, rank, item);
    }
    const index = this.#findChunk(rank, key);
    chunk = chunks[index] as Chunk;
    const position = ~this.#search(chunk, rank, key);
    assert(position >= 0, 'an index holds each key once');
    if (chunk.size < MAX_CHUNK_ITEMS) return insert(chunk, position, rank, item);
    const upper = createChunk();
    moveTail(chunk, MAX_CHUNK_ITEMS / 2, upper);
    chunks.splice(index + 1, 0, upper);
    if (position <= chunk.size) insert(chunk, position, rank, item);
    else insert(upper, position - chunk.size, rank, item);
  }

  delete(rank: number, key: Key): void {
    const index = this.#findChunk(rank, key);
    const chunk = this.#chunks[index];
    const position = chunk === undefined ? -1 : this.#search(chunk, rank, key);
    if (chunk === undefined || position < 0) return;
    this.size--;
    chunk.items.copyWithin(position, position + 1, chunk.size);
    chunk.ranks?.copyWithin(position, position + 1, chunk.size);
    chunk.size--;
    const previous = index > 0 ? this.#chunks[index - 1] : undefined;
    if (previous !== undefined && previous.size + chunk.size <= MAX_CHUNK_ITEMS / 2) moveTail(chunk, 0, previous);
    if (chunk.size === 0) this.#chunks.splice(index, 1);
  }

  /** Moves all items but the first `count` to a new index. There must be more than `count`. */
  splitOff(count: number): SortedIndex<Key> {
    const chunks = this.#chunks;
    let index = 0;
    let position = count;
    while (position >= (chunks[index] as Chunk).size) position -= (chunks[index++] as Chunk).size;
    const tail = createChunk();
    moveTail(chunks[index] as Chunk, position, tail);
    const upper = new SortedIndex(this.#compare);
    upper.#chunks.push(tail, ...chunks.splice(index + 1));
    if (position === 0) chunks.pop();
    upper.size = this.size - count;
    this.size = count;
    return upper;
  }

  /** Whether two items have the same rank, so that a search must read their keys. */
  hasEqualRanks(): boolean {
    let previous = -1;
    for (const { ranks, size } of this.#chunks) {
      for (let position = 0; position < size; position++) {
        const rank = ranks?.[position] ?? 0;
        if (rank === previous) return true;
        previous = rank;
      }
    }
    return false;
  }

  /**
   * Yields the items in order, starting at a rank and key. The set must not change during the iteration. The caller
   * promises to stop at the item after `maxItems`, which tells it that there are more.
   */
  *from(rank: number, key: Key, maxItems: number): Generator<number> {
    const firstIndex = this.#findChunk(rank, key);
    let count = 0;
    for (let index = firstIndex; index < this.#chunks.length; index++) {
      const chunk = this.#chunks[index] as Chunk;
      const start = index === firstIndex ? this.#search(chunk, rank, key) : 0;
      for (let position = start < 0 ? ~start : start; position < chunk.size; position++) {
        assert(count++ <= maxItems, 'REG23: a scan visits a bounded number of keys');
        yield chunk.items[position] as number;
      }
    }
  }

  #compareAt({ items, ranks }: Chunk, position: number, rank: number, key: Key): number {
    return (ranks === null ? 0 : (ranks[position] as number)) - rank || this.#compare(items[position] as number, key);
  }

  /** Returns the index of the last chunk whose first item is at most the given one, or 0. */
  #findChunk(rank: number, key: Key): number {
    let low = 1;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareAt(this.#chunks[middle] as Chunk, 0, rank, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Returns the item's position in the chunk, or else the complement (`~`) of the position that it would have. */
  #search(chunk: Chunk, rank: number, key: Key): number {
    let low = 0;
    let high = chunk.size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const order = this.#compareAt(chunk, middle, rank, key);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }
}

function createChunk(): Chunk {
  return { items: new Int32Array(MIN_CHUNK_ITEMS), ranks: null, size: 0 };
}

function insert(chunk: Chunk, position: number, rank: number, item: number): void {
  reserve(chunk, chunk.size + 1, rank !== 0);
  const { items, ranks, size } = chunk;
  if (position < size) {
    items.copyWithin(position + 1, position, size);
    ranks?.copyWithin(position + 1, position, size);
  }
  items[position] = item;
  if (ranks !== null) ranks[position] = rank;
  chunk.size++;
}

/** Moves the items from `start` on to the end of `target`. */
function moveTail(source: Chunk, start: number, target: Chunk): void {
  const size = target.size + source.size - start;
  reserve(target, size, source.ranks !== null);
  target.items.set(source.items.subarray(start, source.size), target.size);
  if (source.ranks === null) target.ranks?.fill(0, target.size, size);
  else target.ranks?.set(source.ranks.subarray(start, source.size), target.size);
  target.size = size;
  source.size = start;
}

function reserve(chunk: Chunk, size: number, needsRanks: boolean): void {
  const { items, ranks } = chunk;
  if (size > items.length) {
    chunk.items = new Int32Array(Math.min(MAX_CHUNK_ITEMS, 4 * size));
    chunk.items.set(items);
  }
  if (ranks === null ? !needsRanks : ranks.length === chunk.items.length) return;
  chunk.ranks = new Float64Array(chunk.items.length);
  if (ranks !== null) chunk.ranks.set(ranks);
}
