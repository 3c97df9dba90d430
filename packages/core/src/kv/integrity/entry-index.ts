/**
 * What a tree must contain as of the last settled transaction, in memory: the digests of its ranges and, if it is mutable, its entries'
 * checksums by the hashes of their keys. A damaged page can hide an entry or bring back an older copy of it, and a read notices that by
 * comparing with this index.
 *
 *   building ── a pass over the tree matches its digest, or the tree is empty ──► complete
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChecksumTable } from './checksum-table.ts';
import { type HashSeed, hashKey, type KeyHash } from './key-hash.ts';
import { type BucketSource, type Fingerprinted, RangeDigests } from './range-digests.ts';
import { type EntryChange, Tally } from './tally.ts';
import type { VerifiedTree } from './verified-tree.ts';

/** The history has more entries, and fewer short reads. */
const BUCKET_KEYS = { mutable: 8, history: 16 } as const;

export class EntryIndex {
  /** Whether the index has each entry's checksum. */
  readonly hasKeys: boolean;
  readonly #seed: HashSeed;
  readonly #table = new ChecksumTable();
  #ranges: RangeDigests;
  /** The entries that the index has so far; null: it is complete. */
  #built: Tally | null = new Tally();
  /** The changes of the transaction in progress. */
  #pending: (readonly [KeyHash | null, EntryChange])[] = [];

  constructor(hasKeys: boolean, seed: HashSeed) {
    this.hasKeys = hasKeys;
    this.#ranges = new RangeDigests(hasKeys ? BUCKET_KEYS.mutable : BUCKET_KEYS.history);
    this.#seed = seed;
  }

  get isComplete(): boolean {
    return this.#built === null;
  }

  /** null until the index is complete. Later transactions do not change the result. */
  get ranges(): RangeDigests | null {
    return this.isComplete ? this.#ranges : null;
  }

  hash(key: Uint8Array): KeyHash {
    return hashKey(key, this.#seed);
  }

  /** `checksum` null: any. False is certain, but true may be due to another key with the same hash. */
  has(hash: KeyHash, checksum: number | null): boolean {
    return this.#table.has(hash, checksum);
  }

  /** Returns the checksum of a key that exists; null: it must be read from the tree. */
  checksumOf(hash: KeyHash): number | null {
    return this.isComplete ? this.#table.soleChecksum(hash) : null;
  }

  /** Adds about `maxBytes` of the newest tree, also during a transaction. Returns their size. Throws `CorruptStore`. */
  build(tree: VerifiedTree, maxBytes: number): number {
    if (this.#built === null) return 0;
    const entries: Fingerprinted[] = [];
    const { sizeBytes, isComplete } = tree.advance(this.#built, maxBytes, (entry) => {
      if (this.hasKeys && entry.fingerprint !== null) this.#table.add(this.hash(entry.key), entry.fingerprint);
      entries.push(entry);
    });
    this.#ranges.append(entries);
    if (isComplete) this.#built = null;
    return sizeBytes;
  }

  /** Completes the index without a pass. Whatever it had read so far was deleted from it again. */
  onTreeEmpty(): void {
    this.#built = null;
  }

  onChange(hash: KeyHash | null, change: EntryChange): void {
    this.#pending.push([hash, change]);
  }

  /** `before` is the tree without the transaction's changes; null: the transaction has failed. */
  onSettled(before: BucketSource | null): void {
    const built = this.#built;
    const changes = built === null ? this.#pending : this.#pending.filter(([, { key }]) => built.hasPassed(key));
    this.#pending = [];
    if (before === null) return;
    // While the index is being built, its last bucket also covers entries that it has not counted yet.
    const source: BucketSource = (bucket) => (built !== null && bucket.to === null ? null : before(bucket));
    this.#ranges = this.#ranges.after(
      changes.map(([, change]) => change),
      source,
    );
    for (const [hash, change] of changes) {
      built?.apply(change);
      if (hash === null) continue;
      if (change.after !== null) this.#table.add(hash, change.after);
      if (change.before !== null) this.#table.remove(hash, change.before);
    }
  }

  save(writer: ByteWriter): void {
    this.#table.save(writer);
    this.#ranges.save(writer);
    Tally.save(writer, this.#built);
    writer.varint(this.#pending.length);
    for (const [, { key, addedKeys, before, after }] of this.#pending) {
      writer.bytes(key);
      writer.u8(addedKeys + 1);
      for (const checksum of [before, after]) writer.varint(checksum === null ? 0 : (checksum >>> 0) + 1);
    }
  }

  /** The index must be new, and have the seed of the saved one. */
  load(reader: ByteReader): void {
    this.#table.load(reader);
    this.#ranges.load(reader);
    this.#built = Tally.load(reader);
    const readChecksum = (): number | null => {
      const value = reader.varint();
      return value === 0 ? null : (value - 1) | 0;
    };
    for (let left = reader.varint(); left > 0; left--) {
      const key = reader.bytes();
      this.onChange(this.hasKeys ? this.hash(key) : null, {
        key,
        addedKeys: reader.u8() - 1,
        before: readChecksum(),
        after: readChecksum(),
      });
    }
  }
}
