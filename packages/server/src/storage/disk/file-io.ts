import { readSync, writeSync } from 'node:fs';
import { retryReadSync } from '../../base/system-errors.ts';

/** Fills `target` from the file. Bytes beyond the end of the file read as zeros, as they do in SQLite. */
export function readAt(fd: number, target: Buffer, position: number): Buffer {
  for (let bytesRead = 0; bytesRead < target.length; ) {
    const count = retryReadSync(() => readSync(fd, target, bytesRead, target.length - bytesRead, position + bytesRead));
    if (count === 0) return target.fill(0, bytesRead);
    bytesRead += count;
  }
  return target;
}

export function writeAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let bytesWritten = 0; bytesWritten < bytes.length; )
    bytesWritten += writeSync(fd, bytes, bytesWritten, bytes.length - bytesWritten, position + bytesWritten);
}
