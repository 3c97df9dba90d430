import { assert } from '../base/assert.ts';
import { compareBytes } from '../base/bytes.ts';

interface Interval {
  readonly from: Uint8Array;
  /** Exclusive end, or null if unbounded. */
  readonly to: Uint8Array | null;
}

/**
 * A set of keys, stored as sorted, disjoint intervals. Lookups use binary search, so thousands of intervals are fine.
 */
export class KeyIntervals {
  #intervals: Interval[] = [];

  add(from: Uint8Array, to: Uint8Array | null): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    const start = this.#firstEndingAtOrAfter(from);
    let end = start;
    let mergedFrom = from;
    let mergedTo = to;
    for (let next = this.#intervals[end]; next !== undefined; next = this.#intervals[++end]) {
      if (mergedTo !== null && compareBytes(next.from, mergedTo) > 0) break;
      if (compareBytes(next.from, mergedFrom) < 0) mergedFrom = next.from;
      if (next.to === null || (mergedTo !== null && compareBytes(next.to, mergedTo) > 0)) mergedTo = next.to;
    }
    assert(end >= start, 'the replaced intervals are neighbours');
    this.#intervals.splice(start, end - start, { from: mergedFrom, to: mergedTo });
  }

  addAll(other: KeyIntervals): void {
    for (const { from, to } of other.#intervals) this.add(from, to);
  }

  has(key: Uint8Array): boolean {
    return this.findIntervalEnd(key) !== undefined;
  }

  /**
   * Returns the exclusive end of the interval that contains `key` (null if unbounded), or undefined if no interval
   * does.
   */
  findIntervalEnd(key: Uint8Array): Uint8Array | null | undefined {
    for (let i = this.#firstEndingAtOrAfter(key); i < this.#intervals.length; i++) {
      const { from, to } = this.#intervals[i] as Interval;
      if (compareBytes(key, from) < 0) return undefined;
      if (to === null || compareBytes(key, to) < 0) return to;
    }
    return undefined;
  }

  /** Whether the set contains all of [from, to). A null `to` means unbounded. */
  covers(from: Uint8Array, to: Uint8Array | null): boolean {
    for (let i = this.#firstEndingAtOrAfter(from); i < this.#intervals.length; i++) {
      const { from: first, to: end } = this.#intervals[i] as Interval;
      if (compareBytes(from, first) < 0) return false;
      if (end === null || (to !== null && compareBytes(to, end) <= 0)) return true;
      // Adjacent intervals are merged, so the next interval matters only if this one ends at or before `from`.
      if (compareBytes(from, end) < 0) return false;
    }
    return false;
  }

  #firstEndingAtOrAfter(key: Uint8Array): number {
    let low = 0;
    let high = this.#intervals.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { to } = this.#intervals[middle] as Interval;
      if (to !== null && compareBytes(to, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
