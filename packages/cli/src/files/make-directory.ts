import { existsSync, mkdirSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { syncDirectorySync } from '@polder/server/internal';

/**
 * Creates a directory and its parents durably (with fsync). On some file systems, such as /proc, mkdir fails with
 * ENOENT. Node's `recursive` option then loops forever, whereas this function throws the error.
 */
export function makeDirectory(path: string, mode = 0o777): void {
  const directory = resolve(path);
  if (existsSync(directory)) return;
  const parent = dirname(directory);
  makeDirectory(parent, mode);
  try {
    mkdirSync(directory, { mode });
  } catch (error) {
    // Another process may have created the directory first.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  try {
    syncDirectorySync(parent);
  } catch (error) {
    // A user who may write to the parent but not read it cannot sync it.
    if ((error as NodeJS.ErrnoException).syscall !== 'open') throw error;
  }
}
