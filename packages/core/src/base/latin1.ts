/** Converts between bytes and strings of one-byte characters. Node's own routines are several times faster than a loop. */

interface NativeLatin1 {
  readonly latin1Slice?: (this: Uint8Array, start: number, end: number) => string;
  readonly latin1Write?: (this: Uint8Array, text: string, offset: number, length: number) => number;
}

/** These methods accept any `Uint8Array`. Browsers lack them, and Node does not document them, so they are optional. */
const { latin1Slice, latin1Write } = (globalThis as { Buffer?: { prototype: NativeLatin1 } }).Buffer?.prototype ?? {};

/** For at most a few thousand bytes. */
export function readLatin1(bytes: Uint8Array, start: number, end: number): string {
  if (latin1Slice !== undefined) return latin1Slice.call(bytes, start, end);
  return String.fromCharCode.apply(null, bytes.subarray(start, end) as unknown as number[]);
}

export function writeLatin1(target: Uint8Array, text: string): void {
  if (latin1Write !== undefined) latin1Write.call(target, text, 0, text.length);
  else for (let i = 0; i < text.length; i++) target[i] = text.charCodeAt(i);
}
