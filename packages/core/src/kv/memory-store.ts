/**
 * An in-memory ordered store: a sorted list of sorted chunks, in effect a two-level B+tree. A snapshot copies only the
 * list. The chunks are shared, and copied on write.
 */
import { assert, defined } from '../base/assert.ts';
import { compareBytes } from '../base/bytes.ts';
import type { OrderedStore, PartialCount, ScanVisitor } from './ordered-store.ts';

const MAX_CHUNK_KEYS = 256;

interface Chunk<Value> {
  readonly keys: Uint8Array[];
  readonly values: Value[];
  /** Only the store with the same `#owner` may change the chunk. */
  readonly owner: object;
}

export class MemoryStore<Value> implements OrderedStore<Value> {
  /** No chunk is empty. Keys ascend within chunks and from chunk to chunk. */
  #chunks: Chunk<Value>[] = [];
  #size = 0;
  #owner: object = {};
  /** Index of the most recently changed chunk. It is tried first, because changes often come in key order. */
  #lastChangedChunk = 0;

  get size(): number {
    return this.#size;
  }

  get(key: Uint8Array): Value | undefined {
    const chunk = this.#chunks[this.#findChunk(key)];
    if (chunk === undefined) return undefined;
    const position = search(chunk.keys, identity, key);
    return position < 0 ? undefined : chunk.values[position];
  }

  /** Returns the value of the greatest key that is at most `key`. */
  getFloor(key: Uint8Array): Value | undefined {
    const chunk = this.#chunks[this.#findChunk(key)];
    if (chunk === undefined) return undefined;
    const position = search(chunk.keys, identity, key);
    return chunk.values[position >= 0 ? position : ~position - 1];
  }

  put(key: Uint8Array, value: Value): void {
    this.update(key, () => value);
  }

  /** Same as `put`. Knowing that the key is new saves nothing here, because its position must still be found. */
  add(key: Uint8Array, value: Value): void {
    this.put(key, value);
  }

  update(key: Uint8Array, change: (previous: Value | undefined) => Value): void {
    if (this.#chunks.length === 0) {
      this.#chunks.push({ keys: [key], values: [change(undefined)], owner: this.#owner });
      this.#size = 1;
      return;
    }
    const index = this.#isInChunk(this.#lastChangedChunk, key) ? this.#lastChangedChunk : this.#findChunk(key);
    this.#lastChangedChunk = index;
    const chunk = this.#getWritableChunk(index);
    const { keys } = chunk;
    const isAppended = compareBytes(keys[keys.length - 1] as Uint8Array, key) < 0;
    const found = isAppended ? ~keys.length : search(keys, identity, key);
    if (found >= 0) {
      chunk.values[found] = change(chunk.values[found]);
      return;
    }
    const position = ~found;
    const value = change(undefined);
    chunk.keys.splice(position, 0, key);
    chunk.values.splice(position, 0, value);
    this.#size++;
    if (chunk.keys.length > MAX_CHUNK_KEYS) this.#split(index, position);
  }

  delete(key: Uint8Array): boolean {
    const index = this.#findChunk(key);
    const chunk = this.#chunks[index];
    if (chunk === undefined) return false;
    const position = search(chunk.keys, identity, key);
    if (position < 0) return false;
    const writableChunk = this.#getWritableChunk(index);
    writableChunk.keys.splice(position, 1);
    writableChunk.values.splice(position, 1);
    this.#size--;
    if (writableChunk.keys.length === 0) this.#chunks.splice(index, 1);
    else if (writableChunk.keys.length < MAX_CHUNK_KEYS / 4) this.#merge(index);
    return true;
  }

  /** Like `delete`, but the key must exist. */
  remove(key: Uint8Array): void {
    assert(this.delete(key), 'the key to remove exists');
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Value>): void {
    for (let index = this.#findChunk(from); index < this.#chunks.length; index++) {
      const chunk = defined(this.#chunks[index], 'chunk in bounds');
      const start = lowerBound(chunk.keys, from);
      const end = to === null ? chunk.keys.length : lowerBound(chunk.keys, to);
      for (let position = start; position < end; position++) {
        if (!visit(chunk.keys[position] as Uint8Array, chunk.values[position] as Value)) return;
      }
      if (end < chunk.keys.length) return;
    }
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Value>): void {
    const last = this.#chunks.length - 1;
    for (let index = to === null ? last : Math.min(last, this.#findChunk(to)); index >= 0; index--) {
      const chunk = defined(this.#chunks[index], 'chunk in bounds');
      const start = lowerBound(chunk.keys, from);
      const end = to === null ? chunk.keys.length : lowerBound(chunk.keys, to);
      for (let position = end - 1; position >= start; position--) {
        if (!visit(chunk.keys[position] as Uint8Array, chunk.values[position] as Value)) return;
      }
      if (start > 0) return;
    }
  }

  count(from: Uint8Array, to: Uint8Array | null): number {
    let count = 0;
    for (let index = this.#findChunk(from); index < this.#chunks.length; index++) {
      const { keys } = defined(this.#chunks[index], 'chunk in bounds');
      // Only the first and the last chunk need a search. The others are inside the range.
      const first = defined(keys[0], 'no chunk is empty');
      const last = defined(keys[keys.length - 1], 'no chunk is empty');
      const start = compareBytes(first, from) >= 0 ? 0 : lowerBound(keys, from);
      const end = to === null || compareBytes(last, to) < 0 ? keys.length : lowerBound(keys, to);
      count += Math.max(0, end - start);
      if (end < keys.length) break;
    }
    return count;
  }

  /** Always counts the whole range, which is cheap: `count` looks only at the ends of each chunk. */
  countSome(from: Uint8Array, to: Uint8Array | null): PartialCount {
    return { count: this.count(from, to), next: null };
  }

  snapshot(): MemoryStore<Value> {
    const copy = new MemoryStore<Value>();
    copy.#chunks = this.#chunks.slice();
    copy.#size = this.#size;
    // From now on neither side owns the shared chunks.
    this.#owner = {};
    return copy;
  }

  fork(): MemoryStore<Value> {
    return this.snapshot();
  }

  join(fork: OrderedStore<Value>): void {
    assert(fork instanceof MemoryStore, 'a fork is of the same kind');
    this.#chunks = fork.#chunks;
    this.#size = fork.#size;
    this.#owner = fork.#owner;
  }

  close(): void {
    // There is nothing to release.
  }

  /**
   * Returns a cursor over the entries that `scan` or `scanBackward` would visit. The store must not change meanwhile.
   */
  cursor(from: Uint8Array, to: Uint8Array | null, direction: Direction): StoreCursor<Value> {
    const end = to !== null && compareBytes(from, to) >= 0 ? from : to;
    const start = direction === 'ascending' ? this.#firstAtOrAbove(from) : this.#lastBelow(end);
    const step = direction === 'ascending' ? 1 : -1;
    return new ChunkCursor(this.#chunks, start, step, (key) =>
      direction === 'ascending' ? end === null || compareBytes(key, end) < 0 : compareBytes(key, from) >= 0,
    );
  }

  #firstAtOrAbove(from: Uint8Array): Position {
    const chunk = this.#findChunk(from);
    return { chunk, offset: lowerBound(this.#chunks[chunk]?.keys ?? [], from) };
  }

  #lastBelow(end: Uint8Array | null): Position {
    const last = this.#chunks.length - 1;
    const chunk = end === null ? last : Math.min(last, this.#findChunk(end));
    const keys = this.#chunks[chunk]?.keys ?? [];
    return { chunk, offset: (end === null ? keys.length : lowerBound(keys, end)) - 1 };
  }

  /** Returns the index of the chunk for `key`: the last chunk whose first key is at most `key`. */
  #findChunk(key: Uint8Array): number {
    const position = search(this.#chunks, firstKeyOf, key);
    return position >= 0 ? position : Math.max(0, ~position - 1);
  }

  #isInChunk(index: number, key: Uint8Array): boolean {
    const first = this.#chunks[index]?.keys[0];
    if (first === undefined || compareBytes(first, key) > 0) return false;
    const next = this.#chunks[index + 1]?.keys[0];
    return next === undefined || compareBytes(next, key) > 0;
  }

  #getWritableChunk(index: number): Chunk<Value> {
    const chunk = defined(this.#chunks[index], 'chunk in bounds');
    if (chunk.owner === this.#owner) return chunk;
    const copy = { keys: chunk.keys.slice(), values: chunk.values.slice(), owner: this.#owner };
    this.#chunks[index] = copy;
    return copy;
  }

  /**
   * Splits a full chunk. If the new key was inserted at the end, only that key moves, so that loading keys in order
   * creates full chunks.
   */
  #split(index: number, insertedAt: number): void {
    const chunk = this.#getWritableChunk(index);
    const splitAt = insertedAt === chunk.keys.length - 1 ? insertedAt : chunk.keys.length >>> 1;
    const keys = chunk.keys.splice(splitAt);
    const values = chunk.values.splice(splitAt);
    assert(keys.length > 0 && chunk.keys.length > 0, 'no half is empty');
    this.#chunks.splice(index + 1, 0, { keys, values, owner: this.#owner });
  }

  #merge(index: number): void {
    const left = index > 0 ? index - 1 : index;
    const next = this.#chunks[left + 1];
    if (next === undefined) return;
    const chunk = this.#getWritableChunk(left);
    if (chunk.keys.length + next.keys.length > MAX_CHUNK_KEYS) return;
    chunk.keys.push(...next.keys);
    chunk.values.push(...next.values);
    this.#chunks.splice(left + 1, 1);
  }
}

export type Direction = 'ascending' | 'descending';

/** A cursor over a store's entries. `key` is null once it has passed the last entry. */
export interface StoreCursor<Value> {
  readonly key: Uint8Array | null;
  readonly value: Value;
  next(): void;
}

interface Position {
  readonly chunk: number;
  readonly offset: number;
}

class ChunkCursor<Value> implements StoreCursor<Value> {
  readonly #chunks: readonly Chunk<Value>[];
  readonly #step: 1 | -1;
  readonly #isWithinRange: (key: Uint8Array) => boolean;
  #chunkIndex: number;
  #offset: number;
  #key: Uint8Array | null = null;

  constructor(
    chunks: readonly Chunk<Value>[],
    start: Position,
    step: 1 | -1,
    isWithinRange: (key: Uint8Array) => boolean,
  ) {
    this.#chunks = chunks;
    this.#step = step;
    this.#isWithinRange = isWithinRange;
    this.#chunkIndex = start.chunk;
    this.#offset = start.offset;
    this.#normalize();
  }

  get key(): Uint8Array | null {
    return this.#key;
  }

  get value(): Value {
    assert(this.#key !== null, 'the cursor has an entry');
    return this.#chunks[this.#chunkIndex]?.values[this.#offset] as Value;
  }

  next(): void {
    assert(this.#key !== null, 'the cursor has not passed the last entry');
    this.#offset += this.#step;
    this.#normalize();
  }

  /** Moves to the adjacent chunk if the offset is outside the current chunk, and updates the current key. */
  #normalize(): void {
    const keys = this.#chunks[this.#chunkIndex]?.keys ?? [];
    if (this.#offset >= keys.length || this.#offset < 0) {
      this.#chunkIndex += this.#step;
      const length = this.#chunks[this.#chunkIndex]?.keys.length ?? 0;
      this.#offset = this.#step === 1 ? 0 : length - 1;
    }
    const key = this.#chunks[this.#chunkIndex]?.keys[this.#offset] ?? null;
    this.#key = key !== null && this.#isWithinRange(key) ? key : null;
  }
}

/** Returns the first position whose key is not below `key`. */
function lowerBound(keys: readonly Uint8Array[], key: Uint8Array): number {
  const position = search(keys, identity, key);
  return position >= 0 ? position : ~position;
}

const identity = (key: Uint8Array): Uint8Array => key;
const firstKeyOf = (chunk: Chunk<unknown>): Uint8Array => chunk.keys[0] as Uint8Array;

/**
 * Returns the position of `key`, or the bitwise complement of its insertion point if it is absent.
 *
 * A prefix that `key` shares with both bounds of the binary search is common to all keys between them, so comparisons
 * skip it (Manber and Myers, "Suffix arrays", 1993).
 */
function search<Item>(items: readonly Item[], keyOf: (item: Item) => Uint8Array, key: Uint8Array): number {
  let low = 0;
  let high = items.length;
  let lowPrefix = 0;
  let highPrefix = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const other = keyOf(items[middle] as Item);
    const length = Math.min(other.length, key.length);
    let prefix = Math.min(lowPrefix, highPrefix);
    while (prefix < length && other[prefix] === key[prefix]) prefix++;
    const order = prefix < length ? (other[prefix] as number) - (key[prefix] as number) : other.length - key.length;
    if (order === 0) return middle;
    if (order < 0) {
      low = middle + 1;
      lowPrefix = prefix;
    } else {
      high = middle;
      highPrefix = prefix;
    }
  }
  return ~low;
}
