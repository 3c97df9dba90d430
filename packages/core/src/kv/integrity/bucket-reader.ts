/**
 * Serves verified reads from one version of a tree. It always reads a whole bucket (a run of adjacent keys, see
 * range-digests.ts) and checks it against the bucket's digest.
 */
import { equalBytes } from '../../base/bytes.ts';
import { isWithin, type KeyRange } from '../bounds.ts';
import type { ScanVisitor } from '../ordered-store.ts';
import type { BucketCache, VerifiedEntry } from './bucket-cache.ts';
import type { Bucket, RangeDigests } from './range-digests.ts';

export class BucketReader {
  readonly #digests: RangeDigests;
  readonly #cache: BucketCache;

  constructor(digests: RangeDigests, cache: BucketCache) {
    this.#digests = digests;
    this.#cache = cache;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#cache.load(this.#digests.bucketAt(key)).find((entry) => equalBytes(entry.key, key))?.value;
  }

  scan(range: KeyRange, visit: ScanVisitor<Uint8Array>): void {
    this.#digests.ascend(range.from, range.to, (bucket, isCovered) =>
      this.#entriesIn(bucket, range, isCovered).every(({ key, value }) => visit(key, value)),
    );
  }

  scanBackward(range: KeyRange, visit: ScanVisitor<Uint8Array>): void {
    this.#digests.descend(range.from, range.to, (bucket, isCovered) =>
      this.#entriesIn(bucket, range, isCovered)
        .toReversed()
        .every(({ key, value }) => visit(key, value)),
    );
  }

  /** Counts the keys in the range. Only the buckets at its two ends are read. */
  count(range: KeyRange): number {
    let count = 0;
    this.#digests.ascend(range.from, range.to, (bucket, isCovered) => {
      count += this.#countIn(bucket, range, isCovered);
      return true;
    });
    return count;
  }

  /** Skips the first `keyCount` keys of the range and returns the next key, or null if there is none. */
  skip(range: KeyRange, keyCount: number): Uint8Array | null {
    let remaining = keyCount;
    let next: Uint8Array | null = null;
    this.#digests.ascend(range.from, range.to, (bucket, isCovered) => {
      const count = this.#countIn(bucket, range, isCovered);
      if (remaining < count) next = this.#entriesIn(bucket, range, isCovered)[remaining]?.key ?? null;
      remaining -= count;
      return remaining >= 0;
    });
    return next;
  }

  #countIn(bucket: Bucket, range: KeyRange, isCovered: boolean): number {
    return isCovered ? bucket.keys : this.#entriesIn(bucket, range, isCovered).length;
  }

  #entriesIn(bucket: Bucket, range: KeyRange, isCovered: boolean): readonly VerifiedEntry[] {
    const entries = this.#cache.load(bucket);
    return isCovered ? entries : entries.filter(({ key }) => isWithin(range, key));
  }
}
