/**
 * Divides one version of a tree into buckets of adjacent keys, and keeps each bucket's key count and digest in memory.
 * A range query loads and verifies whole buckets. It therefore notices if a damaged page hides, duplicates or reverts
 * an entry.
 */
import { defined } from '../../base/assert.ts';
import { type ByteReader, type ByteWriter, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import { isEmpty, isWithin, type KeyRange } from '../bounds.ts';
import { MemoryStore } from '../memory-store.ts';
import { type EntryChange, updateDigest } from './tally.ts';

/** A new bucket is full at this size, even with few keys. */
const TARGET_BUCKET_BYTES = 32 * 1024;
/** A bucket is split when it exceeds this multiple of the target key count. Splitting reads its entries once. */
const SPLIT_FACTOR = 3;
/** A bucket with fewer keys than this is merged into the previous bucket, if there is room. */
const MIN_KEYS = 4;

export interface Bucket extends KeyRange {
  /** Number of keys in the bucket. */
  readonly keys: number;
  readonly digest: number;
}

export interface FingerprintedEntry {
  readonly key: Uint8Array;
  /** The entry's contribution to its bucket's digest, or null if the entry has no checksum. */
  readonly fingerprint: number | null;
  /** The value's size, or 0 if unknown. */
  readonly valueBytes: number;
}

/**
 * Returns a bucket's verified entries as they were before the transaction. Returns null if they cannot be read; the
 * bucket then stays unsplit.
 */
export type BucketSource = (bucket: Bucket) => readonly FingerprintedEntry[] | null;

/** `isCovered` tells whether the visited range contains the whole bucket. */
type BucketVisitor = (bucket: Bucket, isCovered: boolean) => boolean;

const INITIAL_BUCKET: Bucket = { from: EMPTY_BYTES, to: null, keys: 0, digest: 0 };

export class RangeDigests {
  readonly #targetKeyCount: number;
  /** Keyed by `from`. The buckets cover all possible keys without overlap. */
  #buckets = new MemoryStore<Bucket>();

  /**
   * `targetKeyCount` is the number of keys in a new bucket. Smaller buckets need more memory, and larger ones slow down
   * short reads.
   */
  constructor(targetKeyCount: number) {
    this.#targetKeyCount = targetKeyCount;
    this.#put(INITIAL_BUCKET);
  }

  /** Returns the bucket that covers `key`. */
  bucketAt(key: Uint8Array): Bucket {
    return defined(this.#buckets.getFloor(key), 'the buckets cover all keys');
  }

  /** Visits the buckets that overlap [from, to), until `visit` returns false. */
  ascend(from: Uint8Array, to: Uint8Array | null, visit: BucketVisitor): void {
    this.#visitOverlapping('scan', from, to, visit);
  }

  descend(from: Uint8Array, to: Uint8Array | null, visit: BucketVisitor): void {
    this.#visitOverlapping('scanBackward', from, to, visit);
  }

  #visitOverlapping(
    scan: 'scan' | 'scanBackward',
    from: Uint8Array,
    to: Uint8Array | null,
    visit: BucketVisitor,
  ): void {
    const range = { from, to };
    if (isEmpty(range)) return;
    const first = this.bucketAt(from);
    if (isSubrange(range, first)) return void visit(first, isSubrange(first, range));
    const last = this.#bucketBefore(to);
    // Only the two outer buckets can extend beyond the range, so the others need no comparison of keys.
    this.#buckets[scan](first.from, to, (_, bucket) =>
      visit(bucket, (bucket !== first && bucket !== last) || isSubrange(bucket, range)),
    );
  }

  /** Adds entries by mutating this instance. Their keys must be sorted, and greater than all existing keys. */
  append(entries: readonly FingerprintedEntry[]): void {
    const firstEntry = entries[0];
    if (firstEntry === undefined) return;
    const lastBucket = this.#bucketBefore(null);
    const from = lastBucket.keys > 0 ? new Uint8Array(firstEntry.key) : lastBucket.from;
    if (lastBucket.keys > 0) this.#put({ ...lastBucket, to: from });
    this.#split({ from, to: null }, entries);
  }

  /**
   * Returns a copy with a transaction's changes applied. Readers of the old tree keep using the original. `changes` are
   * ordered by key.
   */
  withChanges(changes: readonly EntryChange[], readBucket: BucketSource): RangeDigests {
    if (changes.length === 0) return this;
    const next = new RangeDigests(this.#targetKeyCount);
    next.#buckets = this.#buckets.snapshot();
    for (let start = 0, end = 0; start < changes.length; start = end) {
      const oldBucket = this.bucketAt((changes[start] as EntryChange).key);
      let { keys, digest } = oldBucket;
      for (
        let change = changes[end];
        change !== undefined && isWithin(oldBucket, change.key);
        change = changes[++end]
      ) {
        keys += change.keyCountDelta;
        digest = updateDigest(digest, change.before, change.after);
      }
      const entries = keys > SPLIT_FACTOR * this.#targetKeyCount ? readBucket(oldBucket) : null;
      if (entries === null) next.#putOrMerge({ from: oldBucket.from, to: oldBucket.to, keys, digest });
      else next.#split(oldBucket, merge(entries, changes.slice(start, end)));
    }
    return next;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#buckets.size);
    this.descend(EMPTY_BYTES, null, ({ from, keys, digest }) => {
      writer.bytes(from);
      writer.u32(keys >>> 0);
      writer.u32(digest >>> 0);
      return true;
    });
  }

  /** Restores the buckets that `save` wrote. Call only on a newly constructed instance. */
  load(reader: ByteReader): void {
    let to: Uint8Array | null = null;
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      const from = reader.bytes();
      this.#put({ from, to, keys: reader.u32() | 0, digest: reader.u32() | 0 });
      to = from;
    }
  }

  #bucketBefore(bound: Uint8Array | null): Bucket {
    let found = INITIAL_BUCKET;
    this.#buckets.scanBackward(EMPTY_BYTES, bound, (_, bucket) => {
      found = bucket;
      return false;
    });
    return found;
  }

  #put(bucket: Bucket): void {
    this.#buckets.put(bucket.from, bucket);
  }

  #putOrMerge(bucket: Bucket): void {
    const previous = bucket.keys < MIN_KEYS && bucket.from.length > 0 ? this.#bucketBefore(bucket.from) : null;
    if (previous === null || (bucket.keys > 0 && previous.keys >= this.#targetKeyCount)) return this.#put(bucket);
    this.#buckets.delete(bucket.from);
    const digest = (previous.digest + bucket.digest) | 0;
    this.#put({ from: previous.from, to: bucket.to, keys: previous.keys + bucket.keys, digest });
  }

  /** Splits a range into new buckets. `entries` must be all entries of the range. */
  #split(range: KeyRange, entries: readonly FingerprintedEntry[]): void {
    let { from } = range;
    let [keys, digest, bytes] = [0, 0, 0];
    for (const { key, fingerprint, valueBytes } of entries) {
      if (keys >= this.#targetKeyCount || bytes >= TARGET_BUCKET_BYTES) {
        // Copy the key, because it may be a view that would keep a whole log entry in memory.
        const to = new Uint8Array(key);
        this.#put({ from, to, keys, digest });
        [from, keys, digest, bytes] = [to, 0, 0, 0];
      }
      keys++;
      digest = updateDigest(digest, null, fingerprint);
      bytes += key.length + valueBytes;
    }
    this.#put({ from, to: range.to, keys, digest });
  }
}

function merge(entries: readonly FingerprintedEntry[], changes: readonly EntryChange[]): FingerprintedEntry[] {
  const merged: FingerprintedEntry[] = [];
  let index = 0;
  for (const { key, after } of changes) {
    for (let entry = entries[index]; entry !== undefined; entry = entries[++index]) {
      const order = compareBytes(entry.key, key);
      if (order > 0) break;
      if (order < 0) merged.push(entry);
    }
    if (after !== null) merged.push({ key, fingerprint: after, valueBytes: 0 });
  }
  return merged.concat(entries.slice(index));
}

function isSubrange(inner: KeyRange, { from, to }: KeyRange): boolean {
  return compareBytes(from, inner.from) <= 0 && (to === null || (inner.to !== null && compareBytes(inner.to, to) <= 0));
}
