/** A reversible notation for keys, which are bytes: `\xff` stands for a byte that a text field cannot hold. */
import { isUtf8 } from 'node:buffer';

/** Matches in Latin-1: a possible multibyte character, another unprintable byte, or a backslash that would start an escape. */
const SPECIAL_BYTES =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\(?=x[\da-f]{2})/g;

export function formatKey(key: Uint8Array): string {
  return Buffer.from(key)
    .toString('latin1')
    .replace(SPECIAL_BYTES, (match) => {
      const bytes = Buffer.from(match, 'latin1');
      return bytes.length > 1 && isUtf8(bytes) ? bytes.toString() : bytes.toString('hex').replace(/../g, '\\x$&');
    });
}

/** The inverse of `formatKey`, for its text in UTF-8. */
export function parseKey(text: Buffer): Buffer {
  const unescaped = text
    .toString('latin1')
    .replace(/\\x([\da-f]{2})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  return Buffer.from(unescaped, 'latin1');
}
