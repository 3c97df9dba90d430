/**
 * Decodes key-value pairs twice as fast as the generated decoder, which creates a bigint for each number. Keys written
 * by one transaction share a revision, so this decoder caches the last bigint.
 */
import type { BinaryReader } from '@bufbuild/protobuf/wire';
import { KeyValue } from '../generated/mvccpb/kv.ts';

const NO_BYTES = new Uint8Array(0);
/** Cached bigints for small numbers, such as most versions. */
const SMALL_BIGINTS = Array.from({ length: 128 }, (_, value) => BigInt(value));
/** Seven varint bytes hold 49 bits, which always fit in a safe integer. */
const MAX_VARINT_SCALE = 2 ** 49;

let cachedNumber = 0;
let cachedBigint = 0n;

/** Reads a pair of `length` bytes. Falls back to the generated decoder if `decodePair` cannot handle it. */
export function readPair(reader: BinaryReader, length: number): KeyValue {
  return decodePair(reader, length) ?? KeyValue.decode(reader, length);
}

/**
 * The fast path. Returns null without advancing the reader if the pair is malformed, or has an unknown field or a
 * revision or version beyond 49 bits. Throws if the lease field is truncated.
 */
export function decodePair(reader: BinaryReader, length: number): KeyValue | null {
  const { pos } = reader;
  // Read `buf` directly, because the reader's methods would check each byte again. The field is private only in the
  // type declarations.
  const buf = reader['buf'];
  const end = pos + length;
  const pair: KeyValue = {
    key: NO_BYTES,
    createRevision: 0n,
    modRevision: 0n,
    version: 0n,
    value: NO_BYTES,
    lease: 0n,
  };
  let offset = pos;
  while (offset < end) {
    const tag = buf[offset++] as number;
    const start = offset;
    let byte = buf[offset++] as number;
    let varint = byte & 0x7f;
    for (let scale = 0x80; byte >= 0x80 && scale < MAX_VARINT_SCALE; scale *= 0x80) {
      byte = buf[offset++] as number;
      varint += (byte & 0x7f) * scale;
    }
    if (tag === 10 || tag === 42) {
      const bytes = buf.subarray(offset, offset + varint);
      if (tag === 10) pair.key = bytes;
      else pair.value = bytes;
      offset += varint;
    } else if (tag === 48) {
      // Lease ids need all 64 bits.
      reader.pos = start;
      pair.lease = reader.int64() as bigint;
      offset = reader.pos;
      reader.pos = pos;
    } else if (byte >= 0x80) {
      return null;
    } else if (tag === 16) {
      pair.createRevision = toCachedBigint(varint);
    } else if (tag === 24) {
      pair.modRevision = toCachedBigint(varint);
    } else if (tag === 32) {
      pair.version = toCachedBigint(varint);
    } else {
      return null;
    }
  }
  if (offset !== end || end > reader.len) return null;
  reader.pos = end;
  return pair;
}

function toCachedBigint(value: number): bigint {
  if (value === cachedNumber) return cachedBigint;
  const small = SMALL_BIGINTS[value];
  if (small !== undefined) return small;
  cachedNumber = value;
  cachedBigint = BigInt(value);
  return cachedBigint;
}
