/** Decodes strings in HPACK's Huffman code (RFC 7541 §5.2, Appendix B). */
import { ErrorCode, Http2Error } from './frames.ts';

const MAX_BITS = 30;
/**
 * For each byte value, the length of its code in bits, written as a base-36 digit. HPACK uses canonical Huffman coding,
 * so the codes can be derived from their lengths.
 */
const CODE_LENGTHS =
  'dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca' +
  'd67777777777777777777777878djde6f56565666577666567655677777fbeds' +
  'kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn' +
  'qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq';

/** Number of codes of each length. */
const CODE_COUNTS = new Uint32Array(MAX_BITS + 1);
/** The lowest code of each length. */
const FIRST_CODES = new Uint32Array(MAX_BITS + 1);
/** Where the symbols of each length begin in `SYMBOLS`. */
const SYMBOL_OFFSETS = new Uint32Array(MAX_BITS + 1);
const SYMBOLS: number[] = [];

for (let bits = 1; bits <= MAX_BITS; bits++) {
  FIRST_CODES[bits] = ((FIRST_CODES[bits - 1] as number) + (CODE_COUNTS[bits - 1] as number)) * 2;
  SYMBOL_OFFSETS[bits] = SYMBOLS.length;
  for (let symbol = 0; symbol < CODE_LENGTHS.length; symbol++) {
    if (Number.parseInt(CODE_LENGTHS.charAt(symbol), 36) === bits) SYMBOLS.push(symbol);
  }
  CODE_COUNTS[bits] = SYMBOLS.length - (SYMBOL_OFFSETS[bits] as number);
}

/**
 * A lookup table indexed by the next 8 input bits. Each entry is `(codeLength << 8) | symbol`, or 0 if the code is
 * longer than 8 bits.
 */
const SHORT_CODES = new Uint16Array(256);
for (let bits = 1; bits <= 8; bits++) {
  for (let i = 0; i < (CODE_COUNTS[bits] as number); i++) {
    const first = ((FIRST_CODES[bits] as number) + i) << (8 - bits);
    const symbol = SYMBOLS[(SYMBOL_OFFSETS[bits] as number) + i] as number;
    SHORT_CODES.fill((bits << 8) | symbol, first, first + (1 << (8 - bits)));
  }
}
const MIN_BITS = 5;

/** Throws an `Http2Error` if the bytes are not valid Huffman code. */
export function decodeHuffman(bytes: Uint8Array): string {
  const totalBits = bytes.length * 8;
  const text = Buffer.allocUnsafe(Math.floor(totalBits / MIN_BITS));
  let length = 0;
  for (let bitOffset = 0; bitOffset < totalBits;) {
    // The last byte is padded with ones, a prefix of the EOS code.
    const nextIndex = (bitOffset >> 3) + 1;
    const twoBytes =
      ((bytes[nextIndex - 1] as number) << 8) | (nextIndex < bytes.length ? (bytes[nextIndex] as number) : 0xff);
    const shortEntry = SHORT_CODES[(twoBytes >> (8 - (bitOffset & 7))) & 0xff] as number;
    const tableEntry = shortEntry === 0 ? decodeLongCode(bytes, bitOffset) : shortEntry;
    if (tableEntry === 0) break;
    bitOffset += tableEntry >> 8;
    if (bitOffset > totalBits) throw invalidCodeError();
    text[length++] = tableEntry & 0xff;
  }
  return text.toString('latin1', 0, length);
}

/** Decodes a code of more than 8 bits. Returns it in the format of `SHORT_CODES`, or 0 at the end of the input. */
function decodeLongCode(bytes: Uint8Array, start: number): number {
  let code = 0;
  for (let bits = 1; bits <= MAX_BITS; bits++) {
    const bitOffset = start + bits - 1;
    const byte = bytes[bitOffset >> 3];
    if (byte === undefined) {
      if (bits > 8 || code !== 2 ** (bits - 1) - 1) throw invalidCodeError();
      return 0;
    }
    code = code * 2 + ((byte >> (7 - (bitOffset & 7))) & 1);
    const offset = code - (FIRST_CODES[bits] as number);
    if (offset < (CODE_COUNTS[bits] as number)) {
      return (bits << 8) | (SYMBOLS[(SYMBOL_OFFSETS[bits] as number) + offset] as number);
    }
  }
  throw invalidCodeError();
}

function invalidCodeError(): Http2Error {
  return new Http2Error(ErrorCode.compression, 'a header has invalid Huffman code');
}
