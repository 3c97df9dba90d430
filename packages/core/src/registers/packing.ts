/**
 * Keeps a key's versions in little memory. As objects, one small version takes several hundred bytes of heap. Its
 * encoding, held in a string of one-byte characters, takes a header of 16 bytes.
 */
import { ByteReader, encodeShortLived } from '../base/bytes.ts';
import { readLatin1, writeLatin1 } from '../base/latin1.ts';
import { convertingCodec } from '../consensus/codecs.ts';
import { KEY_STATE, type KeyState, listVersions } from './record.ts';
import { sizeOfVersion, type Version } from './version.ts';

/** Larger states stay objects, whose values lie outside the heap and need no copying. */
const MAX_PACKED_BYTES = 1_024;
/** Estimated heap size of an unpacked version or sibling, without its value. */
const OBJECT_HEAP_BYTES = 600;

export type PackedState = string | KeyState;

/** Unpacked values are views of a slab, because allocating each one takes ten times as long. A kept value keeps its slab. */
const SLAB_BYTES = 4 * MAX_PACKED_BYTES;
let slab = new Uint8Array(0);
let slabOffset = 0;

/** The result shares no memory with a slab or a segment of the log. */
export function pack(state: KeyState): PackedState {
  const isLarge = sizeOfState(state) > MAX_PACKED_BYTES;
  if (isLarge && !listVersions(state).some(holdsView)) return state;
  const bytes = encodeShortLived((writer) => KEY_STATE.encode(writer, state));
  return isLarge ? KEY_STATE.decode(new ByteReader(bytes)) : readLatin1(bytes, 0, bytes.length);
}

export function unpack(packed: PackedState): KeyState {
  if (typeof packed !== 'string') return packed;
  if (slabOffset + packed.length > slab.length) {
    slab = new Uint8Array(Math.max(SLAB_BYTES, packed.length));
    slabOffset = 0;
  }
  const bytes = slab.subarray(slabOffset, slabOffset + packed.length);
  slabOffset += packed.length;
  writeLatin1(bytes, packed);
  return KEY_STATE.decode(new ByteReader(bytes, 'shared'));
}

/** Returns a value that a client may keep, without the other values of its slab. */
export function detach(value: Uint8Array): Uint8Array {
  return isView(value) ? new Uint8Array(value) : value;
}

function isView(bytes: Uint8Array): boolean {
  return bytes.length < bytes.buffer.byteLength;
}

function holdsView({ value, siblings }: Version): boolean {
  return value === null ? (siblings?.values().some((each) => isView(each.value)) ?? false) : isView(value);
}

export const PACKED_STATE = convertingCodec(KEY_STATE, unpack, pack);

/** Returns the approximate size of a state in a checkpoint. */
export function sizeOfState(packed: PackedState): number {
  if (typeof packed === 'string') return packed.length;
  return listVersions(packed).reduce((sum, version) => sum + sizeOfVersion(version), 0);
}

export function heapSizeOfState(packed: PackedState): number {
  if (typeof packed === 'string') return packed.length;
  return listVersions(packed).reduce(
    (sum, { key, siblings }) => sum + key.length + OBJECT_HEAP_BYTES * (1 + (siblings?.values().length ?? 0)),
    0,
  );
}
