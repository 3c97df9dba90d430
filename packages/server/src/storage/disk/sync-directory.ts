/** Makes a directory's entries durable. */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { type FileSystem, realFileSystem } from './file-system.ts';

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
  // Windows cannot open directories and does not need this.
  if (process.platform === 'win32') return;
  const directory = openSync(path, 'r');
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}
