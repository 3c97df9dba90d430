/** Prepends a store's prefix to keys, and encodes key ranges as etcd does. */
import { bytes, type KeySpan, prefixRangeEnd } from './operations.ts';

/** A single zero byte is the smallest key. As the end of a range, however, etcd takes it to mean "unbounded". */
const ZERO_BYTE = new Uint8Array([0]);
const NO_BYTES = new Uint8Array(0);
const EMPTY_RANGE: KeyRange = { key: new Uint8Array([1]), rangeEnd: new Uint8Array([1]) };

/** An empty `rangeEnd` selects only `key`. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export class Keyspace {
  readonly #prefix: Uint8Array;

  constructor(prefix: string) {
    this.#prefix = bytes(prefix);
  }

  /** The length of the prefix, in bytes. */
  get prefixBytes(): number {
    return this.#prefix.length;
  }

  prefixKey(key: Uint8Array): Uint8Array {
    if (this.#prefix.length === 0) return key;
    const prefixed = new Uint8Array(this.#prefix.length + key.length);
    prefixed.set(this.#prefix);
    prefixed.set(key, this.#prefix.length);
    return prefixed;
  }

  prefixRange({ from, to }: KeySpan): KeyRange {
    const key = this.prefixKey(from);
    if (to === null) return { key, rangeEnd: NO_BYTES };
    const end = to.length === 0 ? prefixRangeEnd(this.#prefix) : this.prefixKey(to);
    // A range that ends at the smallest key is empty, but etcd would read that end as "unbounded".
    if (to.length > 0 && end.length === 1 && end[0] === 0) return EMPTY_RANGE;
    return { key: key.length === 0 ? ZERO_BYTE : key, rangeEnd: end.length === 0 ? ZERO_BYTE : end };
  }
}
