/** Finds the key-value pairs of a range request in bounded steps, by scanning in key order or by sorting in memory. */
import { EMPTY_BYTES } from '../base/bytes.ts';
import { type KeyRange, successor } from './bounds.ts';
import type { KvErrorCode } from './errors.ts';
import { createComparator, hasFilter, MAX_RESULT_KEYS, passesFilters, toKeyValue } from './execute-range.ts';
import { PairSorter } from './pair-sorter.ts';
import type { KeyValue, RangeRequest } from './request.ts';
import type { StepSize } from './step-size.ts';
import { VersionWalk } from './version-walk.ts';
import type { VersionsView } from './versioned-store.ts';

export interface PairSource {
  /** Returns the next pairs. An empty result does not mean the end; check `isDone`. */
  next(view: VersionsView): readonly KeyValue[];
  readonly isDone: boolean;
  /** Whether the pairs must be sorted in memory, rather than returned in scan order. */
  readonly isSorted: boolean;
  /** The error that the read fails with, or null. */
  readonly errorCode: KvErrorCode | null;
  /** Whether there are more pairs than the limit of the request. */
  readonly more: boolean;
  /** Number of keys scanned so far. */
  readonly scannedCount: number;
  /** The part of the range that has not been scanned. */
  readonly remainingRange: KeyRange;
  /** The range of the client's next page, and the number of keys before it. Null if the pairs are not in key order. */
  readonly nextPage: { readonly range: KeyRange; readonly precedingKeyCount: number } | null;
  /**
   * Returns an independent source that starts at the current position. A sorted read returns null, because a copy would have to sort
   * again.
   */
  copy(): PairSource | null;
}

/** The effective limit of a request that sets none. */
const NO_LIMIT = Number.MAX_SAFE_INTEGER;

export interface PairSourceOptions {
  readonly range: KeyRange;
  readonly revision: number;
  readonly stepSize: StepSize;
}

export function createPairSource(request: RangeRequest, options: PairSourceOptions): PairSource {
  const { sortTarget = 'key', sortOrder = 'none' } = request;
  if (sortTarget !== 'key') return new SortedPairs(request, options);
  return new PairsByKey(request, options, sortOrder === 'descend');
}

class PairsByKey implements PairSource {
  readonly isSorted = false;
  readonly #request: RangeRequest;
  readonly #limit: number;
  readonly #options: PairSourceOptions;
  readonly #walk: VersionWalk;
  readonly errorCode = null;
  #foundCount = 0;
  scannedCount = 0;
  more = false;
  #lastPair: { readonly key: Uint8Array; readonly position: number } | null = null;

  constructor(request: RangeRequest, options: PairSourceOptions, isDescending = false) {
    this.#request = request;
    this.#limit = effectiveLimit(request);
    this.#options = options;
    this.#walk = new VersionWalk(options.range, options.revision, options.stepSize, isDescending);
  }

  get isDone(): boolean {
    return this.more || this.#walk.isDone;
  }

  get remainingRange(): KeyRange {
    return this.#walk.remainingRange;
  }

  get nextPage(): PairSource['nextPage'] {
    if (this.#lastPair === null) return null;
    const { key, position: precedingKeyCount } = this.#lastPair;
    const { from, to } = this.#options.range;
    return { range: this.#walk.isDescending ? { from, to: key } : { from: successor(key), to }, precedingKeyCount };
  }

  next(view: VersionsView): readonly KeyValue[] {
    const request = this.#request;
    const pairs: KeyValue[] = [];
    // Read one key beyond the limit, to find out whether there are more.
    const maxCount = hasFilter(request) ? NO_LIMIT : this.#limit - this.#foundCount + 1;
    for (const version of this.#walk.next(view, maxCount)) {
      this.scannedCount++;
      if (this.more || !passesFilters(request, version)) continue;
      if (this.#foundCount === this.#limit) {
        this.more = true;
        continue;
      }
      this.#foundCount++;
      this.#lastPair = { key: version.key, position: this.scannedCount };
      pairs.push(toKeyValue(version, request.keysOnly === true));
    }
    return pairs;
  }

  copy(): PairsByKey {
    const copy = new PairsByKey(
      this.#request,
      { ...this.#options, range: this.remainingRange },
      this.#walk.isDescending,
    );
    copy.#foundCount = this.#foundCount;
    return copy;
  }
}

class SortedPairs implements PairSource {
  readonly isSorted = true;
  readonly #request: RangeRequest;
  readonly #limit: number;
  readonly #stepSize: StepSize;
  readonly #source: PairsByKey;
  readonly #sorter: PairSorter;
  readonly nextPage = null;
  /** Null until sorting is complete. */
  #sorted: readonly KeyValue[] | null = null;
  #position = 0;
  errorCode: KvErrorCode | null = null;

  constructor(request: RangeRequest, options: PairSourceOptions) {
    this.#request = request;
    this.#limit = effectiveLimit(request);
    this.#stepSize = options.stepSize;
    const { sortTarget, sortOrder = 'none', keysOnly = false } = request;
    // With sort order `none`, etcd sorts only the first `limit + 1` keys of the range.
    const sortsPrefixOnly = sortOrder === 'none' && this.#limit < NO_LIMIT && !hasFilter(request);
    const sourceRequest = {
      ...request,
      limit: sortsPrefixOnly ? this.#limit + 1 : 0,
      keysOnly: keysOnly && sortTarget !== 'value',
    };
    this.#source = new PairsByKey(sourceRequest, options);
    this.#sorter = new PairSorter(createComparator(request), this.#limit + 1, options.stepSize.maxSortedPairs);
  }

  get isDone(): boolean {
    return (
      this.errorCode !== null || (this.#sorted !== null && this.#position >= Math.min(this.#sorted.length, this.#limit))
    );
  }

  get more(): boolean {
    return this.#sorted !== null && this.#sorted.length > this.#limit;
  }

  get scannedCount(): number {
    return this.#source.scannedCount;
  }

  get remainingRange(): KeyRange {
    return this.#source.remainingRange;
  }

  next(view: VersionsView): readonly KeyValue[] {
    if (this.#sorted !== null) return this.#nextBatch(this.#sorted);
    if (!this.#sorter.step(this.#source.isDone)) return [];
    if (this.#source.isDone) this.#sorted = this.#sorter.sortedPairs;
    else this.#sorter.add([...this.#source.next(view)]);
    if (this.#sorter.size > MAX_RESULT_KEYS) this.errorCode = 'requestTooLarge';
    return [];
  }

  #nextBatch(sorted: readonly KeyValue[]): readonly KeyValue[] {
    const pairs: KeyValue[] = [];
    const end = Math.min(sorted.length, this.#limit, this.#position + this.#stepSize.maxVersions);
    for (let bytes = 0; this.#position < end && bytes < this.#stepSize.maxBytes; this.#position++) {
      const pair = sorted[this.#position] as KeyValue;
      bytes += pair.key.length + pair.value.length;
      pairs.push(this.#request.keysOnly === true ? { ...pair, value: EMPTY_BYTES } : pair);
    }
    return pairs;
  }

  copy(): null {
    return null;
  }
}

function effectiveLimit({ limit = 0 }: RangeRequest): number {
  return limit > 0 ? limit : NO_LIMIT;
}
