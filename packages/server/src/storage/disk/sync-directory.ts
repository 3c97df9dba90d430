/** Makes a directory's entries durable. */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { type FileSystem, realFileSystem } from './file-system.ts';
import { isDenied } from './windows-file-system.ts';

export async function syncDirectory(path: string, fileSystem: FileSystem = realFileSystem): Promise<void> {
  const directory = await fileSystem.open(path, 'directory');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Makes a file's content durable. Windows syncs only files that are open for writing. */
export async function syncFile(path: string): Promise<void> {
  const file = await open(path, 'r+');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The blocking variant of `syncDirectory`, for small files that must be durable before the current tick ends. */
export function syncDirectorySync(path: string): void {
  // Windows syncs only a directory that is open for writing, and may deny that. See `WindowsDirectory`.
  const isWindows = process.platform === 'win32';
  let directory: number | undefined;
  try {
    directory = openSync(path, isWindows ? 'r+' : 'r');
    fsyncSync(directory);
  } catch (error) {
    if (!isWindows || !isDenied(error as NodeJS.ErrnoException)) throw error;
  } finally {
    if (directory !== undefined) closeSync(directory);
  }
}
