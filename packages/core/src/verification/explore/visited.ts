/** The visited set: assigns ids in order of discovery, and records each state's parent. */
import { assert, defined } from '../../base/assert.ts';
import { Fingerprint } from './fingerprint.ts';
import type { Encoding } from './model.ts';

export const NONE = -1;

export interface VisitedSet {
  readonly size: number;
  readonly memoryBytes: number;
  /** Returns the id of the state with this encoding, or NONE. */
  find(encoding: Encoding): number;
  /** Adds the state passed to the last `find` call, which must have returned NONE. */
  append(parent: number): void;
  /** Returns the id of the state from which this one was discovered, or NONE for an initial state. */
  getParent(stateId: number): number;
}

const STATES_PER_PAGE = 1 << 14;
const FIELDS_PER_STATE = 3;
const INITIAL_SLOTS = 1 << 12;
/** A 32-bit slot of the hash table stores a state's id plus 1, because 0 marks a free slot. */
const MAX_STATES = 0xfffffffe;

/**
 * Stores fingerprints instead of whole states, in 18 to 24 bytes for each state. Twelve bytes hold the fingerprint's two
 * halves and the parent, in pages that are never copied. The rest is an open-addressed table with slots of 4 bytes,
 * between 35 % and 70 % full.
 *
 * If two states have the same fingerprint, the later one counts as visited, and states reachable only through it are
 * missed. Among n states this happens with a probability of about n² / 2^65: 3 in a million for ten million states.
 * This can hide a violation but never invent one, because a counterexample is replayed before it is reported.
 */
export class VisitedFingerprints implements VisitedSet {
  readonly #fingerprint = new Fingerprint();
  #pages: Uint32Array[] = [];
  #slots = new Uint32Array(INITIAL_SLOTS);
  #size = 0;
  /** The free slot at which the last `find` ended. */
  #freeSlot = 0;

  get size(): number {
    return this.#size;
  }

  get memoryBytes(): number {
    return this.#pages.length * STATES_PER_PAGE * FIELDS_PER_STATE * 4 + this.#slots.length * 4;
  }

  find(encoding: Encoding): number {
    this.#fingerprint.compute(encoding);
    const { low, high } = this.#fingerprint;
    const mask = this.#slots.length - 1;
    let slot = low & mask;
    for (;;) {
      const entry = this.#slots[slot] as number;
      if (entry === 0) break;
      const stateId = entry - 1;
      if (this.#readField(stateId, 0) === low && this.#readField(stateId, 1) === high) return stateId;
      slot = (slot + 1) & mask;
    }
    this.#freeSlot = slot;
    return NONE;
  }

  append(parent: number): void {
    assert(this.#size < MAX_STATES, 'states are numbered in 32 bits');
    assert(this.#slots[this.#freeSlot] === 0, 'append follows a find that found nothing');
    const indexInPage = this.#size % STATES_PER_PAGE;
    if (indexInPage === 0) this.#pages.push(new Uint32Array(STATES_PER_PAGE * FIELDS_PER_STATE));
    const page = defined(this.#pages.at(-1), 'a page has been allocated');
    page[indexInPage * FIELDS_PER_STATE] = this.#fingerprint.low;
    page[indexInPage * FIELDS_PER_STATE + 1] = this.#fingerprint.high;
    page[indexInPage * FIELDS_PER_STATE + 2] = parent + 1;
    this.#size++;
    this.#slots[this.#freeSlot] = this.#size;
    if (this.#size * 10 > this.#slots.length * 7) this.#grow();
  }

  getParent(stateId: number): number {
    return this.#readField(stateId, 2) - 1;
  }

  #readField(stateId: number, field: number): number {
    const page = this.#pages[Math.floor(stateId / STATES_PER_PAGE)] as Uint32Array;
    return page[(stateId % STATES_PER_PAGE) * FIELDS_PER_STATE + field] as number;
  }

  #grow(): void {
    const slots = new Uint32Array(this.#slots.length * 2);
    const mask = slots.length - 1;
    for (let stateId = 0; stateId < this.#size; stateId++) {
      let slot = this.#readField(stateId, 0) & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = stateId + 1;
    }
    this.#slots = slots;
  }
}

/**
 * Stores whole encodings, so there are no collisions. This needs more memory and is used to verify
 * `VisitedFingerprints`.
 */
export class VisitedEncodings implements VisitedSet {
  readonly #stateIds = new Map<string, number>();
  readonly #parents: number[] = [];
  #lastEncoding = '';
  #memoryBytes = 0;

  get size(): number {
    return this.#parents.length;
  }

  /** Size of encodings and parents in bytes. The overhead of the map cannot be measured. */
  get memoryBytes(): number {
    return this.#memoryBytes;
  }

  find(encoding: Encoding): number {
    this.#lastEncoding = typeof encoding === 'string' ? encoding : packToString(encoding);
    return this.#stateIds.get(this.#lastEncoding) ?? NONE;
  }

  append(parent: number): void {
    assert(!this.#stateIds.has(this.#lastEncoding), 'append follows a find that found nothing');
    this.#stateIds.set(this.#lastEncoding, this.size);
    this.#parents.push(parent);
    this.#memoryBytes += this.#lastEncoding.length * 2 + 8;
  }

  getParent(stateId: number): number {
    return defined(this.#parents[stateId], 'the state was added');
  }
}

/** Packs each integer into two UTF-16 units. */
function packToString(integers: ArrayLike<number>): string {
  let text = '';
  for (let i = 0; i < integers.length; i++) {
    const integer = integers[i] as number;
    text += String.fromCharCode(integer >>> 16, integer & 0xffff);
  }
  return text;
}
