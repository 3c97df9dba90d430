import { text, utf8 } from '@polder/core';
import type { ValueCodec } from '../state-machine.ts';
import { JsonDecoding, type StateDecoding } from './json-decoding.ts';
import { EMPTY_BYTES, JsonEncoding, type StateEncoding } from './json-encoding.ts';

/** JSON of this size or more may exceed V8's maximum string length. */
const MAX_STRING_BYTES = 2 ** 28;

/** The default codec. It encodes `undefined` (the result of a void function) as zero bytes. */
export function jsonCodec<Value>(): ValueCodec<Value> {
  return { encode: encodeJson, decode: decodeJson as (bytes: Uint8Array) => Value };
}

/** Immutable values. Other values are encoded to protect them from later mutation, but these need no such copy. */
export type Primitive = string | number | boolean | null | undefined;

/**
 * Returns whether encoding can be skipped: the codec is the default JSON codec, and the value is a primitive that
 * survives a JSON round trip.
 */
export function isJsonSafePrimitive(codec: ValueCodec<unknown>, value: unknown): value is Primitive {
  if (codec.encode !== encodeJson) return false;
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
  return value === null || value === undefined || typeof value === 'string' || typeof value === 'boolean';
}

function encodeJson(value: unknown): Uint8Array {
  if (value === undefined) return EMPTY_BYTES;
  try {
    return utf8(JSON.stringify(value));
  } catch (error) {
    if (error instanceof RangeError) return concatBytes(encodeAll(new JsonEncoding(value)));
    throw error;
  }
}

function decodeJson(bytes: Uint8Array): unknown {
  if (bytes.length > 0 && bytes.length < MAX_STRING_BYTES) return JSON.parse(text(bytes));
  const decoding = new JsonDecoding();
  decoding.write(bytes);
  return decoding.end();
}

/** Encodes and decodes a whole state incrementally. */
export interface StateCodec<State> {
  /** Whether equal states encode to equal bytes. That cannot be assumed of a user's codec. */
  readonly isDeterministic: boolean;
  startEncoding(state: State): StateEncoding;
  startDecoding(): StateDecoding<State>;
}

/** Returns the incremental JSON codec by default. A user's codec is wrapped, and processes the state in one call. */
export function stateCodec<State>(userCodec: ValueCodec<State> | undefined): StateCodec<State> {
  if (userCodec === undefined || (userCodec.encode === encodeJson && userCodec.decode === decodeJson)) {
    return {
      isDeterministic: true,
      startEncoding: (state) => (state === undefined ? singleChunkEncoding(EMPTY_BYTES) : new JsonEncoding(state)),
      startDecoding: () => new JsonDecoding() as StateDecoding<State>,
    };
  }
  return {
    isDeterministic: false,
    // Copy the bytes, because the codec may reuse its buffer.
    startEncoding: (state) => singleChunkEncoding(new Uint8Array(userCodec.encode(state))),
    startDecoding: () => {
      const chunks: Uint8Array[] = [];
      return { write: (bytes) => chunks.push(new Uint8Array(bytes)), end: () => userCodec.decode(concatBytes(chunks)) };
    },
  };
}

/** Buffers the bytes outside V8's heap and decodes them only at the end. Each chunk is released once it is decoded. */
export function bufferThenDecode<State>(startDecoding: () => StateDecoding<State>): StateDecoding<State> {
  let chunks: Uint8Array[] = [];
  return {
    write: (bytes) => chunks.push(new Uint8Array(bytes)),
    end: () => {
      const decoding = startDecoding();
      const remaining = chunks.reverse();
      chunks = [];
      for (let chunk = remaining.pop(); chunk !== undefined; chunk = remaining.pop()) decoding.write(chunk);
      return decoding.end();
    },
  };
}

export function singleChunkEncoding(bytes: Uint8Array): StateEncoding {
  const chunks = [bytes];
  return { isStateCopied: true, next: () => chunks.pop() ?? null };
}

/** Runs an encoding to completion. */
export function encodeAll(encoding: StateEncoding): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let chunk = encoding.next(); chunk !== null; chunk = encoding.next()) chunks.push(chunk);
  return chunks;
}

export function concatBytes(chunks: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(chunks.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes;
}

/**
 * Wraps a user's codec so that `decode` receives a copy of the bytes, because the codec may retain or mutate its input.
 */
export function withCopiedInput<Value>(codec: ValueCodec<Value> | undefined): ValueCodec<Value> | undefined {
  if (codec === undefined) return undefined;
  return { encode: (value) => codec.encode(value), decode: (bytes) => codec.decode(new Uint8Array(bytes)) };
}
