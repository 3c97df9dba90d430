import { stringifyCanonical, toJsonValue } from '../history.ts';

/** Interns JSON values: equal values get the same id, starting from 0. */
export class ValueTable {
  readonly #primitiveIds = new Map<unknown, number>();
  readonly #objectIds = new Map<string, number>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  intern(input: unknown): number {
    const value = toJsonValue(input);
    if (typeof value === 'object' && value !== null) return this.#intern(this.#objectIds, stringifyCanonical(value));
    return this.#intern(this.#primitiveIds, value);
  }

  #intern<Key>(table: Map<Key, number>, key: Key): number {
    const existingId = table.get(key);
    if (existingId !== undefined) return existingId;
    table.set(key, this.#size);
    return this.#size++;
  }
}
