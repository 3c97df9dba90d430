/** Finds the slots of keys by hash. Keys are spread over stripes, whose running checksums the audit compares. */
import { NONE } from './rows.ts';
import { SortedIndex } from './sorted-index.ts';
import type { Tag } from './version.ts';

/** Members compare stripes by number, so this count and both hash functions are part of the protocol. */
export const STRIPE_COUNT = 4_096;

interface Stripe {
  /** Ordered by hash and then by key. Anybody can choose keys with equal hashes, which would make a hash table slow. */
  readonly slots: SortedIndex<string>;
  checksum: number;
}

export class Stripes {
  readonly #compareKey: (slot: number, key: string) => number;
  /** No stripe is empty. */
  readonly #stripes = new Map<number, Stripe>();

  constructor(compareKey: (slot: number, key: string) => number) {
    this.#compareKey = compareKey;
  }

  /** Returns the key's slot, or NONE. */
  find(keyHash: number, key: string): number {
    return this.#stripes.get(keyHash % STRIPE_COUNT)?.slots.find(keyHash, key) ?? NONE;
  }

  add(keyHash: number, key: string, slot: number): void {
    let stripe = this.#stripes.get(keyHash % STRIPE_COUNT);
    if (stripe === undefined) {
      stripe = { slots: new SortedIndex(this.#compareKey), checksum: 0 };
      this.#stripes.set(keyHash % STRIPE_COUNT, stripe);
    }
    stripe.slots.add(keyHash, key, slot);
  }

  delete(keyHash: number, key: string): void {
    const { slots } = this.#stripes.get(keyHash % STRIPE_COUNT) as Stripe;
    slots.delete(keyHash, key);
    if (slots.size === 0) this.#stripes.delete(keyHash % STRIPE_COUNT);
  }

  /** Adds the checksum of a stored key to its stripe, or takes it out. */
  toggle(keyHash: number, checksum: number): void {
    (this.#stripes.get(keyHash % STRIPE_COUNT) as Stripe).checksum ^= checksum;
  }

  /** Returns the number and checksum of each stripe that has keys, in ascending order. */
  checksums(): [stripe: number, checksum: number][] {
    return Array.from(this.#stripes, ([index, { checksum }]): [number, number] => [index, checksum]).sort(
      (a, b) => a[0] - b[0],
    );
  }

  from(index: number, key: string, maxKeys: number): Iterable<number> {
    return this.#stripes.get(index)?.slots.from(hashKey(key), key, maxKeys) ?? [];
  }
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
