/** The parts of node:fs that the storage layer uses, so that tests can count calls or make them fail. */
import { fdatasync, write, writeSync } from 'node:fs';
import * as fs from 'node:fs/promises';
import { join } from 'node:path';
import { writeAt } from './file-io.ts';
import { windowsFileSystem } from './windows-file-system.ts';

export interface OpenFile {
  /**
   * Optional fast path: writes a small buffer synchronously, and returns the number of bytes written. For a large
   * buffer, it writes nothing and returns 0. The caller passes any remaining bytes to `write`.
   */
  writeNow?(bytes: Uint8Array): number;
  write(bytes: Uint8Array, offset: number, length: number): Promise<{ bytesWritten: number }>;
  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }>;
  datasync(): Promise<void>;
  sync(): Promise<void>;
  stat(): Promise<{ size: number }>;
  truncate(length: number): Promise<void>;
  close(): Promise<void>;
}

export interface FileSystem {
  /** Whether this system can open files in mode `locked`. Linux cannot. */
  readonly locksFiles: boolean;
  /**
   * Opens a file in one of these modes:
   * - `append`: creates the file if it is missing.
   * - `existing`: fails with ENOENT if the file is missing.
   * - `directory`: opens a directory, only for syncing.
   * - `replace`: creates or empties the file.
   * - `locked`: creates the file if it is missing, and locks it. Fails with EAGAIN or EBUSY if another process holds
   * the lock.
   */
  open(path: string, mode: 'append' | 'existing' | 'directory' | 'replace' | 'locked'): Promise<OpenFile>;
  /**
   * Replaces bytes of a file in place, without a sync. A file system needs this if bytes whose sync has failed stay
   * readable.
   */
  overwrite?(path: string, bytes: Uint8Array, position: number): Promise<void>;
  mkdir(path: string): Promise<string | undefined>;
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  readdir(path: string): Promise<string[]>;
  readFile(path: string): Promise<Uint8Array>;
  stat(path: string): Promise<{ dev: number; ino: number }>;
}

/** A member's files are accessible only to their owner, because they may contain data or hashed passwords. */
export const FILE_MODE = 0o600;
const GROUP_OTHER_BITS = 0o077;

const { O_APPEND, O_CREAT, O_NONBLOCK, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = fs.constants;
/** macOS and the BSDs lock a file when it is opened with this flag. Node has no constant for it. */
const O_EXLOCK = 0x20;

const OPEN_FLAGS = {
  append: O_RDWR | O_CREAT | O_APPEND,
  existing: O_RDWR | O_APPEND,
  directory: O_RDONLY,
  replace: O_WRONLY | O_CREAT | O_TRUNC,
  locked: O_RDWR | O_CREAT | O_NONBLOCK | O_EXLOCK,
} as const;

/** Up to this size, a blocking write to the page cache is faster than handing the write to the thread pool. */
const MAX_BLOCKING_WRITE_BYTES = 64 * 1024;

/**
 * An open file on the real disk. `write` and `datasync` are on the log's hot path, so they use the callback API. A call
 * through node:fs/promises costs roughly twice as much.
 */
class RealFile implements OpenFile {
  readonly #handle: fs.FileHandle;

  constructor(handle: fs.FileHandle) {
    this.#handle = handle;
  }

  writeNow(bytes: Uint8Array): number {
    return bytes.length > MAX_BLOCKING_WRITE_BYTES ? 0 : writeSync(this.#handle.fd, bytes);
  }

  write(bytes: Uint8Array, offset: number, length: number): Promise<{ bytesWritten: number }> {
    return new Promise((resolve, reject) => {
      write(this.#handle.fd, bytes, offset, length, null, (error, bytesWritten) => {
        if (error === null) resolve({ bytesWritten });
        else reject(error);
      });
    });
  }

  /**
   * Syncs on the thread pool. Syncing on the event loop would need half as many thread wake-ups per client write, but a
   * stalled disk would then block heartbeats and reads. `O_DSYNC`, a single-thread pool and pre-zeroed log segments are
   * no faster in benchmarks.
   */
  datasync(): Promise<void> {
    return new Promise((resolve, reject) => {
      fdatasync(this.#handle.fd, (error) => {
        if (error === null) resolve();
        else reject(error);
      });
    });
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }> {
    return this.#handle.read(bytes, offset, length, position);
  }

  sync(): Promise<void> {
    return this.#handle.sync();
  }

  stat(): Promise<{ size: number }> {
    return this.#handle.stat();
  }

  truncate(length: number): Promise<void> {
    return this.#handle.truncate(length);
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

const unixFileSystem: FileSystem = {
  locksFiles: process.platform !== 'linux',
  open: async (path, mode) => new RealFile(await fs.open(path, OPEN_FLAGS[mode], FILE_MODE)),
  mkdir: (path) => fs.mkdir(path, { recursive: true, mode: 0o700 }),
  rename: (from, to) => fs.rename(from, to),
  unlink: (path) => fs.unlink(path),
  readdir: (path) => fs.readdir(path),
  readFile: (path) => fs.readFile(path),
  stat: (path) => fs.stat(path),
};

/** Opens the file anew, because Linux ignores the position of a write if the descriptor has O_APPEND. */
async function overwrite(path: string, bytes: Uint8Array, position: number): Promise<void> {
  const file = await fs.open(path, O_RDWR);
  try {
    writeAt(file.fd, bytes, position);
  } finally {
    await file.close();
  }
}

export const realFileSystem: FileSystem = {
  ...(process.platform === 'win32' ? windowsFileSystem(fs) : unixFileSystem),
  overwrite,
};

/** Makes existing files unreadable by other users of the machine. Files that belong to another user keep their mode. */
export async function restrictPermissions(directory: string): Promise<void> {
  // Windows has no such modes.
  if (process.platform === 'win32') return;
  for (const entry of await fs.readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (!entry.isFile() || ((await fs.stat(path)).mode & GROUP_OTHER_BITS) === 0) continue;
    await fs.chmod(path, FILE_MODE).catch(() => undefined);
  }
}
