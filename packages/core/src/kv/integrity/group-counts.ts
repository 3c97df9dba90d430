/**
 * The number of keys in each group of a tree, such as the contenders for a lock or the keys of a lease. A scan over a whole group
 * compares its result with that number, and so notices entries that a damaged page hides.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ChecksumTable } from './checksum-table.ts';
import { type HashSeed, hashKey } from './key-hash.ts';

/** Returns the length of the prefix that names a key's group; 0: it has none. A prefix alone must be in its own group. */
export type Grouping = (key: Uint8Array) => number;

const SLASH = 0x2f;

export const byDirectory: Grouping = (key) => key.lastIndexOf(SLASH) + 1;

export class GroupCounts {
  readonly #grouping: Grouping;
  readonly #seed: HashSeed;
  /** Has a count in the place of a checksum. Groups whose hashes collide share one. */
  readonly #counts = new ChecksumTable();

  constructor(grouping: Grouping, seed: HashSeed) {
    this.#grouping = grouping;
    this.#seed = seed;
  }

  /** Whether `prefix` names a group, which may be empty. */
  isGroup(prefix: Uint8Array): boolean {
    return prefix.length > 0 && this.#grouping(prefix) === prefix.length;
  }

  /** `key` must start with `prefix`. */
  isMember(prefix: Uint8Array, key: Uint8Array): boolean {
    return this.#grouping(key) === prefix.length;
  }

  sizeOf(prefix: Uint8Array): number {
    return this.#counts.soleChecksum(hashKey(prefix, this.#seed)) ?? 0;
  }

  /** `addedKeys`: 1 if the key is added, and -1 if it is deleted. */
  update(key: Uint8Array, addedKeys: number): void {
    const prefixBytes = addedKeys === 0 ? 0 : this.#grouping(key);
    if (prefixBytes === 0) return;
    const hash = hashKey(key.subarray(0, prefixBytes), this.#seed);
    const count = this.#counts.soleChecksum(hash) ?? 0;
    if (count !== 0) this.#counts.remove(hash, count);
    if (count + addedKeys !== 0) this.#counts.add(hash, count + addedKeys);
  }

  save(writer: ByteWriter): void {
    this.#counts.save(writer);
  }

  load(reader: ByteReader): void {
    this.#counts.load(reader);
  }
}
