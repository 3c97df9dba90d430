import { readSync, writeSync } from 'node:fs';

/** Fills `target` from the file. Bytes beyond the end of the file read as zeros, as they do in SQLite. */
export function readAt(file: number, target: Buffer, position: number): Buffer {
  for (let done = 0; done < target.length; ) {
    const count = readSync(file, target, done, target.length - done, position + done);
    if (count === 0) return target.fill(0, done);
    done += count;
  }
  return target;
}

export function writeAt(file: number, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length; ) done += writeSync(file, bytes, done, bytes.length - done, position + done);
}
