/**
 * Verifies every entry that a read returns, and every key that it reports as absent. A damaged key can misdirect a
 * binary search, but the search then ends next to the damaged key. So a key counts as absent only if the entries on
 * both sides of the gap are intact and in order.
 *
 * A damaged page can also hide intact entries, or bring back older ones. The in-memory index detects this. Point reads
 * of the current tree are checked against the index's checksums. All other reads are checked against range digests:
 * the key space is divided into contiguous ranges, called buckets, and each has a digest that reveals missing keys too.
 * Until the index is complete, page damage is found only when consecutive scans cover a whole tree, because the digest
 * of the scanned entries can then be compared with the tree's digest.
 */
import { arePresentAndEqual, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import type { PolderError } from '../../base/error.ts';
import { isSingleKey } from '../bounds.ts';
import type { Tree } from '../engine.ts';
import type { ScanVisitor } from '../ordered-store.ts';
import { BucketCache, type VerifiedEntry } from './bucket-cache.ts';
import { BucketReader } from './bucket-reader.ts';
import { corruptStoreError, isCorruptStore } from './damage.ts';
import { computeFingerprint, type EntryFormat, storedChecksum } from './entry-format.ts';
import type { EntryIndex } from './entry-index.ts';
import type { KeyHash } from './key-hash.ts';
import type { Bucket, FingerprintedEntry, RangeDigests } from './range-digests.ts';
import { ENTRY_OVERHEAD_BYTES } from './read-batch.ts';
import { Tally, updateDigest } from './tally.ts';

/** Maximum size of the verified buckets that a live tree caches. */
const BUCKET_CACHE_BYTES = 4 * 1024 * 1024;

export interface TreeContext {
  readonly store: string;
  readonly name: string;
  readonly format: EntryFormat;
  /** Whether to verify the entries on both sides of a gap before reporting a key as absent. */
  readonly verifiesNeighbours: boolean;
  /** Whether every key passed to `get` is a reference from another tree. A miss then indicates damage. */
  readonly isMissAnError: boolean;
  /** Whether a key's value can be overwritten. */
  readonly isMutable: boolean;
  readonly digest: number;
  /** Returns the index for exactly this version of the tree, or null if no complete index exists for it. */
  readonly index: () => EntryIndex | null;
  /**
   * Returns the range digests of this version of the tree, which stay valid after later transactions. Null if they are
   * not complete.
   */
  readonly ranges: () => RangeDigests | null;
  readonly onDamage: (error: PolderError) => void;
}

export interface TallyStep {
  readonly sizeBytes: number;
  /** Whether the tally (a running key count and digest) has reached the end of the tree and matches its totals. */
  readonly isComplete: boolean;
}

/** Two adjacent keys. Null stands for the start or the end of the tree. */
interface Gap {
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
}

export class VerifiedTree implements Tree {
  readonly #tree: Tree;
  readonly #context: TreeContext;
  readonly #verifiesGaps: boolean;
  /**
   * The last verified gap, cached because new keys are often adjacent. No key can appear in the gap, because this
   * version of the tree is immutable.
   */
  #lastGap: Gap | null = null;
  /** The running key count and digest of a series of consecutive scans, starting from the first key. */
  #scanTally: Tally | null = null;
  #cachedBucketReader: BucketReader | null = null;
  #isSnapshot = false;

  constructor(tree: Tree, context: TreeContext) {
    this.#tree = tree;
    this.#context = context;
    this.#verifiesGaps = context.verifiesNeighbours && context.format.hasChecksums;
  }

  get size(): number {
    return this.#tree.size;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#lastGap !== null && isInside(this.#lastGap, key)) return undefined;
    try {
      const index = this.#context.index();
      const hash = index?.hash(key);
      if (hash !== undefined && index?.has(hash, null) === false) return undefined;
      const bucketReader = this.#bucketReader();
      if (index === null && bucketReader !== null) return bucketReader.get(key);
      const stored = this.#tree.get(key);
      if (stored !== undefined) return this.#decode(key, stored, hash);
      // The index has the key's hash, so either damage hides the entry or another key has the same hash.
      if (bucketReader !== null && bucketReader.get(key) !== undefined)
        throw this.#damageError('a search misses an existing key');
      if (this.#context.isMissAnError) throw this.#damageError('a value is missing');
      if (!this.#verifiesGaps) return undefined;
      const gap = this.#gapAt(key);
      if (!isInside(gap, key)) throw this.#damageError('a search misses an existing key');
      this.#lastGap = gap;
      return undefined;
    } catch (error) {
      throw this.#reportIfDamage(error);
    }
  }

  /**
   * Whether the key exists. The result is not verified if `isMissAnError` is set. At worst, a wrong result then leaves
   * an orphaned value or a dangling reference, and `get` detects the latter.
   */
  has(key: Uint8Array): boolean {
    if (this.#verifiesGaps && !this.#context.isMissAnError) return this.get(key) !== undefined;
    return this.#withDamageReporting(() => this.#tree.has(key));
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    if (this.#isPointRead(from, to)) return this.#visitKey(from, visit);
    const bucketReader = this.#bucketReader();
    if (bucketReader !== null) return this.#withDamageReporting(() => bucketReader.scan({ from, to }, visit));
    this.#withDamageReporting(() => {
      if (from.length === 0) this.#scanTally = new Tally();
      const tally = this.#scanTally;
      const isConsecutive = tally !== null && compareBytes(from, tally.nextKey) <= 0;
      const end = this.#verifiesGaps ? null : to;
      if (this.#verifiesGaps) this.#keyBefore(from);
      const isAtEnd = this.#ascend(from, end, (key, value, stored) => {
        if (isConsecutive && !tally.isBehindCursor(key)) tally.add(key, this.#fingerprint(key, stored));
        return isBelow(key, to) && visit(key, value);
      });
      if (isAtEnd && end === null && isConsecutive) this.#verifyTally(tally);
    });
  }

  /**
   * Adds about `maxBytes` of entries to a tally (a running key count and digest). The tally may have been started on an
   * older version of the tree.
   */
  advanceTally(tally: Tally, maxBytes: number, visit?: (entry: FingerprintedEntry) => void): TallyStep {
    return this.#withDamageReporting(() => {
      let sizeBytes = 0;
      const isComplete = this.#ascend(tally.nextKey, null, (key, value, stored) => {
        const fingerprint = this.#fingerprint(key, stored);
        tally.add(key, fingerprint);
        visit?.({ key, fingerprint, valueBytes: value.length });
        sizeBytes += ENTRY_OVERHEAD_BYTES + key.length + value.length;
        return sizeBytes < maxBytes;
      });
      if (isComplete) this.#verifyTally(tally);
      return { sizeBytes, isComplete };
    });
  }

  /** Reads and verifies all entries of a bucket, which must belong to this version of the tree. */
  readBucket(bucket: Bucket): VerifiedEntry[] {
    return this.#withDamageReporting(() => {
      const entries: VerifiedEntry[] = [];
      let digest = 0;
      this.#tree.scan(bucket.from, bucket.to, (key, stored) => {
        const previous = entries.at(-1)?.key;
        if (previous !== undefined && compareBytes(previous, key) >= 0)
          throw this.#damageError('keys are out of order');
        const [value, fingerprint] = [this.#verifyChecksum(key, stored), this.#fingerprint(key, stored)];
        entries.push({ key, value, fingerprint, valueBytes: value.length });
        digest = updateDigest(digest, null, fingerprint);
        return true;
      });
      if (entries.length !== bucket.keys)
        throw this.#damageError(`a range has ${entries.length} keys instead of ${bucket.keys}`);
      if (digest !== bucket.digest) throw this.#damageError('a range does not match its digest');
      return entries;
    });
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    if (this.#isPointRead(from, to)) return this.#visitKey(from, visit);
    const bucketReader = this.#bucketReader();
    if (bucketReader !== null) return this.#withDamageReporting(() => bucketReader.scanBackward({ from, to }, visit));
    this.#withDamageReporting(() => {
      if (this.#verifiesGaps && to !== null) this.#firstKeyFrom(to);
      const lowest = this.#verifiesGaps ? EMPTY_BYTES : from;
      this.#descend(lowest, to, (key, value) => compareBytes(key, from) >= 0 && visit(key, value));
    });
  }

  /**
   * Counts the keys in a range without reading them all. To check the count, it verifies the first and last keys, and
   * that skipping `count - 1` keys leads from one to the other.
   */
  count(from: Uint8Array, to: Uint8Array | null): number {
    if (this.#isPointRead(from, to)) return Number(this.has(from));
    const bucketReader = this.#bucketReader();
    if (bucketReader !== null) return bucketReader.count({ from, to });
    return this.#withDamageReporting(() => {
      const count = this.#tree.count(from, to);
      if (this.#verifiesGaps && isBelow(from, to)) this.#verifyCount(from, to, count);
      return count;
    });
  }

  skip(from: Uint8Array, to: Uint8Array | null, keyCount: number): Uint8Array | null {
    const bucketReader = this.#bucketReader();
    if (bucketReader !== null) return bucketReader.skip({ from, to }, keyCount);
    const next = this.#withDamageReporting(() => this.#tree.skip(from, to, keyCount));
    if (!this.#verifiesGaps) return next;
    return this.#withDamageReporting(() => {
      const isConsistent =
        next === null ? this.count(from, to) <= keyCount : arePresentAndEqual(this.#firstKeyFrom(next), next);
      if (!isConsistent) throw this.#damageError('keys are out of order');
      if (next !== null) this.#verifyCount(from, next, keyCount);
      return next;
    });
  }

  snapshot(): Tree {
    const copy = new VerifiedTree(this.#tree.snapshot(), this.#context);
    copy.#isSnapshot = true;
    // Create the bucket reader now, because this version's digests are available only until the next transaction.
    copy.#bucketReader();
    return copy;
  }

  close(): void {
    this.#tree.close();
  }

  /**
   * Whether the range is a single key that the index can verify. Comparisons and deletions look up single keys as
   * ranges, and those lookups must be checked against the index too.
   */
  #isPointRead(from: Uint8Array, to: Uint8Array | null): boolean {
    return isSingleKey({ from, to }) && this.#context.index() !== null;
  }

  #visitKey(key: Uint8Array, visit: ScanVisitor<Uint8Array>): void {
    const value = this.get(key);
    if (value !== undefined) this.#withDamageReporting(() => visit(key, value));
  }

  /**
   * Returns the bucket reader, or null if there is none. A snapshot does not switch to buckets once it has begun a full
   * scan: the entries already read are verified only when that scan's tally completes.
   */
  #bucketReader(): BucketReader | null {
    if (this.#cachedBucketReader !== null || !this.#verifiesGaps || (this.#isSnapshot && this.#scanTally !== null))
      return this.#cachedBucketReader;
    const ranges = this.#context.ranges();
    if (ranges === null) return null;
    // A snapshot does not share the live tree's cache, because hashes must see what is on disk. It gets no budget of its
    // own either, because many snapshots can be open at once.
    const cache = new BucketCache(this.#isSnapshot ? 0 : BUCKET_CACHE_BYTES, (bucket) => this.readBucket(bucket));
    this.#cachedBucketReader = new BucketReader(ranges, cache);
    return this.#cachedBucketReader;
  }

  #verifyTally({ keys, digest }: Tally): void {
    if (keys !== this.size) throw this.#damageError(`there are ${keys} keys instead of ${this.size}`);
    if (digest !== this.#context.digest) throw this.#damageError('the entries do not match their digest');
  }

  #fingerprint(key: Uint8Array, stored: Uint8Array): number | null {
    return computeFingerprint(this.#context.format, this.#context.isMutable, key, stored);
  }

  #verifyCount(from: Uint8Array, to: Uint8Array | null, count: number): void {
    const first = this.#gapAt(from).after;
    const isEmpty = first === null || !isBelow(first, to);
    if (isEmpty !== (count === 0)) throw this.#damageError('keys are out of order');
    if (isEmpty) return;
    const last = to === null ? this.#keyBefore(null) : this.#gapAt(to).before;
    if (!arePresentAndEqual(last, this.#tree.skip(from, null, count - 1)))
      throw this.#damageError('keys are out of order');
  }

  #gapAt(key: Uint8Array): Gap {
    return { before: this.#keyBefore(key), after: this.#firstKeyFrom(key) };
  }

  #keyBefore(bound: Uint8Array | null): Uint8Array | null {
    let found: Uint8Array | null = null;
    if (bound?.length === 0) return null;
    this.#descend(EMPTY_BYTES, bound, (key) => {
      found = key;
      return false;
    });
    return found;
  }

  #firstKeyFrom(bound: Uint8Array): Uint8Array | null {
    let found: Uint8Array | null = null;
    this.#ascend(bound, null, (key) => {
      found = key;
      return false;
    });
    return found;
  }

  /** Visits verified entries in ascending order. Returns false if `visit` stopped the scan. */
  #ascend(
    from: Uint8Array,
    to: Uint8Array | null,
    visit: (key: Uint8Array, value: Uint8Array, stored: Uint8Array) => boolean,
  ): boolean {
    let previous: Uint8Array | null = null;
    let shouldContinue = true;
    this.#tree.scan(from, to, (key, stored) => {
      const isInOrder = previous === null ? compareBytes(from, key) <= 0 : compareBytes(previous, key) < 0;
      if (!isInOrder) throw this.#damageError('keys are out of order');
      previous = key;
      shouldContinue = visit(key, this.#decode(key, stored), stored);
      return shouldContinue;
    });
    return shouldContinue;
  }

  #descend(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    let previous = to;
    this.#tree.scanBackward(from, to, (key, stored) => {
      if (!isBelow(key, previous)) throw this.#damageError('keys are out of order');
      previous = key;
      return visit(key, this.#decode(key, stored));
    });
  }

  #decode(key: Uint8Array, stored: Uint8Array, hash?: KeyHash): Uint8Array {
    const value = this.#verifyChecksum(key, stored);
    const index = this.#context.index();
    if (index?.has(hash ?? index.hash(key), storedChecksum(stored)) === false)
      throw this.#damageError('an entry is outdated');
    return value;
  }

  #verifyChecksum(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const value = this.#context.format.decode(key, stored);
    if (value === null) throw this.#damageError('an entry fails its checksum');
    return value;
  }

  #damageError(evidence: string): PolderError {
    return corruptStoreError(this.#context.store, `${evidence} in the tree "${this.#context.name}"`);
  }

  #withDamageReporting<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      throw this.#reportIfDamage(error);
    }
  }

  #reportIfDamage(error: unknown): unknown {
    if (isCorruptStore(error)) this.#context.onDamage(error);
    return error;
  }
}

function isBelow(key: Uint8Array, bound: Uint8Array | null): boolean {
  return bound === null || compareBytes(key, bound) < 0;
}

function isInside({ before, after }: Gap, key: Uint8Array): boolean {
  return isBelow(key, after) && (before === null || compareBytes(before, key) < 0);
}
