/** Converts bytes to a string of one-byte characters. Node's own routine is several times faster than a loop. */

interface NativeLatin1 {
  readonly latin1Slice?: (this: Uint8Array, start: number, end: number) => string;
}

/** This method accepts any `Uint8Array`. Browsers lack it, and Node does not document it, so it is optional. */
const { latin1Slice } = (globalThis as { Buffer?: { prototype: NativeLatin1 } }).Buffer?.prototype ?? {};

/** For at most a few thousand bytes. */
export function readLatin1(bytes: Uint8Array, start: number, end: number): string {
  if (latin1Slice !== undefined) return latin1Slice.call(bytes, start, end);
  return String.fromCharCode.apply(null, bytes.subarray(start, end) as unknown as number[]);
}
