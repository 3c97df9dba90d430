/**
 * Stores sorted key-value trees in one LMDB file. LMDB writes and syncs transactions on its own thread. All reads use a
 * view: a read transaction opened after the last finished commit. So reads see a commit's data only after the caller
 * has received the commit's result and passed it to `settle`.
 */
import { randomInt } from 'node:crypto';
import { open as openFile, rename, truncate } from 'node:fs/promises';
import { dirname } from 'node:path';
import { performance } from 'node:perf_hooks';
import { crc32 } from 'node:zlib';
import { assert, ByteWriter, type DiskResult, PolderError } from '@polder/core/internal';
import {
  corruptStoreError,
  EMPTY_TREE,
  type Engine,
  isCorruptStore,
  type LazyTransaction,
  type Tree,
} from '@polder/core/kv/internal';
import { realFileSystem } from './disk/file-system.ts';
import { syncDirectory } from './disk/sync-directory.ts';
import {
  checkSpaceToCopy,
  isNearlyFull,
  stateReplacedError,
  translateCommitError,
  translateCopyError,
  translateOpenError,
  translateReadError,
} from './lmdb-errors.ts';
import { LmdbFile, META_TABLE, STATE_KEY, treeTableNames } from './lmdb-file.ts';
import { LmdbTree, type TreeSize } from './lmdb-tree.ts';
import { PageCheck } from './page-check.ts';
import { ReadView } from './read-view.ts';
import { defragPath, removeDefragCopy, StoreCopy } from './store-copy.ts';
import { decodeState, EMPTY_STATE, encodeState, type StoreState } from './store-state.ts';
import { TreeWriter, type WriteEntry } from './tree-writer.ts';

export interface LmdbEngineOptions {
  /** Path of the file. LMDB creates a second file with the suffix `-lock`. */
  readonly path: string;
  readonly trees: readonly string[];
  /** The subset of `trees` to create lazily, each by the first transaction that changes it. Default: none. */
  readonly lazyTrees?: readonly string[];
  /** Owner of the data. A file with a different owner is rejected. */
  readonly owner: string;
  /** Called with the result of each `commit`. */
  readonly onResult: (token: number, result: DiskResult) => void;
  /** Called with the duration of each durable commit. */
  readonly onCommitted?: ((seconds: number) => void) | undefined;
  /** A file up to this size has all its pages verified before it is opened. Default: 32 MiB. */
  readonly maxFullCheckBytes?: number;
}

/** The size of the file before and after a defragmentation. */
export interface DefragmentResult {
  readonly beforeBytes: number;
  readonly afterBytes: number;
}

/**
 * Initial size of the transaction buffer, enough for most transactions. Larger ones grow it temporarily. Untouched
 * pages cost no memory.
 */
const TRANSACTION_BUFFER_BYTES = 32 * 1024 * 1024;

export class LmdbEngine implements Engine {
  readonly crc32 = crc32;
  readonly hashSeed = [randomInt(2 ** 32), randomInt(2 ** 32)] as const;
  readonly isNew: boolean;
  readonly #options: LmdbEngineOptions;
  readonly #pageCheck: PageCheck;
  readonly #closeController = new AbortController();
  #file: LmdbFile;
  /** Files that a defragmentation has replaced, and that older views still read. */
  #retiredFiles: LmdbFile[] = [];
  /** The reusable buffer into which the next transaction's values are encoded. */
  memory = new ByteWriter(TRANSACTION_BUFFER_BYTES);
  #view: ReadView;
  /** Older read transactions that snapshots may still use. */
  #olderViews: ReadView[] = [];
  #state: StoreState;
  #corruptionError: PolderError | null = null;
  #isCommitting = false;
  /** Resolves when the result of the last transaction has been delivered. */
  #lastCommit: Promise<void> = Promise.resolve();
  /**
   * Resolves once `settle` has been called for the most recently started write transaction, or the engine has closed.
   */
  #lastSettlement = Promise.withResolvers<void>();
  /** Blocks transactions while a defragmentation replaces the file. It rejects if writing is no longer safe. */
  #commitBarrier: Promise<void> | null = null;
  #defragCopy: StoreCopy | null = null;
  /** Background work other than transactions, for which `close` waits. It never rejects. */
  #backgroundWork: Promise<unknown> = Promise.resolve();

  private constructor(options: LmdbEngineOptions, file: LmdbFile, pageCheck: PageCheck) {
    this.#options = options;
    this.#file = file;
    this.#pageCheck = pageCheck;
    this.isNew = !pageCheck.hasExistingData;
    this.#lastSettlement.resolve();
    this.#view = this.#newView();
    this.#state = this.#readState();
  }

  /** Opens the file and creates it if needed. Throws `CorruptStore`, `ForeignStore`, `UnknownFormat`, `DiskFull` or `DiskError`. */
  static async open(options: LmdbEngineOptions): Promise<LmdbEngine> {
    const { path, owner, trees, lazyTrees = [] } = options;
    let file: LmdbFile | null = null;
    let engine: LmdbEngine | null = null;
    try {
      await removeDefragCopy(path);
      const pageCheck = new PageCheck(path, options.maxFullCheckBytes);
      await pageCheck.beforeOpen();
      file = new LmdbFile(path, trees);
      // An earlier process may have died between writing and syncing, and data must be durable before it is used.
      await syncFile(path);
      await syncDirectory(dirname(path));
      const existingTrees = await file.claim(path, owner, trees);
      file.openTables(
        trees.filter((tree) => !lazyTrees.includes(tree) || existingTrees.includes(tree)).flatMap(treeTableNames),
      );
      engine = new LmdbEngine(options, file, pageCheck);
      if (engine.damage !== null) throw engine.damage;
      if (pageCheck.isPending) await engine.#beginPageCheck();
      return engine;
    } catch (error) {
      await (engine === null ? file?.root.close() : engine.close());
      throw await translateOpenError(path, error);
    }
  }

  get record(): Uint8Array | null {
    return this.#state.record;
  }

  get damage(): PolderError | null {
    return this.#corruptionError;
  }

  /** Size of all pages, whether in use or free. */
  get sizeBytes(): number {
    return this.#measure('sizeBytes');
  }

  /** Size of the pages in use. */
  get usedBytes(): number {
    return this.#measure('usedBytes');
  }

  /** Returns 0 for a damaged file: after a read has met a bad page, LMDB fails even the statistics of that transaction. */
  #measure(size: 'sizeBytes' | 'usedBytes'): number {
    try {
      return this.#file[size];
    } catch (cause) {
      const error = translateReadError(this.#options.path, cause);
      if (!isCorruptStore(error)) throw cause;
      this.#corruptionError ??= error;
      return 0;
    }
  }

  tree(name: string): Tree {
    // The tables of a lazily created tree may be newer than the read transaction, which then cannot access them.
    if (this.#options.lazyTrees?.includes(name) === true && !this.#state.sizes.has(name)) return EMPTY_TREE;
    return new LmdbTree(name, this.#view, this.#treeSize(name));
  }

  commit(token: number, transaction: LazyTransaction): void {
    assert(!this.#isCommitting, 'one transaction at a time');
    this.#isCommitting = true;
    this.#lastCommit = this.#commit(token, transaction);
  }

  async #commit(token: number, transaction: LazyTransaction): Promise<void> {
    const { path, trees, onResult, onCommitted } = this.#options;
    const startMs = performance.now();
    const wasNearlyFull = isNearlyFull(path);
    try {
      while (this.#commitBarrier !== null) await this.#commitBarrier;
      if (!this.#closeController.signal.aborted) this.#lastSettlement = Promise.withResolvers();
      const names = [...transaction.changes.keys()];
      assert(
        names.every((name) => trees.includes(name)),
        'every changed tree is listed in the options',
      );
      this.#file.openTables(names.flatMap(treeTableNames));
      await this.#file.writer.write(this.#queueOperations(transaction));
    } catch (error) {
      const failure = await translateCommitError(path, error, await wasNearlyFull);
      if (failure.code === 'ENOSPC') await this.#truncateUnused();
      if (failure.code === 'CorruptStore') this.#corruptionError ??= new PolderError(failure.code, failure.message);
      return onResult(token, failure);
    }
    onCommitted?.((performance.now() - startMs) / 1_000);
    onResult(token, { type: 'done' });
  }

  /**
   * Truncates the file after a failed transaction. LMDB would keep the added space for its next transaction, but the
   * disk is full and the write-ahead log needs that space now. Truncating is safe, because nothing else writes to the
   * file and nothing reads beyond its last page.
   */
  async #truncateUnused(): Promise<void> {
    // A failure is harmless, because LMDB will reuse the space.
    await truncate(this.#options.path, this.sizeBytes).catch(() => undefined);
  }

  settle(outcome: 'done' | 'error'): void {
    assert(this.#isCommitting, 'a transaction was begun');
    this.#isCommitting = false;
    this.#defragCopy?.onSettled();
    this.#lastSettlement.resolve();
    if (outcome === 'error') {
      // LMDB may still read the buffer of the failed transaction, so do not reuse it.
      this.memory = new ByteWriter(TRANSACTION_BUFFER_BYTES);
      return;
    }
    this.memory.rewind();
    this.#olderViews = [...this.#olderViews.filter((view) => !view.hasEnded), this.#view];
    this.#view.release();
    this.#view = this.#newView();
    this.#state = this.#readState();
  }

  /**
   * Rewrites the file without its free pages. Transactions are blocked only during the last copy round, and open
   * snapshots keep reading the old file. Concurrent calls run one after the other. Throws `NoSpace`, `CorruptStore`,
   * `StateReplaced`, `Aborted` or `DiskError`, in which case the old file is kept.
   */
  defragment(signal: AbortSignal): Promise<DefragmentResult> {
    const combinedSignal = AbortSignal.any([signal, this.#closeController.signal]);
    const result = this.#backgroundWork.then(() => this.#defragment(combinedSignal));
    this.#backgroundWork = result.catch(() => undefined);
    return result;
  }

  async #defragment(signal: AbortSignal): Promise<DefragmentResult> {
    const { path, trees } = this.#options;
    try {
      signal.throwIfAborted();
      const beforeBytes = this.sizeBytes;
      await checkSpaceToCopy(path, this.usedBytes);
      await removeDefragCopy(path);
      const copy = new StoreCopy(path, trees);
      // The copy must see every write of a transaction, so it starts between two transactions.
      await this.#runBetweenCommits(async () => void (this.#defragCopy = copy));
      while (!copy.isFirstPassComplete(this.#tableNames)) await this.#copyRound(copy, signal);
      await this.#runBetweenCommits(async () => {
        do await this.#copyRound(copy, signal);
        while (!copy.isFirstPassComplete(this.#tableNames));
        await this.#replaceFile(copy.file);
      });
      return { beforeBytes, afterBytes: this.sizeBytes };
    } catch (error) {
      const copy = this.#defragCopy;
      this.#defragCopy = null;
      await copy?.file.root.close();
      await removeDefragCopy(path);
      if (this.#closeController.signal.aborted) throw stateReplacedError();
      const failure = await translateCopyError(path, error, signal);
      if (isCorruptStore(failure)) this.#corruptionError ??= failure;
      throw failure;
    }
  }

  /** The tables that the current view can read. */
  get #tableNames(): string[] {
    const { trees, lazyTrees = [] } = this.#options;
    return [
      META_TABLE,
      ...trees.filter((tree) => !lazyTrees.includes(tree) || this.#state.sizes.has(tree)).flatMap(treeTableNames),
    ];
  }

  #copyRound(copy: StoreCopy, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    return copy.copyRound(this.#view, this.#tableNames);
  }

  async #runBetweenCommits(work: () => Promise<void>): Promise<void> {
    const gate = Promise.withResolvers<void>();
    await this.#commitBarrier;
    this.#commitBarrier = gate.promise;
    try {
      await this.#lastSettlement.promise;
      await work();
    } finally {
      if (this.#commitBarrier === gate.promise) this.#commitBarrier = null;
      gate.resolve();
    }
  }

  /**
   * Renames the copy over the store. The copy is durable and has the same contents, so a crash may safely leave either
   * file in place.
   */
  async #replaceFile(file: LmdbFile): Promise<void> {
    const { path } = this.#options;
    const mismatchedTable = this.#tableNames.find((name) => file.countEntries(name) !== this.#file.countEntries(name));
    if (mismatchedTable !== undefined)
      throw corruptStoreError(path, `the table "${mismatchedTable}" does not have the recorded number of entries`);
    await rename(defragPath(path), path);
    this.#defragCopy = null;
    this.#retiredFiles.push(this.#file);
    this.#file = file;
    this.#view.moveTo(file);
    this.#closeRetiredFiles();
    const renameAndSync = rename(`${defragPath(path)}-lock`, `${path}-lock`)
      .then(() => syncDirectory(dirname(path)))
      .catch((error: Error) => {
        // The cause is omitted, because a shortage would make the driver retry transactions that can never succeed.
        throw new PolderError('DiskError', `Cannot make the defragmented ${path} durable: ${error.message}.`);
      });
    await renameAndSync.catch((error: unknown) => {
      // The rename may not be durable, so a crash could restore the old file and lose later writes. Make all further
      // transactions fail, by using the rejected promise as the barrier.
      this.#commitBarrier = renameAndSync;
      throw error;
    });
  }

  #closeRetiredFiles(): void {
    if (this.#retiredFiles.length === 0) return;
    const isInUse = (file: LmdbFile): boolean => this.#olderViews.some((view) => !view.hasEnded && view.file === file);
    const unused = this.#retiredFiles.filter((file) => !isInUse(file));
    this.#retiredFiles = this.#retiredFiles.filter(isInUse);
    this.#backgroundWork = Promise.allSettled([this.#backgroundWork, ...unused.map((file) => file.root.close())]);
  }

  /** Waits for a commit in progress. The trees must not be used afterwards. */
  async close(): Promise<void> {
    if (this.#closeController.signal.aborted) return;
    this.#closeController.abort();
    // After close, the driver may never settle the last transaction.
    this.#lastSettlement.resolve();
    await this.#backgroundWork;
    await this.#lastCommit;
    const { sizeBytes } = this;
    for (const view of [...this.#olderViews, this.#view]) view.end();
    await this.#backgroundWork;
    await this.#file.root.close();
    await (this.#corruptionError === null ? this.#pageCheck.onClosed(sizeBytes) : this.#pageCheck.onDamage());
  }

  async #beginPageCheck(): Promise<void> {
    const file = await openFile(this.#options.path, 'r');
    const view = this.#view.retain();
    const verification = this.#pageCheck
      .verifyInBackground(file, this.#closeController.signal)
      .catch((error: unknown) => {
        if (isCorruptStore(error)) this.#corruptionError ??= error;
      });
    this.#backgroundWork = Promise.allSettled([verification.then(() => view.release()).then(() => file.close())]);
  }

  /** Queues the transaction's writes in LMDB, yielding after each one. */
  *#queueOperations(transaction: LazyTransaction): Generator<void> {
    const write: WriteEntry = (name, key, bytes) => {
      const table = this.#file.table(name);
      // The result can be ignored, because write failures are reported for the transaction as a whole. Whether a
      // removed key existed is not checked: callers must remove only existing keys.
      void (bytes === null ? table.remove(key) : table.put(key, bytes));
      this.#defragCopy?.onWrite(name, key);
    };
    const sizes = new Map(this.#state.sizes);
    for (const [name, changes] of transaction.changes) {
      const writer = new TreeWriter(name, this.#view, this.#treeSize(name), write);
      for (const change of changes) yield writer.write(change);
      yield* writer.writeLinks();
      sizes.set(name, writer.size);
    }
    write(META_TABLE, STATE_KEY, encodeState({ record: transaction.record, sizes }));
  }

  #newView(): ReadView {
    return new ReadView(this.#options.path, this.#file, () => this.#closeRetiredFiles());
  }

  #treeSize(name: string): TreeSize {
    return this.#state.sizes.get(name) ?? { keys: 0, longKeys: 0 };
  }

  /** Reads the state record. A corruption error is stored instead of thrown, because `settle` must always complete. */
  #readState(): StoreState {
    const { path, trees } = this.#options;
    try {
      const bytes = this.#file.table(META_TABLE).get(STATE_KEY, this.#view.options);
      const state = bytes === undefined ? EMPTY_STATE : decodeState(bytes);
      if (!this.#file.matchesState(state, trees))
        this.#corruptionError ??= corruptStoreError(path, 'its tables do not have the recorded number of keys');
      return state;
    } catch (cause) {
      this.#corruptionError ??= corruptStoreError(path, 'its state record is malformed', cause);
      return EMPTY_STATE;
    }
  }
}

async function syncFile(path: string): Promise<void> {
  const file = await realFileSystem.open(path, 'existing');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
