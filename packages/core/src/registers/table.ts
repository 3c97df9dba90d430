/**
 * Packed versions by key. A store has one table for durable versions and one for weak versions. Keys are spread by hash
 * over stripes, whose running checksums the audit compares. An index by due time serves the sweep.
 */
import { heapSizeOfState, type PackedState, pack, sizeOfState, unpack } from './packing.ts';
import { currentVersions, EMPTY_KEY_STATE, type KeyState } from './record.ts';
import { siblingsDeadlineMs } from './siblings.ts';
import { compareCodeUnits, SortedList } from './sorted-list.ts';
import { hasValue, type Tag, type Version } from './version.ts';

/** Members compare stripes by number, so this count and both hash functions are part of the protocol. */
export const STRIPE_COUNT = 4_096;
/** Estimated heap size of a slot, its string headers and its index entries. */
const SLOT_HEAP_BYTES = 200;
const TOMBSTONE_DUE_MS = 0;

export interface DuePosition {
  readonly key: string;
  /** When the sweep has work at this key: 0 for a tombstone, the deadline of an expiring value, or null for never. */
  readonly dueMs: number | null;
}

export interface Slot extends DuePosition {
  readonly keyHash: number;
  packed: PackedState;
  dueMs: number | null;
  checksum: number;
  /** The key's position in the feed, or -1. */
  position: number;
  /** The dot of the only current version, which lets scans skip the slot without unpacking it. Otherwise '' and 0. */
  origin: string;
  sequence: number;
}

type StripePosition = Pick<Slot, 'key' | 'keyHash'>;

interface Stripe {
  readonly slots: SortedList<StripePosition, Slot>;
  checksum: number;
}

const compareKeys = (a: Pick<Slot, 'key'>, b: Pick<Slot, 'key'>): number => compareCodeUnits(a.key, b.key);
const rankInStripe = ({ keyHash }: StripePosition): number => keyHash;

export class Table {
  readonly due = new SortedList<DuePosition, Slot>(compareKeys, ({ dueMs }) => dueMs ?? 0);
  size = 0;
  sizeBytes = 0;
  heapBytes = 0;
  tombstoneCount = 0;
  /** No stripe is empty. */
  readonly #stripes = new Map<number, Stripe>();
  /** One string for each origin, which all slots share. */
  readonly #origins = new Map<string, string>();
  /** The last key that was used. One request or record looks its key up several times. */
  #recent: { readonly key: string; readonly slot: Slot | undefined; state: KeyState | null } | null = null;

  slot(key: string): Slot | undefined {
    if (this.#stripes.size === 0) return undefined;
    if (this.#recent?.key !== key) {
      const keyHash = hashKey(key);
      this.#recent = { key, slot: this.#stripes.get(keyHash % STRIPE_COUNT)?.slots.get({ key, keyHash }), state: null };
    }
    return this.#recent.slot;
  }

  get(key: string): KeyState {
    const slot = this.slot(key);
    if (slot === undefined || this.#recent === null) return EMPTY_KEY_STATE;
    this.#recent.state ??= unpack(slot.packed);
    return this.#recent.state;
  }

  /** Whether this is the only current version of its key, by dot and checksum. Cheaper than `get`. */
  isCurrent({ key, tag, dot }: Version): boolean {
    const slot = this.slot(key);
    return slot !== undefined && slot.sequence === dot?.sequence && slot.checksum === hashTag(slot.keyHash, tag);
  }

  /** Replaces the state of a key. The state must have a version. */
  set(key: string, state: KeyState): Slot {
    let slot = this.slot(key);
    const keyHash = slot?.keyHash ?? hashKey(key);
    const stripe = this.#getOrCreateStripe(keyHash % STRIPE_COUNT);
    if (slot === undefined) {
      slot = { key, keyHash, packed: '', dueMs: null, checksum: 0, position: -1, origin: '', sequence: 0 };
      stripe.slots.add(slot);
    } else this.#account(stripe, slot, -1);
    const versions = currentVersions(state);
    const dot = versions.length === 1 ? versions[0]?.dot : null;
    slot.packed = pack(state);
    slot.dueMs = dueTimeMs(state);
    slot.checksum = versions.reduce((sum, { tag }) => sum ^ hashTag(keyHash, tag), 0);
    slot.origin = this.#intern(dot?.origin ?? '');
    slot.sequence = dot?.sequence ?? 0;
    this.#account(stripe, slot, 1);
    this.#recent = { key, slot, state: typeof slot.packed === 'string' ? state : slot.packed };
    return slot;
  }

  delete(slot: Slot): void {
    const index = slot.keyHash % STRIPE_COUNT;
    const stripe = this.#getOrCreateStripe(index);
    this.#account(stripe, slot, -1);
    stripe.slots.delete(slot);
    if (stripe.slots.size === 0) this.#stripes.delete(index);
    this.#recent = null;
  }

  /** Returns the number and checksum of each stripe that has keys, in ascending order. */
  checksums(): [stripe: number, checksum: number][] {
    return Array.from(this.#stripes, ([index, { checksum }]): [number, number] => [index, checksum]).sort(
      (a, b) => a[0] - b[0],
    );
  }

  /** Yields the slots of a stripe from `key` on. The empty key comes first. */
  stripeFrom(index: number, key: string, maxKeys: number): Iterable<Slot> {
    return this.#stripes.get(index)?.slots.from({ key, keyHash: hashKey(key) }, maxKeys) ?? [];
  }

  /** Adds a slot to the totals and the due index, or takes it out. */
  #account(stripe: Stripe, slot: Slot, sign: 1 | -1): void {
    stripe.checksum ^= slot.checksum;
    this.size += sign;
    this.sizeBytes += sign * sizeOfState(slot.packed);
    this.heapBytes += sign * (SLOT_HEAP_BYTES + slot.key.length + heapSizeOfState(slot.packed));
    if (slot.dueMs === null) return;
    if (slot.dueMs === TOMBSTONE_DUE_MS) this.tombstoneCount += sign;
    if (sign > 0) this.due.add(slot);
    else this.due.delete(slot);
  }

  #getOrCreateStripe(index: number): Stripe {
    let stripe = this.#stripes.get(index);
    if (stripe === undefined) {
      stripe = { slots: new SortedList<StripePosition, Slot>(compareKeys, rankInStripe), checksum: 0 };
      this.#stripes.set(index, stripe);
    }
    return stripe;
  }

  #intern(origin: string): string {
    const known = this.#origins.get(origin);
    if (known === undefined) this.#origins.set(origin, origin);
    return known ?? origin;
  }
}

function dueTimeMs({ newest, siblings }: KeyState): number | null {
  if (newest?.value === null || !siblings.every(hasValue)) return TOMBSTONE_DUE_MS;
  const dueMs = Math.min(newest?.expiresAtMs ?? Number.POSITIVE_INFINITY, siblingsDeadlineMs(siblings));
  return dueMs === Number.POSITIVE_INFINITY ? null : dueMs;
}

/** One step of a multiplicative hash. It uses the low 32 bits of `value`. */
function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Hashes have 30 bits, so that every engine stores them without boxing. */
function hashKey(key: string): number {
  let hash = key.length;
  for (let i = 0; i < key.length; i++) hash = mix(hash, key.charCodeAt(i));
  return hash >>> 2;
}

function hashTag(keyHash: number, { time, member, incarnation, boot }: Tag): number {
  const timeHash = mix(mix(mix(keyHash, 1), time.physicalMs), time.logical);
  return mix(mix(mix(timeHash, member), incarnation), boot) >>> 2;
}
