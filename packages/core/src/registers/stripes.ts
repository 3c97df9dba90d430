/** Finds the slots of keys by hash. Keys are spread over stripes, whose running checksums the audit compares. */
import { SortedIndex } from './sorted-index.ts';
import type { Tag } from './version.ts';

/** Members compare stripes by number, so this count and both hash functions are part of the protocol. */
export const STRIPE_COUNT = 4_096;
const HASHES_PER_STRIPE = 2 ** 30 / STRIPE_COUNT;

export class Stripes {
  /** Ordered by stripe, hash and key. Anybody can choose keys with equal hashes, which would make a hash table slow. */
  readonly #slots: SortedIndex<string>;
  /** No stripe is empty. */
  readonly #totals = new Map<number, { keyCount: number; checksum: number }>();

  constructor(compareKey: (slot: number, key: string) => number) {
    this.#slots = new SortedIndex(compareKey);
  }

  /** Returns the key's slot, or NONE. */
  find(keyHash: number, key: string): number {
    return this.#slots.find(getRank(keyHash % STRIPE_COUNT, keyHash), key);
  }

  add(keyHash: number, key: string, slot: number): void {
    const stripe = keyHash % STRIPE_COUNT;
    this.#slots.add(getRank(stripe, keyHash), key, slot);
    const totals = this.#totals.get(stripe);
    if (totals === undefined) this.#totals.set(stripe, { keyCount: 1, checksum: 0 });
    else totals.keyCount++;
  }

  delete(keyHash: number, key: string): void {
    const stripe = keyHash % STRIPE_COUNT;
    this.#slots.delete(getRank(stripe, keyHash), key);
    const totals = this.#totals.get(stripe);
    if (totals !== undefined && --totals.keyCount === 0) this.#totals.delete(stripe);
  }

  /** Adds a checksum to the key's stripe, or takes it out. */
  toggle(keyHash: number, checksum: number): void {
    const totals = this.#totals.get(keyHash % STRIPE_COUNT);
    if (totals !== undefined) totals.checksum ^= checksum;
  }

  /** Returns the number and checksum of each stripe that has keys, in ascending order. */
  checksums(): [stripe: number, checksum: number][] {
    return Array.from(this.#totals, ([stripe, { checksum }]): [number, number] => [stripe, checksum]).sort(
      (a, b) => a[0] - b[0],
    );
  }

  /** Yields the slots from a key of a stripe on, and then those of the later stripes. The empty key comes first. */
  from(stripe: number, key: string, maxKeys: number): Generator<number> {
    return this.#slots.from(getRank(stripe, hashKey(key)), key, maxKeys);
  }
}

function getRank(stripe: number, keyHash: number): number {
  return stripe * HASHES_PER_STRIPE + Math.floor(keyHash / STRIPE_COUNT);
}

/** One step of a multiplicative hash. It uses the low 32 bits of `value`. */
function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Hashes have 30 bits, so that every engine stores them without boxing. */
export function hashKey(key: string): number {
  let hash = key.length;
  for (let i = 0; i < key.length; i++) hash = mix(hash, key.charCodeAt(i));
  return hash >>> 2;
}

export function hashTag(keyHash: number, { time, member, incarnation, boot }: Tag): number {
  const timeHash = mix(mix(mix(keyHash, 1), time.physicalMs), time.logical);
  return mix(mix(mix(timeHash, member), incarnation), boot) >>> 2;
}
