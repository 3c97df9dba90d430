/** Wrappers of node:fs/promises that emulate Windows' restrictions on Linux (libuv: src/win/fs.c). */
import { constants } from 'node:fs';
import * as fs from 'node:fs/promises';
import { resolve } from 'node:path';
import { type FsFunctions, UV_FS_O_EXLOCK } from '../src/storage/disk/windows-file-system.ts';

interface OpenFile {
  readonly path: string;
  readonly isLocked: boolean;
}

const { O_APPEND, O_RDWR, O_WRONLY } = constants;

function createFsError(code: string, syscall: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${syscall} '${path}'`), { code });
}

export class WindowsFsEmulator {
  /** Files that are open in any of the simulated processes that share this object. */
  readonly openFiles = new Set<OpenFile>();
  /** Directories that this user may not write to. */
  readonly readOnlyDirectories = new Set<string>();
  readonly rejectedCalls: string[] = [];

  readonly calls: FsFunctions = {
    ...fs,
    open: (async (path: string, flags: number, mode?: number) => {
      const isLocked = (flags & UV_FS_O_EXLOCK) !== 0;
      const existingHandles = this.#findHandles(path);
      if (existingHandles.some((each) => each.isLocked || isLocked)) throw this.#recordRejection('EBUSY', 'open', path);
      const isWritable = (flags & (O_RDWR | O_WRONLY)) !== 0;
      if (isWritable && this.readOnlyDirectories.has(resolve(path))) throw this.#recordRejection('EPERM', 'open', path);
      const isDirectory = await fs.stat(path).then(
        (stats) => stats.isDirectory(),
        () => false,
      );
      const handle = await fs.open(path, isDirectory ? constants.O_RDONLY : flags & ~UV_FS_O_EXLOCK, mode);
      return this.#wrapHandle(handle, { path: resolve(path), isLocked }, isWritable, (flags & O_APPEND) !== 0);
    }) as typeof fs.open,
    rename: (async (from: string, to: string) => {
      if (this.#findHandles(to).length > 0) throw this.#recordRejection('EPERM', 'rename', to);
      await fs.rename(from, to);
      for (const each of this.#findHandles(from)) {
        this.openFiles.delete(each);
        this.openFiles.add(Object.assign(each, { path: resolve(to) }));
      }
    }) as typeof fs.rename,
    // On Windows, a deleted file keeps its name until it is closed, and cannot be opened again.
    unlink: (async (path: string) => {
      if (this.#findHandles(path).length > 0) throw this.#recordRejection('EBUSY', 'unlink', path);
      await fs.unlink(path);
    }) as typeof fs.unlink,
  };

  #wrapHandle(handle: fs.FileHandle, entry: OpenFile, isWritable: boolean, isAppendMode: boolean): fs.FileHandle {
    this.openFiles.add(entry);
    const close = handle.close.bind(handle);
    const requireWriteAccess =
      <Args extends unknown[], Result>(name: string, call: (...args: Args) => Promise<Result>) =>
      async (...args: Args): Promise<Result> => {
        if (!isWritable || (isAppendMode && name === 'ftruncate'))
          throw this.#recordRejection('EPERM', name, entry.path);
        return call.apply(handle, args);
      };
    return Object.assign(handle, {
      sync: requireWriteAccess('fsync', handle.sync),
      datasync: requireWriteAccess('fdatasync', handle.datasync),
      truncate: requireWriteAccess('ftruncate', handle.truncate),
      close: async () => {
        this.openFiles.delete(entry);
        await close();
      },
    });
  }

  #findHandles(path: string): OpenFile[] {
    return [...this.openFiles].filter((each) => each.path === resolve(path));
  }

  #recordRejection(code: string, syscall: string, path: string): Error {
    this.rejectedCalls.push(`${code} ${syscall}`);
    return createFsError(code, syscall, path);
  }
}
