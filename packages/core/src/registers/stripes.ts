/** Finds the slots of keys by hash. Keys are spread over stripes, whose running checksums the audit compares. */
import { NONE } from './rows.ts';
import type { Tag } from './version.ts';

/** Members compare stripes by number, so this count, `hashKey` without a seed and `hashTag` are part of the protocol. */
export const STRIPE_COUNT = 4_096;
const MIN_PAIRS = 4;

interface Stripe {
  /** A hash table with linear probing, of pairs of a seeded hash and a slot. It is at most three quarters full. */
  pairs: Int32Array;
  keyCount: number;
  checksum: number;
}

export class Stripes {
  /** Anybody can choose keys whose hashes in the protocol are equal. Without a seed, those would make probing slow. */
  readonly #seed: number;
  readonly #hasKey: (slot: number, key: string) => boolean;
  /** No stripe is empty. Each grows by itself, so no step rehashes all keys. */
  readonly #stripes = new Map<number, Stripe>();

  constructor(seed: number, hasKey: (slot: number, key: string) => boolean) {
    // The seed 0 would give all keys of a stripe the same low bits.
    this.#seed = seed | (1 << 30);
    this.#hasKey = hasKey;
  }

  /** Returns the key's slot, or NONE. */
  find(key: string): number {
    const pairs = this.#stripes.get(hashKey(key) % STRIPE_COUNT)?.pairs;
    if (pairs === undefined) return NONE;
    const hash = hashKey(key, this.#seed);
    for (let i = getHome(pairs, hash); pairs[i] !== NONE; i = getNext(pairs, i))
      if (pairs[i] === hash && this.#hasKey(pairs[i + 1] as number, key)) return pairs[i + 1] as number;
    return NONE;
  }

  add(keyHash: number, key: string, slot: number): void {
    let stripe = this.#stripes.get(keyHash % STRIPE_COUNT);
    if (stripe === undefined) {
      stripe = { pairs: new Int32Array(2 * MIN_PAIRS).fill(NONE), keyCount: 0, checksum: 0 };
      this.#stripes.set(keyHash % STRIPE_COUNT, stripe);
    }
    if (8 * ++stripe.keyCount > 3 * stripe.pairs.length) resize(stripe, 2 * stripe.pairs.length);
    put(stripe.pairs, hashKey(key, this.#seed), slot);
  }

  delete(keyHash: number, key: string, slot: number): void {
    const stripe = this.#stripes.get(keyHash % STRIPE_COUNT) as Stripe;
    if (--stripe.keyCount === 0) return void this.#stripes.delete(keyHash % STRIPE_COUNT);
    const { pairs } = stripe;
    let i = getHome(pairs, hashKey(key, this.#seed));
    while (pairs[i + 1] !== slot) i = getNext(pairs, i);
    pairs[i] = NONE;
    // A search would stop at the hole, so the pairs that follow it are placed again.
    for (i = getNext(pairs, i); pairs[i] !== NONE; i = getNext(pairs, i)) {
      const hash = pairs[i] as number;
      pairs[i] = NONE;
      put(pairs, hash, pairs[i + 1] as number);
    }
    if (16 * stripe.keyCount < pairs.length) resize(stripe, pairs.length / 2);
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

  /** The order depends on the seed. */
  listSlots(index: number): number[] {
    const pairs = this.#stripes.get(index)?.pairs ?? [];
    const slots: number[] = [];
    for (let i = 0; i < pairs.length; i += 2) if (pairs[i] !== NONE) slots.push(pairs[i + 1] as number);
    return slots;
  }
}

function getHome(pairs: Int32Array, hash: number): number {
  return (hash << 1) & (pairs.length - 1);
}

function getNext(pairs: Int32Array, index: number): number {
  return (index + 2) & (pairs.length - 1);
}

function put(pairs: Int32Array, hash: number, slot: number): void {
  let i = getHome(pairs, hash);
  while (pairs[i] !== NONE) i = getNext(pairs, i);
  pairs[i] = hash;
  pairs[i + 1] = slot;
}

function resize(stripe: Stripe, length: number): void {
  const old = stripe.pairs;
  stripe.pairs = new Int32Array(length).fill(NONE);
  for (let i = 0; i < old.length; i += 2)
    if (old[i] !== NONE) put(stripe.pairs, old[i] as number, old[i + 1] as number);
}

/** One step of a multiplicative hash. It uses the low 32 bits of `value`. */
function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Hashes have 30 bits, so that every engine stores them without boxing. */
export function hashKey(key: string, seed = 0): number {
  let hash = key.length ^ seed;
  for (let i = 0; i < key.length; i++) hash = mix(hash, key.charCodeAt(i));
  return hash >>> 2;
}

export function hashTag(keyHash: number, { time, member, incarnation, boot }: Tag): number {
  const timeHash = mix(mix(mix(keyHash, 1), time.physicalMs), time.logical);
  return mix(mix(mix(timeHash, member), incarnation), boot) >>> 2;
}
