/** Manages the LMDB files of a member. The log records which of them is the current store. */

import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { assert, type DiskResult, defined } from '@polder/core/internal';
import { type Engine, KV_TREES, LARGE_VALUES_TREE, type Storage } from '@polder/core/kv/internal';
import { type DiskFailure, toFatalFailure, toStoreFailure } from '../base/system-errors.ts';
import { syncDirectory } from './disk/sync-directory.ts';
import { LmdbEngine } from './lmdb-engine.ts';
import { PageCheck } from './page-check.ts';
import { removeDefragCopy } from './store-copy.ts';
import { DAMAGED_STORE, isStoreName } from './store-name.ts';

export interface LmdbStorageOptions {
  /** The data directory. The caller must have locked it, because two processes that share a store would corrupt it. */
  readonly directory: string;
  /** Identifies whose data this is. It is recorded in each store, and a store with a different owner is rejected. */
  readonly owner: string;
  /** Called with the token and result of each operation. */
  readonly deliver: (token: number, result: DiskResult) => void;
  /** Called with the duration of each durable commit. */
  readonly onCommitted?: (seconds: number) => void;
}

export interface StorageUsage {
  /** Size of the files. */
  readonly allocatedBytes: number;
  /** The part that contains data. The rest is free for reuse. */
  readonly usedBytes: number;
}

/** A `Storage` that can release its files. */
export interface MemberStorage extends Storage {
  /** Disk usage of the open stores. */
  usage(): StorageUsage;
  close(): Promise<void>;
}

export class LmdbStorage implements MemberStorage {
  readonly #options: LmdbStorageOptions;
  readonly #engines = new Map<string, LmdbEngine>();
  /** Serializes the opening, closing and removal of stores. */
  #queueTail: Promise<void> = Promise.resolve();

  constructor(options: LmdbStorageOptions) {
    this.#options = options;
  }

  open(token: number, name: string): void {
    this.#enqueue(token, () => this.#open(name));
  }

  create(token: number, name: string): void {
    const createStore = async (): Promise<void> => {
      await this.#remove(name);
      await this.#open(name);
    };
    this.#enqueue(token, createStore, toRetryableFailure);
  }

  engine(name: string): Engine {
    return defined(this.#engines.get(name), 'the store is open');
  }

  /** Closes a corrupt store. Renames its file to `DAMAGED_STORE` if `shouldKeepFile` is set, or else deletes it. */
  quarantine(token: number, name: string, shouldKeepFile: boolean): void {
    const { directory } = this.#options;
    this.#enqueue(token, async () => {
      await this.#close(name);
      if (shouldKeepFile) await rename(join(directory, name), join(directory, DAMAGED_STORE)).catch(ignoreMissing);
      await this.#remove(name);
      await syncDirectory(directory);
    });
  }

  /** Removes all stores except `name`, in the background. */
  keepOnly(name: string): void {
    this.#queueTail = this.#queueTail.then(async () => {
      const { directory } = this.#options;
      const files = (await readdir(directory)).map((file) => file.replace(/-lock$/, ''));
      const others = new Set([...this.#engines.keys(), ...files.filter(isStoreName)]);
      others.delete(name);
      for (const other of others) await this.#remove(other);
    });
    // If this fails, the space stays in use until the next start, which retries the removal.
    this.#queueTail = this.#queueTail.catch(() => undefined);
  }

  usage(): StorageUsage {
    let [allocatedBytes, usedBytes] = [0, 0];
    for (const engine of this.#engines.values()) {
      allocatedBytes += engine.sizeBytes;
      usedBytes += engine.usedBytes;
    }
    return { allocatedBytes, usedBytes };
  }

  async close(): Promise<void> {
    await this.#queueTail;
    for (const name of [...this.#engines.keys()]) await this.#close(name);
  }

  #enqueue(token: number, work: () => Promise<void>, toFailure = toFatalFailure): void {
    this.#queueTail = this.#queueTail.then(async () => {
      let result: DiskResult = { type: 'done' };
      try {
        await work();
      } catch (error) {
        result = toFailure(error);
      }
      this.#options.deliver(token, result);
    });
  }

  async #open(name: string): Promise<void> {
    assert(isStoreName(name) && !this.#engines.has(name), 'a store is opened once, under a valid store name');
    const { directory, owner, deliver, onCommitted } = this.#options;
    const path = join(directory, name);
    const engine = await LmdbEngine.open({
      path,
      trees: KV_TREES,
      lazyTrees: [LARGE_VALUES_TREE],
      owner,
      onResult: deliver,
      onCommitted,
    });
    this.#engines.set(name, engine);
  }

  /** Unregisters the store before closing it, so that nothing uses it meanwhile. */
  async #close(name: string): Promise<void> {
    const engine = this.#engines.get(name);
    this.#engines.delete(name);
    await engine?.close();
  }

  async #remove(name: string): Promise<void> {
    await this.#close(name);
    const path = join(this.#options.directory, name);
    await rm(path, { force: true });
    await rm(`${path}-lock`, { force: true });
    await removeDefragCopy(path);
    await new PageCheck(path).onRemoved();
  }
}

/** Reports a shortage by its system code, so that the running member waits and retries. */
function toRetryableFailure(error: unknown): DiskFailure {
  const failure = toStoreFailure(error);
  return failure.code === 'DiskFull' ? { ...failure, code: 'ENOSPC' } : failure;
}

function ignoreMissing(error: NodeJS.ErrnoException): void {
  if (error.code !== 'ENOENT') throw error;
}
