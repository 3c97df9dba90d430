/**
 * Encodes the tree keys of past versions. They sort by generation, then by user key, then by revision. A generation is
 * a block of 16,384 revisions, and a version belongs to the generation in which it was superseded. So versions
 * superseded at about the same time are close together in the tree. If they were sorted by user key alone, each put
 * would dirty a different page on disk.
 */
import { PolderError } from '../base/error.ts';
import type { OrderedStore } from './ordered-store.ts';
import { allocateSmall } from './small-bytes.ts';

const REVISION_BYTES = 12;
const GENERATION_BYTES = 5;
const REVISIONS_PER_GENERATION = 16_384;

export function revisionToGeneration(revision: number): number {
  return Math.floor(revision / REVISIONS_PER_GENERATION);
}

/**
 * Returns the key of the version with revision {main, sub}, where `sub` orders the changes of one transaction. A zero
 * byte in the user's key is escaped as 0, 255, and the key is terminated by 0, 1. So no key is a prefix of another, and
 * the revision cannot be mistaken for a part of the key.
 */
export function encodePastKey(generation: number, key: Uint8Array, main: number, sub: number): Uint8Array {
  return writeRevisionSuffix(escapeKey(generation, key, REVISION_BYTES), main, sub);
}

/** Returns the revision {main, sub} alone, as a key. */
export function revisionKey(main: number, sub: number): Uint8Array {
  return writeRevisionSuffix(allocateSmall(REVISION_BYTES), main, sub);
}

/** Returns the `revisionKey` of a past key. */
export function extractRevisionKey(bytes: Uint8Array): Uint8Array {
  return bytes.subarray(bytes.length - REVISION_BYTES);
}

function writeRevisionSuffix(bytes: Uint8Array, main: number, sub: number): Uint8Array {
  const start = bytes.length - REVISION_BYTES;
  writeU32(bytes, start, Math.floor(main / 0x100000000));
  writeU32(bytes, start + 4, main % 0x100000000);
  writeU32(bytes, start + 8, sub);
  return bytes;
}

/** Writes big-endian without a DataView, because creating one takes longer than the rest of `encodePastKey`. */
function writeU32(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value >>> 24;
  bytes[offset + 1] = value >>> 16;
  bytes[offset + 2] = value >>> 8;
  bytes[offset + 3] = value;
}

function readU32(bytes: Uint8Array, offset: number): number {
  let value = 0;
  for (let i = offset; i < offset + 4; i++) value = value * 0x100 + (bytes[i] as number);
  return value;
}

/** Reverses `encodePastKey`. Throws `MalformedBytes`. */
export function decodePastKey(bytes: Uint8Array): {
  readonly key: Uint8Array;
  readonly main: number;
  readonly sub: number;
} {
  const end = bytes.length - REVISION_BYTES - 2;
  if (end < GENERATION_BYTES || bytes[end] !== 0 || bytes[end + 1] !== 1) throw malformedError();
  const key = new Uint8Array(end - GENERATION_BYTES);
  let length = 0;
  for (let offset = GENERATION_BYTES; offset < end; offset++) {
    const byte = bytes[offset] as number;
    key[length++] = byte;
    if (byte === 0 && bytes[++offset] !== 0xff) throw malformedError();
  }
  const high = readU32(bytes, end + 2);
  const low = readU32(bytes, end + 6);
  // Multiply only when necessary: the product is a double. Once one version holds a double, V8 stores the revision
  // fields of all versions as heap numbers.
  const main = high === 0 ? low : high * 0x100000000 + low;
  return { key: length === key.length ? key : key.slice(0, length), main, sub: readU32(bytes, end + 10) };
}

function malformedError(): PolderError {
  return new PolderError('MalformedBytes', 'The store has a past version with an invalid key.');
}

/** Returns the first generation at or after `generation` that has versions, or null if there is none. */
export function nextGeneration(past: Pick<OrderedStore<unknown>, 'scan'>, generation: number): number | null {
  let next: number | null = null;
  past.scan(generationPrefix(generation), null, (bytes) => {
    next = (bytes[0] as number) * 0x100000000 + readU32(bytes, 1);
    return false;
  });
  return next;
}

/** Returns a key that sorts just before all versions of `key` in this generation. */
export function pastKeyPrefix(generation: number, key: Uint8Array): Uint8Array {
  return escapeKey(generation, key, 0);
}

export function generationPrefix(generation: number): Uint8Array {
  const bytes = new Uint8Array(GENERATION_BYTES);
  writeGeneration(bytes, generation);
  return bytes;
}

function writeGeneration(bytes: Uint8Array, generation: number): void {
  bytes[0] = Math.floor(generation / 0x100000000);
  writeU32(bytes, 1, generation % 0x100000000);
}

/**
 * Returns the generation, the escaped key and its terminator, followed by `spareBytes` unused bytes. It uses index
 * loops, because `for (const byte of key)` takes twice as long.
 */
function escapeKey(generation: number, key: Uint8Array, spareBytes: number): Uint8Array {
  const { length } = key;
  let zeroCount = 0;
  for (let i = 0; i < length; i++) if (key[i] === 0) zeroCount++;
  const bytes = allocateSmall(GENERATION_BYTES + length + zeroCount + 2 + spareBytes);
  writeGeneration(bytes, generation);
  let offset = GENERATION_BYTES;
  for (let i = 0; i < length; i++) {
    const byte = key[i] as number;
    bytes[offset++] = byte;
    if (byte === 0) bytes[offset++] = 0xff;
  }
  bytes[offset] = 0;
  bytes[offset + 1] = 1;
  return bytes;
}
