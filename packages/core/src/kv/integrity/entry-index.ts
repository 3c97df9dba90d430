/**
 * The checksums of a tree's entries by the hashes of their keys, in memory, as of the last settled transaction. A damaged page can
 * hide an entry or bring back an older copy of it, and a read notices that by comparing with this index.
 *
 *   building ── a pass over the tree matches its digest, or the tree is empty ──► complete
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChecksumTable } from './checksum-table.ts';
import { GroupCounts, type Grouping } from './group-counts.ts';
import { type HashSeed, hashKey, type KeyHash } from './key-hash.ts';
import { type EntryChange, Tally } from './tally.ts';
import type { VerifiedTree } from './verified-tree.ts';

export class EntryIndex {
  readonly groups: GroupCounts;
  readonly #seed: HashSeed;
  readonly #table = new ChecksumTable();
  /** The entries that the table has so far; null: it is complete. */
  #built: Tally | null = new Tally();
  /** The changes of the transaction in progress. */
  #pending: (readonly [KeyHash, EntryChange])[] = [];

  constructor(grouping: Grouping, seed: HashSeed) {
    this.groups = new GroupCounts(grouping, seed);
    this.#seed = seed;
  }

  get isComplete(): boolean {
    return this.#built === null;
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
    const { sizeBytes, isComplete } = tree.advance(this.#built, maxBytes, (key, checksum) => {
      if (checksum !== null) this.#table.add(this.hash(key), checksum);
      this.groups.update(key, 1);
    });
    if (isComplete) this.#built = null;
    return sizeBytes;
  }

  /** Completes the index without a pass. Whatever it had read so far was deleted from it again. */
  onTreeEmpty(): void {
    this.#built = null;
  }

  onChange(hash: KeyHash, change: EntryChange): void {
    this.#pending.push([hash, change]);
  }

  onSettled(outcome: 'done' | 'error'): void {
    const changes = outcome === 'done' ? this.#pending : [];
    this.#pending = [];
    for (const [hash, change] of changes) {
      if (this.#built?.hasPassed(change.key) === false) continue;
      this.#built?.apply(change);
      this.groups.update(change.key, change.addedKeys);
      if (change.after !== null) this.#table.add(hash, change.after);
      if (change.before !== null) this.#table.remove(hash, change.before);
    }
  }

  save(writer: ByteWriter): void {
    this.#table.save(writer);
    this.groups.save(writer);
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
    this.groups.load(reader);
    this.#built = Tally.load(reader);
    const readChecksum = (): number | null => {
      const value = reader.varint();
      return value === 0 ? null : (value - 1) | 0;
    };
    for (let left = reader.varint(); left > 0; left--) {
      const key = reader.bytes();
      this.onChange(this.hash(key), { key, addedKeys: reader.u8() - 1, before: readChecksum(), after: readChecksum() });
    }
  }
}
