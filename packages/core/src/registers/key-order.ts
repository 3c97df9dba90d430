/**
 * The slots of a table in the order of their keys. Reading a key from the arena costs several cache misses, so a search
 * compares ranks instead. Neighbouring keys tend to begin alike, so the keys are divided into ranges, and a rank is made
 * of the characters after the prefix that all keys of a range share (prefix truncation, as in B-trees).
 */
import { assert } from '../base/assert.ts';
import { SortedIndex } from './sorted-index.ts';

const MAX_RANGE_KEYS = 1_024;

interface Range {
  /** The range holds the keys from this bound up to the bound of the next range. */
  readonly bound: string;
  /** The length of a common prefix of both bounds. */
  readonly prefixLength: number;
  readonly slots: SortedIndex<string>;
}

export class KeyOrder {
  size = 0;
  readonly #getKey: (slot: number) => string;
  readonly #compareKey: (slot: number, key: string) => number;
  readonly #ranges: Range[];

  constructor(getKey: (slot: number) => string, compareKey: (slot: number, key: string) => number) {
    this.#getKey = getKey;
    this.#compareKey = compareKey;
    this.#ranges = [{ bound: '', prefixLength: 0, slots: new SortedIndex(compareKey) }];
  }

  add(key: string, slot: number): void {
    const index = this.#findRange(key);
    const { slots, prefixLength } = this.#ranges[index] as Range;
    slots.add(getRank(key, prefixLength), key, slot);
    this.size++;
    if (slots.size <= MAX_RANGE_KEYS) return;
    // If keys arrive in order, halving would leave each range half full, and rank each key twice.
    this.#split(index, MAX_RANGE_KEYS * (slots.last === slot ? 7 / 8 : 1 / 2));
  }

  /** The key must be in the set. */
  delete(key: string): void {
    const index = this.#findRange(key);
    const { slots, prefixLength } = this.#ranges[index] as Range;
    slots.delete(getRank(key, prefixLength), key);
    this.size--;
    const fitsWith = (neighbour: number): boolean =>
      (this.#ranges[neighbour]?.slots.size ?? MAX_RANGE_KEYS) + slots.size <= MAX_RANGE_KEYS / 4;
    if (index > 0 && fitsWith(index - 1)) this.#rebuild(index - 1, 2);
    else if (fitsWith(index + 1)) this.#rebuild(index, 2);
  }

  /** Like `SortedIndex.from`. */
  *from(first: string, maxKeys: number): Generator<number> {
    let count = 0;
    for (let index = this.#findRange(first); index < this.#ranges.length; index++) {
      const { slots, prefixLength, bound } = this.#ranges[index] as Range;
      const start = first > bound ? first : bound;
      for (const slot of slots.from(getRank(start, prefixLength), start, slots.size)) {
        assert(count++ <= maxKeys, 'REG23: a scan visits a bounded number of keys');
        yield slot;
      }
    }
  }

  /** Both parts keep their ranks as long as those tell their keys apart, because new ranks would read every key. */
  #split(index: number, count: number): void {
    const lower = this.#ranges[index] as Range;
    const slots = lower.slots.splitOff(count);
    this.#ranges.splice(index + 1, 0, { bound: this.#getKey(slots.first), prefixLength: lower.prefixLength, slots });
    for (const part of [index, index + 1]) if (this.#ranges[part]?.slots.hasEqualRanks()) this.#rebuild(part, 1);
  }

  /** Replaces neighbouring ranges by one, and ranks its keys anew. */
  #rebuild(index: number, rangeCount: number): void {
    const { bound } = this.#ranges[index] as Range;
    const nextBound = this.#ranges[index + rangeCount]?.bound ?? '';
    let prefixLength = 0;
    while (prefixLength < bound.length && bound[prefixLength] === nextBound[prefixLength]) prefixLength++;
    const slots = new SortedIndex(this.#compareKey);
    for (const range of this.#ranges.splice(index, rangeCount, { bound, prefixLength, slots })) {
      for (const slot of range.slots.from(-1, '', range.slots.size)) {
        const key = this.#getKey(slot);
        slots.add(getRank(key, prefixLength), key, slot);
      }
    }
  }

  #findRange(key: string): number {
    let low = 1;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ranges[middle] as Range).bound <= key) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/**
 * A higher key never has a lower rank than another one with the same prefix. As in arithmetic coding, each code unit
 * selects a part of the remaining interval. ASCII shares its lower half, and all other units the upper one.
 */
function getRank(key: string, prefixLength: number): number {
  let rank = 0;
  let width = 2 ** 52;
  for (let i = prefixLength; i < key.length && width >= 1; i++) {
    const unit = key.charCodeAt(i);
    const unitWidth = unit < 0x80 ? width / 2 ** 8 : width / 2 ** 17;
    rank += Math.floor(unit * unitWidth + (unit < 0x80 ? 0 : width / 2));
    width = unitWidth;
  }
  return rank;
}
