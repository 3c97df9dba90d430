/** Helpers that encode, copy and summarize plain JSON values. */
import { json } from '../../consensus/codecs.ts';
import type { Codec } from '../../consensus/replica.ts';
import type { Json } from './protocol.ts';

export { json };

/** Returns a deep copy. */
export function deepCopy<Value>(value: Value): Value {
  return typeof value === 'object' && value !== null ? JSON.parse(JSON.stringify(value)) : value;
}

export function jsonMap<Key, Value>(): Codec<Map<Key, Value>> {
  const entriesCodec = json<[Key, Value][]>();
  return {
    encode: (writer, map) => entriesCodec.encode(writer, [...map]),
    decode: (reader) => new Map(entriesCodec.decode(reader)),
  };
}

export function jsonSet<T>(): Codec<Set<T>> {
  const itemsCodec = json<T[]>();
  return {
    encode: (writer, set) => itemsCodec.encode(writer, [...set]),
    decode: (reader) => new Set(itemsCodec.decode(reader)),
  };
}

/**
 * Summarizes the named fields of a message. Arrays become their length. Empty arrays, false flags and zeros are
 * omitted.
 */
export function summarizeMessage(message: object, fields: readonly string[]): Json {
  const values = message as { readonly [name: string]: unknown };
  const summary: { [name: string]: Json } = {};
  for (const field of fields) {
    const value = values[field];
    if (Array.isArray(value) ? value.length === 0 : !value) continue;
    summary[field] = Array.isArray(value) ? value.length : (value as Json);
  }
  return summary;
}
