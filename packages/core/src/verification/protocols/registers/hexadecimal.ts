/** Hex encoding of session tokens and causal contexts, so that they can be stored in JSON histories. */
import { text, utf8 } from '../../../base/bytes.ts';

const DIGITS = utf8('0123456789abcdef');

export function toHex(bytes: Uint8Array): string {
  const hex = new Uint8Array(2 * bytes.length);
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] as number;
    hex[2 * i] = DIGITS[byte >> 4] as number;
    hex[2 * i + 1] = DIGITS[byte & 15] as number;
  }
  return text(hex);
}

export function fromHex(hex: string): Uint8Array {
  const bytes = new Uint8Array(hex.length / 2);
  for (let i = 0; i < bytes.length; i++) {
    bytes[i] = 16 * digitAt(hex, 2 * i) + digitAt(hex, 2 * i + 1);
  }
  return bytes;
}

function digitAt(hex: string, index: number): number {
  const charCode = hex.charCodeAt(index);
  return charCode < 0x3a ? charCode - 0x30 : charCode - 0x57;
}
