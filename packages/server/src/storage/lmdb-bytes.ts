/**
 * Copies keys and values out of LMDB's read buffer, which the next read overwrites. By default, the library allocates
 * an ArrayBuffer for each copy, which costs several times as much as the rest of a scan. Here, small copies share a
 * slab instead.
 */

/** Up to this length a loop is faster than creating a view of the source. */
const MAX_LOOP_COPY_BYTES = 32;
/** Slabs are small, because a single live key keeps its whole slab in memory. */
const SLAB_BYTES = 4 * 1024;
const MAX_SLAB_ITEM_BYTES = SLAB_BYTES / 8;

let slab = new Uint8Array(SLAB_BYTES);
let slabOffset = 0;

function copyBytes(source: Uint8Array, start: number, length: number): Uint8Array {
  if (length > MAX_SLAB_ITEM_BYTES) return new Uint8Array(source.subarray(start, start + length));
  if (slabOffset + length > SLAB_BYTES) {
    slab = new Uint8Array(SLAB_BYTES);
    slabOffset = 0;
  }
  const target = slab;
  if (length > MAX_LOOP_COPY_BYTES) target.set(source.subarray(start, start + length), slabOffset);
  else for (let i = 0; i < length; i++) target[slabOffset + i] = source[start + i] as number;
  slabOffset += length;
  return target.subarray(slabOffset - length, slabOffset);
}

/**
 * The encoder options for every table. The LMDB library supports these options, although its type declarations omit
 * them.
 */
export const BYTE_ENCODERS: object = {
  keyEncoder: {
    writeKey: (key: Uint8Array, target: Uint8Array, start: number): number => {
      target.set(key, start);
      return start + key.length;
    },
    readKey: (source: Uint8Array, start: number, end: number): Uint8Array => copyBytes(source, start, end - start),
  },
  encoder: {
    encode: (value: Uint8Array): Uint8Array => value,
    /** LMDB sets `length` to the value's length, although the underlying buffer is larger. */
    decode: (source: Uint8Array): Uint8Array => copyBytes(source, 0, source.length),
  },
};
