/** Converts between JSON values and bytes. */
import { text, utf8 } from '../../../base/bytes.ts';

/** Byte arrays shorter than this are faster to decode than to cache. */
const MIN_CACHED_LENGTH = 1_024;
/**
 * Caches the string that each long byte array was encoded from. A simulated message's receiver can use the cache,
 * because it runs in the same process as the sender.
 */
const decodedStrings = new WeakMap<Uint8Array, string>();

/** Encodes a value as UTF-8 JSON. If a message `kind` is given, it becomes the first byte and must be below 128. */
export function encodeJson(value: unknown, kind: number | null = null): Uint8Array {
  const json = JSON.stringify(value);
  const encoded = kind === null ? json : String.fromCharCode(kind) + json;
  const bytes = utf8(encoded);
  if (encoded.length >= MIN_CACHED_LENGTH) decodedStrings.set(bytes, encoded);
  return bytes;
}

/** Decodes the output of `encodeJson`. Pass 1 as `start` to skip a leading message kind byte. */
export function decodeJson(bytes: Uint8Array, start: 0 | 1 = 0): unknown {
  const cached = bytes.length < MIN_CACHED_LENGTH ? undefined : decodedStrings.get(bytes);
  return JSON.parse((cached ?? text(bytes)).slice(start));
}
