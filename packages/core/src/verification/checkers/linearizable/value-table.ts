import { toStoredValue, stringifyCanonical } from '../history.ts';

/** Numbers JSON values, with the same number for equal values. The first value gets 0. */
export class ValueTable {
  readonly #plain = new Map<unknown, number>();
  readonly #structured = new Map<string, number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  id(given: unknown): number {
    const value = toStoredValue(given);
    if (typeof value === 'object' && value !== null) return this.#in(this.#structured, stringifyCanonical(value));
    return this.#in(this.#plain, value);
  }

  #in<Key>(table: Map<Key, number>, key: Key): number {
    const known = table.get(key);
    if (known !== undefined) return known;
    table.set(key, this.#size);
    return this.#size++;
  }
}
