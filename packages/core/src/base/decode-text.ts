import { PolderError } from './error.ts';

/** Number of bytes that are checked to recognize UTF-16 without a byte-order mark. */
const SAMPLE_BYTES = 4_096;
/** Magic numbers (in hex) of unsupported file formats, each with its error message. */
const UNSUPPORTED_FORMATS: readonly (readonly [string, string])[] = [
  ['fffe0000', 'is UTF-32, which is not supported: save it as UTF-8'],
  ['0000feff', 'is UTF-32, which is not supported: save it as UTF-8'],
  ['504b0304', 'is a ZIP archive or a workbook: unpack it, or save it as plain text'],
  ['89504e47', 'is a PNG image, not text'],
  ['25504446', 'is a PDF document, not text'],
  ['ffd8ff', 'is a JPEG image, not text'],
  ['28b52ffd', 'is compressed: unpack it first, with zstd -d'],
  ['fd377a58', 'is compressed: unpack it first, with xz -d'],
  ['425a68', 'is compressed: unpack it first, with bzip2 -d'],
  ['1f8b', 'is compressed: unpack it first, with gzip -d'],
  ['4a455053', 'is a binary Jepsen test file: use the history.edn or history.txt beside it'],
];

/**
 * Decodes a file, strips its byte-order mark and normalizes line endings to \n. Accepts UTF-8, UTF-16 or a string.
 * Throws `UnreadableText` for any other encoding, because a wrong guess could corrupt characters.
 */
export function decodeText(source: Uint8Array | string): string {
  const text = typeof source === 'string' ? source : decodeBytes(source);
  const withoutBom = text.startsWith('\ufeff') ? text.slice(1) : text;
  if (!withoutBom.includes('\r')) return withoutBom;
  // Classic Mac OS files end lines with \r and contain no \n. In any other file, a lone \r is not a line ending.
  return withoutBom.includes('\n') ? withoutBom.replaceAll('\r\n', '\n') : withoutBom.replaceAll('\r', '\n');
}

const ANSI_COLOUR_CODE = /\p{Cc}\[[\d;]*m/gu;

/** Removes colour codes, which text copied from a terminal can contain. */
export function withoutColours(text: string): string {
  return text.replace(ANSI_COLOUR_CODE, '');
}

function decodeBytes(bytes: Uint8Array): string {
  const leadingHex = hex(bytes.subarray(0, 4));
  const unsupported = UNSUPPORTED_FORMATS.find(([magic]) => leadingHex.startsWith(magic));
  if (unsupported !== undefined) throw unreadableError(unsupported[1]);
  const encoding = detectEncoding(bytes, leadingHex);
  try {
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    if (encoding !== 'utf-8') throw unreadableError('is damaged UTF-16: save it as UTF-8');
    throw unreadableError(describeUtf8Error(bytes));
  }
}

function detectEncoding(bytes: Uint8Array, leadingHex: string): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (leadingHex.startsWith('fffe')) return 'utf-16le';
  if (leadingHex.startsWith('feff')) return 'utf-16be';
  // In UTF-16, one of the two bytes of each ASCII character is 0. UTF-8 text normally has no zero bytes.
  const zeros = [0, 0];
  const sample = bytes.subarray(0, SAMPLE_BYTES);
  for (const [index, byte] of sample.entries()) if (byte === 0) zeros[index % 2] = (zeros[index % 2] ?? 0) + 1;
  const [evenZeros = 0, oddZeros = 0] = zeros;
  if (bytes.length % 2 !== 0 || Math.max(evenZeros, oddZeros) < sample.length / 4) return 'utf-8';
  if (evenZeros > 0 && oddZeros > 0) return 'utf-8';
  return oddZeros > 0 ? 'utf-16le' : 'utf-16be';
}

function describeUtf8Error(bytes: Uint8Array): string {
  return (
    `is not UTF-8 from line ${firstBadLine(bytes)} on, but perhaps Latin-1 or Windows-1252. ` +
    'Save it as UTF-8, or convert it: iconv -f WINDOWS-1252 -t UTF-8 OLD > NEW'
  );
}

function firstBadLine(bytes: Uint8Array): number {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  for (let line = 1, start = 0; ; line++) {
    const newlineIndex = bytes.indexOf(0x0a, start);
    const end = newlineIndex < 0 ? bytes.length : newlineIndex;
    try {
      decoder.decode(bytes.subarray(start, end));
    } catch {
      return line;
    }
    if (newlineIndex < 0) return line;
    start = end + 1;
  }
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

function unreadableError(problem: string): PolderError {
  return new PolderError('UnreadableText', `the file ${problem}`);
}
