/** Temporary directories that need no cleanup code in the test that uses them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const createdDirectories = new Set<string>();

/**
 * Creates an empty directory. Under Vitest it is removed after the current test file; outside Vitest, when the process
 * exits.
 */
export function temporaryDirectory(): string {
  if (createdDirectories.size === 0) process.once('exit', removeTemporaryDirectories);
  const directory = mkdtempSync(join(tmpdir(), 'polder-'));
  createdDirectories.add(directory);
  return directory;
}

export function removeTemporaryDirectories(): void {
  process.off('exit', removeTemporaryDirectories);
  for (const directory of createdDirectories) {
    try {
      // A process that was just killed may still create a file, which makes the first attempt fail with ENOTEMPTY.
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    } catch (error) {
      // Windows cannot delete the files of a member that is still closing.
      if (process.platform !== 'win32') throw error;
    }
  }
  createdDirectories.clear();
}
