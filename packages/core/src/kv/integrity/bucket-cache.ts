/**
 * Caches the verified buckets of one version of a tree. That version is immutable, so no entry is ever invalidated: the
 * next checkpoint replaces the tree together with its cache.
 *
 * A full cache admits nothing instead of evicting. With LRU, a scan larger than the cache would get no hits, and all of
 * its entries would live long enough to burden the garbage collector.
 */
import type { Bucket, FingerprintedEntry } from './range-digests.ts';

/** Approximate memory of a cached entry besides its bytes: one object and two typed arrays with their buffers. */
const CACHED_ENTRY_OVERHEAD_BYTES = 400;

export interface VerifiedEntry extends FingerprintedEntry {
  readonly value: Uint8Array;
}

export class BucketCache {
  readonly #readBucket: (bucket: Bucket) => readonly VerifiedEntry[];
  readonly #entries = new Map<Bucket, readonly VerifiedEntry[]>();
  #freeBytes: number;
  /** The last bucket that did not fit. It is kept beyond the limit, because the next read often continues in it. */
  #overflow: { readonly bucket: Bucket; readonly entries: readonly VerifiedEntry[] } | null = null;

  /** `readBucket` returns a bucket's entries, or throws `CorruptStore`. */
  constructor(maxBytes: number, readBucket: (bucket: Bucket) => readonly VerifiedEntry[]) {
    this.#freeBytes = maxBytes;
    this.#readBucket = readBucket;
  }

  load(bucket: Bucket): readonly VerifiedEntry[] {
    if (bucket.keys === 0) return [];
    const cached = this.#overflow?.bucket === bucket ? this.#overflow.entries : this.#entries.get(bucket);
    if (cached !== undefined) return cached;
    const entries = this.#readBucket(bucket);
    let sizeBytes = 0;
    for (const { key, valueBytes } of entries) sizeBytes += CACHED_ENTRY_OVERHEAD_BYTES + key.length + valueBytes;
    if (sizeBytes > this.#freeBytes) {
      this.#overflow = { bucket, entries };
    } else {
      this.#freeBytes -= sizeBytes;
      this.#entries.set(bucket, entries);
    }
    return entries;
  }
}
