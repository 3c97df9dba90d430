/** A small file beside the log. It holds a CRC-32C in decimal, a line break, and a value as JSON. */
import { readFileSync } from 'node:fs';
import { crc32c, utf8 } from '@polder/core/internal';
import { fatalSystemError } from '../../base/system-errors.ts';
import { replaceFile, replaceFileSync } from './temporary-files.ts';

/** Returns null if the file is missing or damaged. Throws if it cannot be read, which says nothing about its content. */
export function readChecksummedJson<Value>(path: string): Value | null {
  try {
    const [checksum, json = ''] = readFileSync(path, 'utf8').split('\n');
    return json !== '' && checksum === String(crc32c(utf8(json))) ? (JSON.parse(json) as Value) : null;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw fatalSystemError(`Cannot read ${path}`, error);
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
