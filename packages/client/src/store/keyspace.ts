/** Puts a store's prefix before keys, and writes ranges of keys as etcd does. */
import { afterPrefix, bytes, type KeySpan } from './operations.ts';

/** As the end of a range: no end. As a key: the first one. */
const ZERO = new Uint8Array([0]);
const NONE = new Uint8Array(0);
/** A range that no key is in. */
const NOTHING: KeyRange = { key: new Uint8Array([1]), rangeEnd: new Uint8Array([1]) };

/** `rangeEnd` empty: only `key`. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export class Keyspace {
  readonly #prefix: Uint8Array;

  constructor(prefix: string) {
    this.#prefix = bytes(prefix);
  }

  get prefixBytes(): number {
    return this.#prefix.length;
  }

  key(key: Uint8Array): Uint8Array {
    if (this.#prefix.length === 0) return key;
    const whole = new Uint8Array(this.#prefix.length + key.length);
    whole.set(this.#prefix);
    whole.set(key, this.#prefix.length);
    return whole;
  }

  range({ from, to }: KeySpan): KeyRange {
    const key = this.key(from);
    if (to === null) return { key, rangeEnd: NONE };
    const end = to.length === 0 ? afterPrefix(this.#prefix) : this.key(to);
    // No key is below the key of one zero byte, which etcd would read as "no end".
    if (to.length > 0 && end.length === 1 && end[0] === 0) return NOTHING;
    return { key: key.length === 0 ? ZERO : key, rangeEnd: end.length === 0 ? ZERO : end };
  }
}
