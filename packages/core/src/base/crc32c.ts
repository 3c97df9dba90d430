/**
 * CRC-32C (Castagnoli; RFC 3720 §12.1), the checksum of log batches and frames. It detects every burst of up to 32
 * wrong bits. This implementation uses slicing-by-16, which is many times faster than a byte-wise loop.
 */
const SLICES = 16;
/** The reflected polynomials of CRC-32C and CRC-32. The next two constants are the offsets of their lookup tables. */
const POLYNOMIALS = [0x82f63b78, 0xedb88320];
const CASTAGNOLI_OFFSET = 0;
const IEEE_OFFSET = SLICES * 256;
/** Minimum length for reading through a `DataView`. Below it, creating the view costs more than it saves. */
const MIN_DATA_VIEW_BYTES = 256;
const tables = new Int32Array(POLYNOMIALS.flatMap((polynomial) => [...makeTables(polynomial)]));

/** Minimum length at which `fold` is faster than table lookups alone. */
const MIN_FOLD_BYTES = 8 * 1024;
const WORD_BYTES = 8;
/** The degree of the divisor polynomial in `fold`. `LAGS` holds `DEGREE - exponent` for each of its lower terms. */
const DEGREE = 209;
const LAGS = [65, 155, 170, 195, DEGREE];
const REMAINDER_BYTES = DEGREE * WORD_BYTES;
/** Block size for `fold`, chosen to fit in the L1 cache. */
const BLOCK_BYTES = 16 * 1024;
/** The last `DEGREE` words of the quotient, followed by the block that is being divided. */
const windowWords = new BigInt64Array(DEGREE + BLOCK_BYTES / WORD_BYTES);
const windowBytes = new Uint8Array(windowWords.buffer);
const windowView = new DataView(windowWords.buffer);

function makeTables(polynomial: number): Int32Array {
  const table = new Int32Array(SLICES * 256);
  for (let byte = 0; byte < 256; byte++) {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = (value & 1) === 1 ? (value >>> 1) ^ polynomial : value >>> 1;
    table[byte] = value;
  }
  for (let i = 256; i < table.length; i++) {
    const previous = table[i - 256] as number;
    table[i] = (previous >>> 8) ^ (table[previous & 0xff] as number);
  }
  return table;
}

/**
 * Returns the unsigned checksum of `bytes[start, end)`. To continue a checksum, pass its value so far as `previous`.
 */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length, previous = 0): number {
  if (end - start < MIN_FOLD_BYTES) return checksum(CASTAGNOLI_OFFSET, bytes, start, end, previous);
  const wordsEnd = end - ((end - start) % WORD_BYTES);
  // `fold` has already mixed `previous` into the remainder, so the CRC register must start at zero. `checksum` inverts
  // its last argument, hence the `~0`.
  const crc = checksum(CASTAGNOLI_OFFSET, fold(bytes, start, wordsEnd, previous), 0, REMAINDER_BYTES, ~0);
  return checksum(CASTAGNOLI_OFFSET, bytes, wordsEnd, end, crc);
}

/**
 * Returns the remainder of the words in `bytes[start, end)` modulo y^209 + y^144 + y^54 + y^39 + y^14 + 1, where y = x^64. The divisor is a
 * multiple of the Castagnoli polynomial, so the remainder has the same checksum, and dividing by it takes five XORs per word and no
 * table. The result is valid until the next call.
 */
function fold(bytes: Uint8Array, start: number, end: number, previousCrc: number): Uint8Array {
  const quotientEnd = end - REMAINDER_BYTES;
  windowBytes.fill(0, 0, REMAINDER_BYTES);
  for (let offset = start; offset < quotientEnd; offset += BLOCK_BYTES) {
    const length = Math.min(BLOCK_BYTES, quotientEnd - offset);
    windowBytes.set(bytes.subarray(offset, offset + length), REMAINDER_BYTES);
    if (offset === start)
      windowView.setInt32(REMAINDER_BYTES, windowView.getInt32(REMAINDER_BYTES, true) ^ ~previousCrc, true);
    divide(length / WORD_BYTES);
    windowBytes.copyWithin(0, length, length + REMAINDER_BYTES);
  }
  windowBytes.set(bytes.subarray(quotientEnd, end), REMAINDER_BYTES);
  for (const lag of LAGS) {
    for (let i = DEGREE; i < DEGREE + lag; i++)
      windowWords[i] = (windowWords[i] as bigint) ^ (windowWords[i - lag] as bigint);
  }
  return windowBytes.subarray(REMAINDER_BYTES);
}

/** Replaces the first `count` words of the block by those of the quotient. V8 compiles these bigints to 64-bit integers. */
function divide(count: number): void {
  for (let i = DEGREE; i < DEGREE + count; i++) {
    windowWords[i] =
      (windowWords[i] as bigint) ^
      (windowWords[i - 65] as bigint) ^
      (windowWords[i - 155] as bigint) ^
      (windowWords[i - 170] as bigint) ^
      (windowWords[i - 195] as bigint) ^
      (windowWords[i - DEGREE] as bigint);
  }
}

/**
 * CRC-32 as in zlib. On-disk stores use this variant because Node computes it natively, which speeds up large values.
 */
export function crc32(bytes: Uint8Array, start: number, end: number, previousCrc: number): number {
  return checksum(IEEE_OFFSET, bytes, start, end, previousCrc);
}

function checksum(tableOffset: number, bytes: Uint8Array, start: number, end: number, previousCrc: number): number {
  let crc = ~previousCrc;
  let i = start;
  if (end - start >= MIN_DATA_VIEW_BYTES) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    for (; i + SLICES <= end; i += SLICES) {
      const a = crc ^ view.getInt32(i, true);
      const b = view.getInt32(i + 4, true);
      const c = view.getInt32(i + 8, true);
      const d = view.getInt32(i + 12, true);
      crc =
        lookUpWord(a, tableOffset + 3072) ^
        lookUpWord(b, tableOffset + 2048) ^
        lookUpWord(c, tableOffset + 1024) ^
        lookUpWord(d, tableOffset);
    }
  }
  for (; i + 4 <= end; i += 4) {
    const word =
      (bytes[i] as number) |
      ((bytes[i + 1] as number) << 8) |
      ((bytes[i + 2] as number) << 16) |
      ((bytes[i + 3] as number) << 24);
    crc = lookUpWord(crc ^ word, tableOffset);
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ (tables[tableOffset + ((crc ^ (bytes[i] as number)) & 0xff)] as number);
  return ~crc >>> 0;
}

/** Looks up four bytes in the four tables that start at `tableOffset`. */
function lookUpWord(word: number, tableOffset: number): number {
  return (
    (tables[tableOffset + 768 + (word & 0xff)] as number) ^
    (tables[tableOffset + 512 + ((word >>> 8) & 0xff)] as number) ^
    (tables[tableOffset + 256 + ((word >>> 16) & 0xff)] as number) ^
    (tables[tableOffset + (word >>> 24)] as number)
  );
}
