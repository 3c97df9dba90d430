/**
 * A multiset of (key hash, entry checksum) pairs, stored in typed arrays with linear probing. Keys with the same hash
 * get separate pairs. The table is sharded to keep resize pauses short.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { KeyHash } from './key-hash.ts';

/** A slot holds the hash's high word (0 for a free slot), its low word, and the checksum. */
const SLOT_WORDS = 3;
const MIN_SLOTS = 4;
const MAX_LOAD = 0.75;
const MIN_LOAD = 0.125;
const SHARD_BITS = 8;

type Pair = readonly [high: number, low: number, checksum: number];

export class ChecksumTable {
  readonly #shards = new Array<Shard | undefined>(1 << SHARD_BITS);

  /** Whether the table contains the pair. A null `checksum` matches any checksum. */
  has(hash: KeyHash, checksum: number | null): boolean {
    return (this.#shards[shardIndex(hash)]?.find(hash, checksum) ?? -1) >= 0;
  }

  /** Returns the checksum for this hash, or null unless exactly one pair has the hash. */
  findUniqueChecksum(hash: KeyHash): number | null {
    return this.#shards[shardIndex(hash)]?.findUniqueChecksum(hash) ?? null;
  }

  add(hash: KeyHash, checksum: number): void {
    const shard = this.#shards[shardIndex(hash)] ?? new Shard();
    this.#shards[shardIndex(hash)] = shard;
    shard.add(hash, checksum);
  }

  remove(hash: KeyHash, checksum: number): void {
    this.#shards[shardIndex(hash)]?.remove(hash, checksum);
  }

  /** Writes the pairs in sorted order, so that the bytes do not depend on the order of insertions and removals. */
  save(writer: ByteWriter): void {
    const pairs: Pair[] = [];
    for (const shard of this.#shards) shard?.collect(pairs);
    pairs.sort((a, b) => a[0] - b[0] || a[1] - b[1] || a[2] - b[2]);
    writer.varint(pairs.length);
    for (const pair of pairs) for (const word of pair) writer.u32(word >>> 0);
  }

  load(reader: ByteReader): void {
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      this.add({ high: reader.u32() | 0, low: reader.u32() | 0 }, reader.u32() | 0);
    }
  }
}

function shardIndex({ high }: KeyHash): number {
  return high >>> (32 - SHARD_BITS);
}

class Shard {
  #words = new Int32Array(MIN_SLOTS * SLOT_WORDS);
  /** The slot count minus 1. The slot count is a power of two. */
  #mask = MIN_SLOTS - 1;
  #size = 0;

  /** Returns the first matching slot from `start` on, or -1. */
  find({ high, low }: KeyHash, checksum: number | null, start = low): number {
    const words = this.#words;
    for (let slot = start & this.#mask; words[slot * SLOT_WORDS] !== 0; slot = (slot + 1) & this.#mask) {
      const offset = slot * SLOT_WORDS;
      if (words[offset] === high && words[offset + 1] === low && (checksum === null || words[offset + 2] === checksum))
        return slot;
    }
    return -1;
  }

  findUniqueChecksum(hash: KeyHash): number | null {
    const slot = this.find(hash, null);
    return slot < 0 || this.find(hash, null, slot + 1) >= 0 ? null : (this.#words[slot * SLOT_WORDS + 2] as number);
  }

  add({ high, low }: KeyHash, checksum: number): void {
    if (++this.#size > MAX_LOAD * (this.#mask + 1)) this.#resize(2 * (this.#mask + 1));
    this.#insert(high, low, checksum);
  }

  /** Removes a pair and shifts later pairs back into its slot, which avoids tombstones (Knuth, Algorithm 6.4R). */
  remove(hash: KeyHash, checksum: number): void {
    let hole = this.find(hash, checksum);
    if (hole < 0) return;
    const words = this.#words;
    const mask = this.#mask;
    for (let slot = (hole + 1) & mask; words[slot * SLOT_WORDS] !== 0; slot = (slot + 1) & mask) {
      const offset = slot * SLOT_WORDS;
      if (((slot - (words[offset + 1] as number)) & mask) < ((slot - hole) & mask)) continue;
      for (let i = 0; i < SLOT_WORDS; i++) words[hole * SLOT_WORDS + i] = words[offset + i] as number;
      hole = slot;
    }
    words[hole * SLOT_WORDS] = 0;
    if (--this.#size < MIN_LOAD * (mask + 1) && mask >= MIN_SLOTS) this.#resize((mask + 1) / 2);
  }

  collect(pairs: Pair[]): void {
    const words = this.#words;
    for (let offset = 0; offset < words.length; offset += SLOT_WORDS) {
      if (words[offset] !== 0)
        pairs.push([words[offset] as number, words[offset + 1] as number, words[offset + 2] as number]);
    }
  }

  #insert(high: number, low: number, checksum: number): void {
    const words = this.#words;
    let slot = low & this.#mask;
    while (words[slot * SLOT_WORDS] !== 0) slot = (slot + 1) & this.#mask;
    words[slot * SLOT_WORDS] = high;
    words[slot * SLOT_WORDS + 1] = low;
    words[slot * SLOT_WORDS + 2] = checksum;
  }

  #resize(slots: number): void {
    const oldWords = this.#words;
    this.#words = new Int32Array(slots * SLOT_WORDS);
    this.#mask = slots - 1;
    for (let offset = 0; offset < oldWords.length; offset += SLOT_WORDS) {
      if (oldWords[offset] !== 0)
        this.#insert(oldWords[offset] as number, oldWords[offset + 1] as number, oldWords[offset + 2] as number);
    }
  }
}
