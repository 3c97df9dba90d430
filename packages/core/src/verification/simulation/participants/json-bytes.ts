/** Converts between JSON values and bytes. */
import { text, utf8 } from '../../../base/bytes.ts';

/** Shorter byte arrays are faster to decode than to cache. */
const LONG = 1_024;
/** Caches the strings behind long byte arrays. This works because sender and receiver share one process. */
const decodedStrings = new WeakMap<Uint8Array, string>();

/** Returns a value as JSON in bytes, after `kind`, a byte below 128, if there is one. */
export function encodeJson(value: unknown, kind: number | null = null): Uint8Array {
  const json = JSON.stringify(value);
  const whole = kind === null ? json : String.fromCharCode(kind) + json;
  const bytes = utf8(whole);
  if (whole.length >= LONG) decodedStrings.set(bytes, whole);
  return bytes;
}

/** Returns the value in bytes from `encodeJson`. `start` is 1 if they begin with a kind. */
export function decodeJson(bytes: Uint8Array, start: 0 | 1 = 0): unknown {
  const known = bytes.length < LONG ? undefined : decodedStrings.get(bytes);
  return JSON.parse((known ?? text(bytes)).slice(start));
}
