import { compareBytes } from '../base/bytes.ts';

/** The half-open key range [from, to). A null `to` means unbounded. */
export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array | null;
}

export function isWithin({ from, to }: KeyRange, key: Uint8Array): boolean {
  return compareBytes(key, from) >= 0 && (to === null || compareBytes(key, to) < 0);
}

export function isEmpty({ from, to }: KeyRange): boolean {
  return to !== null && compareBytes(from, to) >= 0;
}

/** Whether `from` is the only key that the range can contain. */
export function isSingleKey({ from, to }: KeyRange): boolean {
  if (to === null || from.length === 0 || to.length !== from.length + 1 || to[from.length] !== 0) return false;
  for (let i = from.length - 1; i >= 0; i--) if (from[i] !== to[i]) return false;
  return true;
}

/** Returns the exclusive end of an etcd range, or null if it is unbounded (etcd: KV API, "Key ranges"). */
export function upperBound(key: Uint8Array, rangeEnd: Uint8Array | undefined): Uint8Array | null {
  // Without a range end, the range is `key` alone.
  if (rangeEnd === undefined || rangeEnd.length === 0) return successor(key);
  return rangeEnd.length === 1 && rangeEnd[0] === 0 ? null : rangeEnd;
}

/** Returns the lowest key above `key`. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}
