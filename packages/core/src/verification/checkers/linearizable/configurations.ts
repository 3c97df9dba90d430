import { assert } from '../../../base/assert.ts';
import type { UsedSets } from './used-sets.ts';

/** Field offsets of a record. The `placed` bitmask starts at `PLACED`, and the `covered` bitmask follows it. */
export const STATE = 0;
export const USED_SET = 1;
export const TRACE = 2;
export const PLACED = 3;

/** Stored in a record's state field to mark the record as dominated (see `Configurations`). */
export const DOMINATED = -1;

/** Up to this many records are scanned linearly, without hash buckets. */
const MAX_LINEAR_SCAN = 8;
const INITIAL_BUCKETS = 16;
const MAX_LOAD_FACTOR = 4;
const EMPTY = new Int32Array(0);

/**
 * The set of configurations that the object under test may have reached, stored as flat integer records in insertion
 * order. A configuration consists of:
 * - the model's state;
 * - the *placed* operations, which are still in flight but already linearized;
 * - the *covered* operations, which could have been linearized earlier without changing anything;
 * - the *used* operations, which are the indeterminate operations linearized so far.
 * Dominated configurations are dropped. A dominates B if both have the same state, used(A) ⊆ used(B),
 * covered(A) ⊇ covered(B), and placed(A) differs from placed(B) only in operations that A covers.
 */
export class Configurations {
  /** Number of 32-bit words in each bitmask. */
  readonly maskWords: number;
  readonly stride: number;
  data: Int32Array;
  /** Number of records, including dominated ones. */
  count = 0;
  #dominatedCount = 0;
  /**
   * A bitmask of the operations that can never be covered, with one bit per in-flight operation. Empty if there are
   * no such operations.
   */
  #neverCovered: Int32Array = EMPTY;
  /**
   * A chained hash index. The hash key is the state plus `placed & neverCovered`. `#heads` holds the newest record of
   * each bucket, and `#next` links each record to the next older one.
   */
  #bucketCount = 0;
  #heads: Int32Array = EMPTY;
  #next: Int32Array = EMPTY;

  constructor(words: number, capacity = 4) {
    this.maskWords = words;
    this.stride = PLACED + 2 * words;
    this.data = new Int32Array(capacity * this.stride);
  }

  /** Number of records, excluding dominated ones. */
  get size(): number {
    return this.count - this.#dominatedCount;
  }

  clear(): void {
    this.count = 0;
    this.#dominatedCount = 0;
    this.#bucketCount = 0;
    this.#neverCovered = EMPTY;
  }

  /**
   * Sets the mask of operations that can never be covered. One record can dominate another only if both have the same
   * `placed & neverCovered`, so other pairs need not be compared.
   */
  setNeverCovered(neverCovered: Int32Array): void {
    this.#neverCovered = neverCovered;
    if (this.#bucketCount > 0) this.#rebuildIndex(this.#bucketCount);
  }

  #getBucket(data: Int32Array, offset: number): number {
    let hash = data[offset + STATE] as number;
    for (let word = 0; word < this.#neverCovered.length; word++) {
      const placed = (data[offset + PLACED + word] as number) & (this.#neverCovered[word] as number);
      hash = Math.imul(hash ^ placed, 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    return hash & (this.#bucketCount - 1);
  }

  /** Returns a copy of the current records, for reading only. */
  copy(): Configurations {
    const copy = new Configurations(this.maskWords, 0);
    copy.data = this.data.slice(0, this.count * this.stride);
    copy.count = this.count;
    copy.#dominatedCount = this.#dominatedCount;
    return copy;
  }

  /** Renumbers the states and the sets of used operations (see `UsedSets`). Both mappings must be injective. */
  renumber(mapState: (old: number) => number, mapUsedSet: (old: number) => number): void {
    for (let offset = 0; offset < this.count * this.stride; offset += this.stride) {
      if (this.data[offset] === DOMINATED) continue;
      this.data[offset + STATE] = mapState(this.data[offset + STATE] as number);
      this.data[offset + USED_SET] = mapUsedSet(this.data[offset + USED_SET] as number);
    }
    if (this.#bucketCount > 0) this.#rebuildIndex(this.#bucketCount);
  }

  /** Adds the id of each record's set of used operations to `target`. */
  collectUsedSets(target: Set<number>): void {
    for (let offset = 0; offset < this.count * this.stride; offset += this.stride) {
      if (this.data[offset] !== DOMINATED) target.add(this.data[offset + USED_SET] as number);
    }
  }

  /**
   * Copies the record at `index` into `record`, zero-extending each bitmask to `words` words. Returns false, and copies
   * nothing, if the stored record is dominated.
   */
  read(index: number, record: Int32Array, words: number): boolean {
    const offset = index * this.stride;
    const { data } = this;
    if (data[offset] === DOMINATED) return false;
    record[STATE] = data[offset] as number;
    record[USED_SET] = data[offset + USED_SET] as number;
    record[TRACE] = data[offset + TRACE] as number;
    for (let word = 0; word < words; word++) {
      const hasWord = word < this.maskWords;
      record[PLACED + word] = hasWord ? (data[offset + PLACED + word] as number) : 0;
      record[PLACED + words + word] = hasWord ? (data[offset + PLACED + this.maskWords + word] as number) : 0;
    }
    return true;
  }

  /** Adds a record. Returns false, without adding it, if an existing record dominates it. */
  add(record: Int32Array, usedSets: UsedSets): boolean {
    assert(record.length === this.stride, 'the record length matches the stride');
    if (this.#bucketCount === 0) {
      if (this.count <= MAX_LINEAR_SCAN) {
        for (let i = 0; i < this.count; i++) if (!this.#survivesComparison(i, record, usedSets)) return false;
        this.#append(record);
        return true;
      }
      this.#rebuildIndex(INITIAL_BUCKETS);
    }
    const bucket = this.#getBucket(record, 0);
    let previous = -1;
    for (let i = this.#heads[bucket] as number; i >= 0; i = this.#next[i] as number) {
      if (this.data[i * this.stride] !== DOMINATED && !this.#survivesComparison(i, record, usedSets)) return false;
      if (this.data[i * this.stride] !== DOMINATED) previous = i;
      else if (previous < 0) this.#heads[bucket] = this.#next[i] as number;
      else this.#next[previous] = this.#next[i] as number;
    }
    this.#append(record);
    this.#link(this.count - 1, bucket);
    if (this.count > MAX_LOAD_FACTOR * this.#bucketCount) this.#rebuildIndex(this.#bucketCount * 4);
    return true;
  }

  /**
   * Returns false if record `i` dominates the new record. If the new record dominates record `i`, marks record `i` as
   * `DOMINATED`.
   */
  #survivesComparison(i: number, record: Int32Array, usedSets: UsedSets): boolean {
    const { data, maskWords } = this;
    const offset = i * this.stride;
    usedSets.steps += this.stride;
    if (data[offset] !== record[STATE]) return true;
    let existingDominates = true;
    let incomingDominates = true;
    for (let word = PLACED; word < PLACED + maskWords; word++) {
      const placedDifference = (data[offset + word] as number) ^ (record[word] as number);
      const existingCovered = data[offset + maskWords + word] as number;
      const incomingCovered = record[maskWords + word] as number;
      if (((placedDifference | incomingCovered) & ~existingCovered) !== 0) existingDominates = false;
      if (((placedDifference | existingCovered) & ~incomingCovered) !== 0) incomingDominates = false;
    }
    if (!existingDominates && !incomingDominates) return true;
    const existingUsedSet = data[offset + USED_SET] as number;
    const incomingUsedSet = record[USED_SET] as number;
    if (existingDominates && usedSets.isSubset(existingUsedSet, incomingUsedSet)) return false;
    if (incomingDominates && usedSets.isSubset(incomingUsedSet, existingUsedSet)) {
      data[offset] = DOMINATED;
      this.#dominatedCount++;
    }
    return true;
  }

  #append(record: Int32Array): void {
    const offset = this.count * this.stride;
    if (offset + this.stride > this.data.length) {
      const larger = new Int32Array(this.data.length * 2);
      larger.set(this.data);
      this.data = larger;
    }
    for (let i = 0; i < this.stride; i++) this.data[offset + i] = record[i] as number;
    this.count++;
  }

  #rebuildIndex(bucketCount: number): void {
    this.#bucketCount = bucketCount;
    if (this.#heads.length < bucketCount) this.#heads = new Int32Array(bucketCount);
    this.#heads.fill(-1, 0, bucketCount);
    for (let i = 0; i < this.count; i++) {
      const offset = i * this.stride;
      if (this.data[offset] !== DOMINATED) this.#link(i, this.#getBucket(this.data, offset));
    }
  }

  #link(i: number, bucket: number): void {
    if (i >= this.#next.length) {
      const larger = new Int32Array(4 * (i + 1));
      larger.set(this.#next);
      this.#next = larger;
    }
    this.#next[i] = this.#heads[bucket] as number;
    this.#heads[bucket] = i;
  }
}
