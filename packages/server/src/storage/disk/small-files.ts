/** The small files beside the log: how they are read, what a failed write means, and their usual format. */
import { readFileSync } from 'node:fs';
import { crc32c, utf8 } from '@polder/core/internal';
import { classifyError, fatalSystemError } from '../../base/system-errors.ts';
import { replaceFile, replaceFileSync } from './temporary-files.ts';

/** The member whose directory holds the files. */
interface FileOwner {
  readonly options: { readonly logger: { warn(fields: object, message: string): void } };
  onStopped(error: Error): void;
}

/** `parse` returns null for damaged bytes. Throws if the file cannot be read, which says nothing about its content. */
export function readSmallFile<Value extends object>(
  path: string,
  parse: (bytes: Buffer) => Value | null,
): Value | 'missing' | 'damaged' {
  try {
    return parse(readFileSync(path)) ?? 'damaged';
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 'missing';
    throw fatalSystemError(`Cannot read ${path}`, error);
  }
}

/**
 * Warns of a failed write. A failed sync may concern the other files of the directory too, so it also stops the member.
 * Its error is returned, because a member that is already closing ignores `onStopped`.
 */
export function reportFailedWrite(owner: FileOwner, error: unknown, warning: string): Error | null {
  owner.options.logger.warn({ err: error }, warning);
  if (classifyError(error) !== 'failedSync') return null;
  const failure = fatalSystemError('Cannot sync a file of the data directory', error);
  owner.onStopped(failure);
  return failure;
}

/** Reads a file that holds a CRC-32C in decimal, a line break, and a value as JSON. */
export function readChecksummedJson<Value extends object>(path: string): Value | 'missing' | 'damaged' {
  return readSmallFile(path, (bytes) => {
    const [checksum, json = ''] = bytes.toString().split('\n');
    return json !== '' && checksum === String(crc32c(utf8(json))) ? (JSON.parse(json) as Value) : null;
  });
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
