import { renameSync } from 'node:fs';

/** The rename is retried for up to one second in total. */
const ATTEMPTS = 50;
const RETRY_MS = 20;

/**
 * Renames a file, replacing the target. Retries, because on Windows a rename fails while another process has the target
 * open, even just for reading.
 */
export function replaceFile(from: string, to: string, rename: (from: string, to: string) => void = renameSync): void {
  for (let attempt = 1; ; attempt++) {
    try {
      return rename(from, to);
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      if (attempt === ATTEMPTS || !['EPERM', 'EACCES', 'EBUSY'].includes(code)) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
}
