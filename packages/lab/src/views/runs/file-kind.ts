/** Rejects unsupported files by their size and first bytes, without reading them in full. */

/** The number of leading bytes that `rejectUnsupportedFile` examines. */
export const HEAD_BYTES = 4_096;
/** Files are read into one string, and V8 limits strings to 2^29 - 24 characters. */
const MAX_BYTES = 500_000_000;

export const SUPPORTED_FILES_ADVICE = 'Open a saved run, a trace, a history or a log with vector clocks.';
const UNPACK_ADVICE = 'If it contains a run, unpack it first.';

/** Magic numbers, matched against the first bytes read as Latin-1. */
const SIGNATURES: readonly (readonly [pattern: RegExp, kind: string, advice?: string])[] = [
  [/^(\x89PNG|\xff\xd8\xff|GIF8[79]a|RIFF.{4}WEBP|.{4}ftyp(hei[cx]|mif1|avif))/s, 'a picture'],
  [/^%PDF-/, 'a PDF document'],
  [/^PK\p{Cc}{2}/u, 'a ZIP archive or an office document', UNPACK_ADVICE],
  [/^(\p{Cc}\x8b|BZh\d1AY|\xfd7zXZ|\(\xb5\/\xfd|7z\xbc\xaf|.{257}ustar(\0| {2}\0))/su, 'an archive', UNPACK_ADVICE],
  [/^JEPSEN/, 'a binary Jepsen test file', 'Open the history.edn beside it.'],
];

/** Throws an error with a message for the user if the file is binary or too large. `head` is its first bytes. */
export function rejectUnsupportedFile(name: string, size: number, head: Uint8Array): void {
  const headText = String.fromCharCode(...head.subarray(0, HEAD_BYTES));
  const [, kind, advice = SUPPORTED_FILES_ADVICE] = SIGNATURES.find(([pattern]) => pattern.test(headText)) ?? [];
  if (kind !== undefined || isBinary(headText)) {
    throw new Error(`${name} is ${kind ?? 'a binary file'}, not a run. ${advice}`);
  }
  if (size > MAX_BYTES) {
    const sizes = `${Math.ceil(size / 1e6)} MB, and the page opens at most ${MAX_BYTES / 1e6} MB`;
    throw new Error(`${name} is too large: it has ${sizes}. Open a part of it.`);
  }
}

/**
 * Detects binary data by its share of control characters. Text has few, apart from whitespace and ANSI escapes. UTF-16
 * is the exception: most of its characters contain a NUL byte.
 */
function isBinary(headText: string): boolean {
  // A UTF-16 or UTF-32 byte-order mark means text.
  if (/^(\xff\xfe|\xfe\xff|\0\0\xfe\xff)/.test(headText)) return false;
  const codes = Array.from(headText, (character) => character.charCodeAt(0));
  const nulCounts = [0, 1].map((parity) => codes.filter((code, i) => code === 0 && i % 2 === parity).length);
  const isUtf16 = Math.min(...nulCounts) === 0 && Math.max(...nulCounts) >= codes.length / 4;
  const controlCodes = codes.filter((code) => code < 32 && !(code >= 9 && code <= 13) && code !== 27);
  return !isUtf16 && controlCodes.length > codes.length / 20;
}
