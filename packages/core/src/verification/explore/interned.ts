import { defined } from '../../base/assert.ts';

/** Assigns consecutive ids to values, from 0. Values with the same key get the same id. */
export class Interner<T> {
  readonly #ids = new Map<string, number>();
  readonly #values: T[] = [];

  get size(): number {
    return this.#values.length;
  }

  intern(key: string, createValue: () => T): number {
    const existingId = this.#ids.get(key);
    if (existingId !== undefined) return existingId;
    const id = this.#values.length;
    this.#ids.set(key, id);
    this.#values.push(createValue());
    return id;
  }

  get(id: number): T {
    return defined(this.#values[id], 'the id has been assigned');
  }
}

/** Returns the bytes as a key for a `Map`, with one UTF-16 unit for each byte. */
export function byteKey(bytes: Uint8Array): string {
  let key = '';
  for (let i = 0; i < bytes.length; i++) key += String.fromCharCode(bytes[i] as number);
  return key;
}
