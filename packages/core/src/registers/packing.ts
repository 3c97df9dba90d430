/**
 * Keeps a key's versions in little memory. As objects, one small version takes several hundred bytes of heap. Its
 * encoding, held in a string of one-byte characters, takes a header of 16 bytes.
 */
import { ByteReader, encodeShortLived } from '../base/bytes.ts';
import { convertingCodec } from '../consensus/codecs.ts';
import { KEY_STATE, type KeyState, listVersions } from './record.ts';
import { sizeOfVersion } from './version.ts';

/** Larger states stay objects, whose values lie outside the heap and need no copying. */
const MAX_PACKED_BYTES = 1_024;
/** Estimated heap size of an unpacked version or sibling, without its value. */
const OBJECT_HEAP_BYTES = 600;

export type PackedState = string | KeyState;

/** Decoding copies the values, so all states share this buffer. */
let scratch = new Uint8Array(0);

export function pack(state: KeyState): PackedState {
  if (sizeOfState(state) > MAX_PACKED_BYTES) return state;
  const bytes = encodeShortLived((writer) => KEY_STATE.encode(writer, state));
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

export function unpack(packed: PackedState): KeyState {
  if (typeof packed !== 'string') return packed;
  if (scratch.length < packed.length) scratch = new Uint8Array(2 * packed.length);
  const bytes = scratch;
  for (let i = 0; i < packed.length; i++) bytes[i] = packed.charCodeAt(i);
  return KEY_STATE.decode(new ByteReader(bytes));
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
