/** Slabs are small, because a single key that stays in use keeps its whole slab in memory. */
const SLAB_BYTES = 1024;
const MAX_SMALL_BYTES = SLAB_BYTES / 8;

let slab = new Uint8Array(SLAB_BYTES);
let usedBytes = 0;

/**
 * Allocates zeroed bytes from a shared slab, to save memory. A short array with its own buffer takes about 240 bytes,
 * whereas a view takes about 100.
 */
export function allocateSmall(length: number): Uint8Array {
  if (length > MAX_SMALL_BYTES) return new Uint8Array(length);
  if (usedBytes + length > SLAB_BYTES) {
    slab = new Uint8Array(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return slab.subarray(usedBytes - length, usedBytes);
}
