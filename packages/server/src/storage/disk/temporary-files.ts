/** Writes files under a temporary name, and leaves nothing behind after a failure. */
import { randomBytes } from 'node:crypto';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { FILE_MODE } from './file-system.ts';
import { syncDirectory, syncDirectorySync } from './sync-directory.ts';

const REPLACEMENT_SUFFIX = '.new';
/** Matches what `withTemporaryFile` adds to a name. SQLite may put a journal beside that file. */
const UNIQUE_SUFFIX = /\.[0-9a-f]{8}\.part(-journal)?$/;
/** A temporary file that has not changed for this long was left by a process that died. */
const ABANDONED_AFTER_MS = 3_600_000;

/** Replaces a small file atomically and durably. Only one caller at a time may write to `path`. */
export async function replaceFile(path: string, bytes: Uint8Array): Promise<void> {
  const tempPath = path + REPLACEMENT_SUFFIX;
  try {
    await writeFile(tempPath, bytes, { mode: FILE_MODE, flush: true });
    await rename(tempPath, path);
  } catch (error) {
    await rm(tempPath, { force: true }).catch(() => undefined);
    throw error;
  }
  await syncDirectory(dirname(path));
}

/** The blocking variant of `replaceFile`. */
export function replaceFileSync(path: string, content: Uint8Array | string): void {
  const tempPath = path + REPLACEMENT_SUFFIX;
  try {
    writeFileSync(tempPath, content, { mode: FILE_MODE, flush: true });
    renameSync(tempPath, path);
  } catch (error) {
    rmSync(tempPath, { force: true });
    throw error;
  }
  syncDirectorySync(dirname(path));
}

/**
 * Calls `write` with a unique path beside `target`, and deletes that file unless `write` has renamed it. First deletes
 * what crashed attempts to write `target` have left.
 */
export async function withTemporaryFile(target: string, write: (tempPath: string) => Promise<void>): Promise<void> {
  // A directory may be writable without being listable.
  await removeAbandonedFiles(target).catch(() => undefined);
  const tempPath = `${target}.${randomBytes(4).toString('hex')}.part`;
  try {
    await write(tempPath);
  } finally {
    for (const suffix of ['', '-journal']) await rm(`${tempPath}${suffix}`, { force: true });
  }
}

async function removeAbandonedFiles(target: string): Promise<void> {
  for (const name of await readdir(dirname(target))) {
    if (!UNIQUE_SUFFIX.test(name) || name.replace(UNIQUE_SUFFIX, '') !== basename(target)) continue;
    const path = join(dirname(target), name);
    if (Date.now() - (await stat(path)).mtimeMs > ABANDONED_AFTER_MS) await rm(path, { force: true });
  }
}
