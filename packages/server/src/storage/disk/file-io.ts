import { readSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { retryRead, retryReadSync } from '../../base/system-errors.ts';

const REWRITE_SLICE_BYTES = 1024 * 1024;

/** Fills `target` from the file. Bytes beyond the end of the file read as zeros, as they do in SQLite. */
export function readAt(fd: number, target: Buffer, position: number): Buffer {
  for (let bytesRead = 0; bytesRead < target.length;) {
    const count = retryReadSync(() => readSync(fd, target, bytesRead, target.length - bytesRead, position + bytesRead));
    if (count === 0) return target.fill(0, bytesRead);
    bytesRead += count;
  }
  return target;
}

export function writeAt(fd: number, bytes: Uint8Array, position: number): void {
  for (let bytesWritten = 0; bytesWritten < bytes.length;)
    bytesWritten += writeSync(fd, bytes, bytesWritten, bytes.length - bytesWritten, position + bytesWritten);
}

/**
 * Overwrites a file with its own bytes, so that the next sync covers all of them. After a failed sync, Linux keeps the
 * lost bytes readable, but marks their pages clean. Nobody else may write to the file meanwhile.
 */
export async function rewriteInPlace(path: string): Promise<void> {
  const file = await open(path, 'r+');
  try {
    const slice = Buffer.allocUnsafe(REWRITE_SLICE_BYTES);
    for (let position = 0; ;) {
      const { bytesRead } = await retryRead(() => file.read(slice, 0, slice.length, position));
      if (bytesRead === 0) return;
      writeAt(file.fd, slice.subarray(0, bytesRead), position);
      position += bytesRead;
    }
  } finally {
    await file.close();
  }
}
