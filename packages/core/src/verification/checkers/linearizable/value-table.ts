import { stringifyCanonical, toStoredValue } from '../history.ts';

/** Interns JSON values: equal values get the same id, starting from 0. */
export class ValueTable {
  readonly #plain = new Map<unknown, number>();
  readonly #structured = new Map<string, number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  id(given: unknown): number {
    const value = toStoredValue(given);
    if (typeof value === 'object' && value !== null) return this.#intern(this.#structured, stringifyCanonical(value));
    return this.#intern(this.#plain, value);
  }

  #intern<Key>(table: Map<Key, number>, key: Key): number {
    const known = table.get(key);
    if (known !== undefined) return known;
    table.set(key, this.#size);
    return this.#size++;
  }
}
