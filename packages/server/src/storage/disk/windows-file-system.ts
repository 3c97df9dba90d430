/**
 * The file system on Windows, where some calls need different arguments (libuv: src/win/fs.c). The functions of
 * node:fs/promises are injected, so that tests on other systems can emulate Windows.
 */
import { constants } from 'node:fs';
import type * as promises from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FileSystem, OpenFile } from './file-system.ts';

export type FsFunctions = Pick<
  typeof promises,
  'open' | 'mkdir' | 'rename' | 'unlink' | 'readdir' | 'readFile' | 'stat'
>;

const { O_CREAT, O_RDONLY, O_RDWR, O_TRUNC } = constants;
/** libuv's flag for opening a file exclusively. Node has no constant for it. */
export const UV_FS_O_EXLOCK = 0x1000_0000;
const OPEN_FLAGS = {
  // Windows cannot truncate a file that was opened for appending.
  append: O_RDWR | O_CREAT,
  existing: O_RDWR,
  directory: O_RDWR,
  replace: O_RDWR | O_CREAT | O_TRUNC,
  locked: O_RDWR | O_CREAT | UV_FS_O_EXLOCK,
} as const;

/** How long to wait for a virus scanner or backup program to close a file that must be replaced or removed. */
const BUSY_TIMEOUT_MS = 10_000;
const RETRY_MS = 20;

export function windowsFileSystem(calls: FsFunctions): FileSystem {
  return {
    locksFiles: true,
    open: async (path, mode) => {
      if (mode === 'directory') return new WindowsDirectory(await openDirectory(calls, path));
      const handle = await calls.open(path, OPEN_FLAGS[mode]);
      return new WindowsFile(handle, (await handle.stat()).size);
    },
    mkdir: (path) => calls.mkdir(path, { recursive: true }),
    rename: (from, to) => retryWhileBusy(() => calls.rename(from, to)),
    unlink: (path) => retryWhileBusy(() => calls.unlink(path)),
    readdir: (path) => calls.readdir(path),
    readFile: (path) => calls.readFile(path),
    stat: (path) => calls.stat(path),
  };
}

/** A file that always writes at its end, emulating O_APPEND. */
class WindowsFile implements OpenFile {
  protected readonly handle: FileHandle;
  #sizeBytes: number;

  constructor(handle: FileHandle, sizeBytes: number) {
    this.handle = handle;
    this.#sizeBytes = sizeBytes;
  }

  async write(bytes: Uint8Array, offset: number, length: number): Promise<{ bytesWritten: number }> {
    const { bytesWritten } = await this.handle.write(bytes, offset, length, this.#sizeBytes);
    this.#sizeBytes += bytesWritten;
    return { bytesWritten };
  }

  read(bytes: Uint8Array, offset: number, length: number, position: number): Promise<{ bytesRead: number }> {
    return this.handle.read(bytes, offset, length, position);
  }

  datasync(): Promise<void> {
    return this.handle.datasync();
  }

  sync(): Promise<void> {
    return this.handle.sync();
  }

  stat(): Promise<{ size: number }> {
    return this.handle.stat();
  }

  async truncate(length: number): Promise<void> {
    await this.handle.truncate(length);
    this.#sizeBytes = length;
  }

  close(): Promise<void> {
    return this.handle.close();
  }
}

/**
 * A directory handle. Windows can sync a directory only if it was opened for writing (etcd opens it the same way). If
 * write access is denied, `sync` does nothing.
 */
class WindowsDirectory extends WindowsFile {
  constructor(handle: FileHandle) {
    super(handle, 0);
  }

  override async sync(): Promise<void> {
    await this.handle.sync().catch((error: NodeJS.ErrnoException) => {
      if (!isDenied(error)) throw error;
    });
  }
}

async function openDirectory({ open }: FsFunctions, path: string): Promise<FileHandle> {
  try {
    return await open(path, OPEN_FLAGS.directory);
  } catch (error) {
    if (!isDenied(error as NodeJS.ErrnoException)) throw error;
    return open(path, O_RDONLY);
  }
}

export function isDenied({ code = '' }: NodeJS.ErrnoException): boolean {
  return ['EPERM', 'EACCES', 'EISDIR', 'EINVAL', 'ENOTSUP'].includes(code);
}

/** Retries a call while another program has the file open. */
async function retryWhileBusy(call: () => Promise<void>): Promise<void> {
  const deadlineMs = performance.now() + BUSY_TIMEOUT_MS;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException;
      if (!['EPERM', 'EACCES', 'EBUSY'].includes(code) || performance.now() > deadlineMs) throw error;
    }
    await sleep(RETRY_MS);
  }
}
