/** A file system wrapper with which `polder chaos` makes a member's disk full, slow, stalled or failing. */
import { basename, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FileSystem, OpenFile } from '@polder/server';
import { LmdbStorage, realFileSystem } from '@polder/server/internal';
import type { DiskConditions, DiskFailure } from './messages.ts';
import type { UnsyncedData } from './unsynced-data.ts';

/** The assumed fsync time of a healthy disk. A slow disk takes a multiple of it. */
const SYNC_MS = 1;
/** What a full 1 GiB disk reports. */
const NO_FREE_SPACE = { freeBytes: 0, totalBytes: 2 ** 30 };
const AMPLE_FREE_SPACE = { freeBytes: 2 ** 40, totalBytes: 2 ** 40 };

export class FaultyDisk {
  readonly #unsyncedData: UnsyncedData;
  #conditions: DiskConditions = { isFull: false, syncSlowdown: 1, stalledPrefix: null };
  #nextFailure: DiskFailure | null = null;
  /** Callbacks that wake the stalled operations when the conditions change. */
  readonly #stallWaiters: (() => void)[] = [];

  constructor(unsyncedData: UnsyncedData) {
    this.#unsyncedData = unsyncedData;
  }

  set conditions(conditions: DiskConditions) {
    this.#conditions = conditions;
    for (const wake of this.#stallWaiters.splice(0)) wake();
  }

  /** Resolves once the named file is no longer stalled. An empty name stands for the directory itself. */
  async #waitWhileStalled(name: string): Promise<void> {
    while (this.#conditions.stalledPrefix !== null && name.startsWith(this.#conditions.stalledPrefix)) {
      await new Promise<void>((wake) => this.#stallWaiters.push(wake));
    }
  }

  /** Makes the next operation of this kind fail. */
  failNext(failure: DiskFailure): void {
    this.#nextFailure = failure;
  }

  /** Reports the simulated free space to the member's disk space check. */
  async getDiskSpace(): Promise<typeof NO_FREE_SPACE> {
    return this.#conditions.isFull ? NO_FREE_SPACE : AMPLE_FREE_SPACE;
  }

  /**
   * Creates LMDB storage that can stall. LMDB writes on its own thread, so the writes still proceed during a stall.
   * Only the delivery of their results is delayed.
   */
  newStorage(options: ConstructorParameters<typeof LmdbStorage>[0]): LmdbStorage {
    return new LmdbStorage({
      ...options,
      deliver: (token, result) => void this.#waitWhileStalled('store-').then(() => options.deliver(token, result)),
    });
  }

  get fileSystem(): FileSystem {
    return {
      ...realFileSystem,
      open: async (path, mode) => {
        if (mode === 'directory') return this.#wrapDirectory(resolve(path), await realFileSystem.open(path, mode));
        const file = await realFileSystem.open(path, mode);
        return this.#wrapFile(basename(path), this.#unsyncedData.onOpened(resolve(path)), file);
      },
      rename: async (from, to) => {
        this.#throwIfFailing('rename');
        this.#unsyncedData.beforeRename(resolve(from));
        await realFileSystem.rename(from, to);
      },
      unlink: async (path) => {
        this.#throwIfFailing('remove');
        await realFileSystem.unlink(path);
      },
      readdir: async (path) => {
        this.#throwIfFailing('list');
        return realFileSystem.readdir(path);
      },
    };
  }

  #wrapDirectory(path: string, directory: OpenFile): OpenFile {
    return {
      ...bindMethods(directory),
      sync: async () => {
        this.#throwIfFailing('syncDirectory');
        const onSynced = this.#unsyncedData.beforeDirectorySync(path);
        await this.#syncSlowly('', () => directory.sync());
        onSynced();
      },
    };
  }

  #wrapFile(name: string, inode: number, file: OpenFile): OpenFile {
    const syncAndRecord = async (sync: () => Promise<void>): Promise<void> => {
      this.#throwIfFailing('sync');
      const { size } = await file.stat();
      await this.#syncSlowly(name, sync);
      this.#unsyncedData.onSynced(inode, size);
    };
    return {
      ...bindMethods(file),
      write: async (bytes, offset, length) => {
        this.#throwIfFailing('append');
        if (this.#conditions.isFull) throw createDiskError('ENOSPC');
        return file.write(bytes, offset, length);
      },
      read: async (...args) => {
        this.#throwIfFailing('read');
        return file.read(...args);
      },
      datasync: () => syncAndRecord(() => file.datasync()),
      sync: () => syncAndRecord(() => file.sync()),
      truncate: async (length) => {
        this.#throwIfFailing('truncate');
        await file.truncate(length);
        this.#unsyncedData.onTruncated(inode, length);
      },
    };
  }

  async #syncSlowly(name: string, sync: () => Promise<void>): Promise<void> {
    await this.#waitWhileStalled(name);
    const { syncSlowdown } = this.#conditions;
    if (syncSlowdown > 1) await sleep((syncSlowdown - 1) * SYNC_MS);
    await sync();
  }

  #throwIfFailing(operation: DiskFailure['operation']): void {
    if (this.#nextFailure?.operation !== operation) return;
    const { code } = this.#nextFailure;
    this.#nextFailure = null;
    throw createDiskError(code);
  }
}

function bindMethods(file: OpenFile): OpenFile {
  return {
    write: (...args) => file.write(...args),
    read: (...args) => file.read(...args),
    datasync: () => file.datasync(),
    sync: () => file.sync(),
    stat: () => file.stat(),
    truncate: (length) => file.truncate(length),
    close: () => file.close(),
  };
}

function createDiskError(code: string): Error {
  return Object.assign(new Error(`${code}: failure injected by "polder chaos"`), { code });
}
