/**
 * CRC-32C (Castagnoli; RFC 3720 §12.1), the checksum of log batches and frames. It detects every burst of up to 32
 * wrong bits. It handles sixteen bytes at a time, which is many times faster than single bytes.
 */
const SLICES = 16;
/** The reflected polynomials of CRC-32C and CRC-32, and where their tables begin. */
const POLYNOMIALS = [0x82f63b78, 0xedb88320];
const CASTAGNOLI = 0;
const IEEE = SLICES * 256;
/** For shorter arrays, creating a view takes longer than it saves. */
const VIEWED_BYTES = 256;
const tables = new Int32Array(POLYNOMIALS.flatMap((polynomial) => [...makeTables(polynomial)]));

function makeTables(polynomial: number): Int32Array {
  const made = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte++) {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = (value & 1) === 1 ? (value >>> 1) ^ polynomial : value >>> 1;
    made[byte] = value;
  }
  for (let i = 256; i < made.length; i++) {
    const previous = made[i - 256] as number;
    made[i] = (previous >>> 8) ^ (made[previous & 0xff] as number);
  }
  return made;
}

/**
 * Returns the unsigned checksum of `bytes[start, end)`. `previous` is the checksum of the bytes before, to continue it.
 */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length, previous = 0): number {
  return checksum(CASTAGNOLI, bytes, start, end, previous);
}

/** CRC-32 as in zlib. Stores use it, because Node computes it natively, which matters for large values. */
export function crc32(bytes: Uint8Array, start: number, end: number, previous: number): number {
  return checksum(IEEE, bytes, start, end, previous);
}

function checksum(at: number, bytes: Uint8Array, start: number, end: number, previous: number): number {
  let crc = ~previous;
  let i = start;
  if (end - start >= VIEWED_BYTES) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    for (; i + SLICES <= end; i += SLICES) {
      const a = crc ^ view.getInt32(i, true);
      const b = view.getInt32(i + 4, true);
      const c = view.getInt32(i + 8, true);
      const d = view.getInt32(i + 12, true);
      crc = fourBytes(a, at + 3072) ^ fourBytes(b, at + 2048) ^ fourBytes(c, at + 1024) ^ fourBytes(d, at);
    }
  }
  for (; i + 4 <= end; i += 4) {
    const word =
      (bytes[i] as number) |
      ((bytes[i + 1] as number) << 8) |
      ((bytes[i + 2] as number) << 16) |
      ((bytes[i + 3] as number) << 24);
    crc = fourBytes(crc ^ word, at);
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ (tables[at + ((crc ^ (bytes[i] as number)) & 0xff)] as number);
  return ~crc >>> 0;
}

/** Looks up four bytes. `at`: the first of their tables. */
function fourBytes(word: number, at: number): number {
  return (
    (tables[at + 768 + (word & 0xff)] as number) ^
    (tables[at + 512 + ((word >>> 8) & 0xff)] as number) ^
    (tables[at + 256 + ((word >>> 16) & 0xff)] as number) ^
    (tables[at + (word >>> 24)] as number)
  );
}
