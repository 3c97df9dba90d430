/** A small file whose loss does no harm. It holds a CRC-32C in decimal, a line break, and a value as JSON. */
import { readFileSync } from 'node:fs';
import { crc32c, utf8 } from '@polder/core/internal';
import { replaceFile, replaceFileSync } from './temporary-files.ts';

/** Returns null if the file is missing, unreadable or damaged. */
export function readChecksummedJson<Value>(path: string): Value | null {
  try {
    const [checksum, json = ''] = readFileSync(path, 'utf8').split('\n');
    return checksum === String(crc32c(utf8(json))) ? (JSON.parse(json) as Value) : null;
  } catch {
    return null;
  }
}

export function writeChecksummedJson(path: string, value: object): Promise<void> {
  return replaceFile(path, encode(value));
}

export function writeChecksummedJsonSync(path: string, value: object): void {
  replaceFileSync(path, encode(value));
}

function encode(value: object): Uint8Array {
  const json = JSON.stringify(value);
  return utf8(`${crc32c(utf8(json))}\n${json}\n`);
}
