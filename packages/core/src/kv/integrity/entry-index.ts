/**
 * An in-memory index of a tree's expected contents, as of the last committed transaction. It holds a digest per key
 * range. For a mutable tree (one whose values can be overwritten), it also holds each entry's checksum, by key hash.
 *
 * A damaged page can hide an entry or resurrect an older copy. Checking each read against this index detects both. The
 * index is complete once a full scan has matched the tree's digest, or if the tree is empty.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChecksumTable } from './checksum-table.ts';
import { type HashSeed, hashKey, type KeyHash } from './key-hash.ts';
import { type BucketSource, type FingerprintedEntry, RangeDigests } from './range-digests.ts';
import { type EntryChange, Tally } from './tally.ts';
import type { VerifiedTree } from './verified-tree.ts';

/**
 * Target number of keys per bucket (a key range with one digest). The tree of past revisions (`history`) has larger
 * buckets, because it has more entries and fewer small reads.
 */
const KEYS_PER_BUCKET = { mutable: 8, history: 16 } as const;

export class EntryIndex {
  /** Whether the index has each entry's checksum. */
  readonly hasKeyChecksums: boolean;
  readonly #seed: HashSeed;
  readonly #table = new ChecksumTable();
  #ranges: RangeDigests;
  /** The running key count and digest of the entries indexed so far, or null once the index is complete. */
  #buildTally: Tally | null = new Tally();
  /** The changes of the transaction in progress. */
  #pendingChanges: (readonly [KeyHash | null, EntryChange])[] = [];

  constructor(hasKeyChecksums: boolean, seed: HashSeed) {
    this.hasKeyChecksums = hasKeyChecksums;
    this.#ranges = new RangeDigests(hasKeyChecksums ? KEYS_PER_BUCKET.mutable : KEYS_PER_BUCKET.history);
    this.#seed = seed;
  }

  get isComplete(): boolean {
    return this.#buildTally === null;
  }

  /** The range digests, or null until the index is complete. Later transactions do not change the returned object. */
  get ranges(): RangeDigests | null {
    return this.isComplete ? this.#ranges : null;
  }

  hash(key: Uint8Array): KeyHash {
    return hashKey(key, this.#seed);
  }

  /**
   * Whether the index contains the key with this checksum. A null checksum matches any. Hash collisions can cause false
   * positives, but there are no false negatives.
   */
  has(hash: KeyHash, checksum: number | null): boolean {
    return this.#table.has(hash, checksum);
  }

  /** Returns the checksum of an existing key, or null if the caller must read the checksum from the tree. */
  findChecksum(hash: KeyHash): number | null {
    return this.isComplete ? this.#table.findUniqueChecksum(hash) : null;
  }

  /**
   * Indexes roughly the next `maxBytes` of the tree. May be called during a transaction. Returns the number of bytes
   * read. Throws `CorruptStore`.
   */
  build(tree: VerifiedTree, maxBytes: number): number {
    if (this.#buildTally === null) return 0;
    const entries: FingerprintedEntry[] = [];
    const { sizeBytes, isComplete } = tree.advanceTally(this.#buildTally, maxBytes, (entry) => {
      if (this.hasKeyChecksums && entry.fingerprint !== null) this.#table.add(this.hash(entry.key), entry.fingerprint);
      entries.push(entry);
    });
    this.#ranges.append(entries);
    if (isComplete) this.#buildTally = null;
    return sizeBytes;
  }

  /**
   * Marks the index complete without a scan, because the tree is empty. Any entries indexed earlier have since been
   * deleted.
   */
  onTreeEmpty(): void {
    this.#buildTally = null;
  }

  onChange(hash: KeyHash | null, change: EntryChange): void {
    this.#pendingChanges.push([hash, change]);
  }

  /**
   * Called when a transaction ends. `readOldBucket` reads the tree's state from before the transaction. Pass null if
   * the transaction failed.
   */
  onSettled(readOldBucket: BucketSource | null): void {
    const buildTally = this.#buildTally;
    const changes =
      buildTally === null
        ? this.#pendingChanges
        : this.#pendingChanges.filter(([, { key }]) => buildTally.isBehindCursor(key));
    this.#pendingChanges = [];
    if (readOldBucket === null) return;
    // While the index is being built, the last bucket's key range also includes entries that are not indexed yet.
    // Returning null for that bucket prevents it from being split.
    const source: BucketSource = (bucket) => (buildTally !== null && bucket.to === null ? null : readOldBucket(bucket));
    this.#ranges = this.#ranges.withChanges(
      changes.map(([, change]) => change),
      source,
    );
    for (const [hash, change] of changes) {
      buildTally?.apply(change);
      if (hash === null) continue;
      if (change.after !== null) this.#table.add(hash, change.after);
      if (change.before !== null) this.#table.remove(hash, change.before);
    }
  }

  save(writer: ByteWriter): void {
    this.#table.save(writer);
    this.#ranges.save(writer);
    Tally.save(writer, this.#buildTally);
    writer.varint(this.#pendingChanges.length);
    for (const [, { key, keyCountDelta, before, after }] of this.#pendingChanges) {
      writer.bytes(key);
      writer.u8(keyCountDelta + 1);
      for (const checksum of [before, after]) writer.varint(checksum === null ? 0 : (checksum >>> 0) + 1);
    }
  }

  /** Call only on a newly constructed index with the same seed as the saved one. */
  load(reader: ByteReader): void {
    this.#table.load(reader);
    this.#ranges.load(reader);
    this.#buildTally = Tally.load(reader);
    const readChecksum = (): number | null => {
      const value = reader.varint();
      return value === 0 ? null : (value - 1) | 0;
    };
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      const key = reader.bytes();
      this.onChange(this.hasKeyChecksums ? this.hash(key) : null, {
        key,
        keyCountDelta: reader.u8() - 1,
        before: readChecksum(),
        after: readChecksum(),
      });
    }
  }
}
