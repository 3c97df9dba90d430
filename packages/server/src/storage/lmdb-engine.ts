/**
 * Stores trees in one LMDB file. LMDB writes and syncs transactions on its own thread. All reads use a read transaction
 * from the last finished commit, so data changes only when a commit is reported.
 */
import { type FileHandle, open as openFile, truncate } from 'node:fs/promises';
import { dirname } from 'node:path';
import { performance } from 'node:perf_hooks';
import { assert, ByteReader, ByteWriter, type DiskResult, PolderError, utf8 } from '@polder/core';
import { type Change, EMPTY_TREE, type Engine, type NewTransaction, type Tree } from '@polder/core/kv';
import { open, type RootDatabase } from 'lmdb';
import { FILE_MODE, realFileSystem } from './disk/file-system.ts';
import { BYTES } from './lmdb-bytes.ts';
import { AWAY, checkRoomFor, commitFailure, isNearlyFull, openFailure } from './lmdb-errors.ts';
import { LmdbTree, type Table, type Tables, type TreeSize } from './lmdb-tree.ts';
import { LmdbWriter, QUEUE_OPTIONS } from './lmdb-writer.ts';
import { inLevel, placeOf, TOP } from './piece.ts';
import { ReadView } from './read-view.ts';
import {
  checkOwner,
  decodeState,
  encodeCount,
  encodeOwner,
  encodeState,
  hasLmdbMagic,
  isNameAmong,
  NO_STATE,
  type State,
} from './store-state.ts';

type Root = RootDatabase<Uint8Array, Uint8Array>;

export interface LmdbEngineOptions {
  /** Path of the file. LMDB adds a second one with the suffix `-lock`. */
  readonly path: string;
  readonly trees: readonly string[];
  /** Those of `trees` that the file gets only with the first transaction that names them. Default: none. */
  readonly lateTrees?: readonly string[];
  /** Owner of the data. A file of another owner is refused. */
  readonly owner: string;
  /** Called with the result of each `commit`. */
  readonly deliver: (token: number, result: DiskResult) => void;
  /** Called with the duration of each durable commit. */
  readonly onCommitted?: ((seconds: number) => void) | undefined;
}

const META = 'meta';
const OWNER_KEY = utf8('owner');
const STATE_KEY = utf8('state');
/** Address space that is reserved at first. LMDB extends it when needed. */
const MAP_BYTES = 1024 * 1024 * 1024;
/** Each state that a long read or a backup still shows needs one. The default of 126 can be used up by slow clients. */
const MAX_READERS = 4_096;
/** Enough for most transactions. Larger ones use more, which is released. The system provides only what is written to. */
const MEMORY_BYTES = 32 * 1024 * 1024;

export class LmdbEngine implements Engine {
  readonly #options: LmdbEngineOptions;
  readonly #root: Root;
  readonly #writer: LmdbWriter;
  readonly #meta: Table;
  readonly #tables: Map<string, Tables>;
  memory = new ByteWriter(MEMORY_BYTES);
  #view: ReadView;
  /** Older read transactions that snapshots may still use. */
  #views: ReadView[] = [];
  #state: State;
  #committing = false;
  /** Resolves when the last transaction was reported. */
  #written: Promise<void> = Promise.resolve();

  private constructor(options: LmdbEngineOptions, root: Root, meta: Table, tables: Map<string, Tables>) {
    this.#options = options;
    this.#root = root;
    this.#writer = new LmdbWriter(root, META);
    this.#meta = meta;
    this.#tables = tables;
    this.#view = new ReadView(root.useReadTransaction());
    this.#state = this.#readState();
  }

  /** Opens the file and creates it if needed. Throws `ForeignStore`, `UnknownFormat`, `DiskFull` or `DiskError`. */
  static async open(options: LmdbEngineOptions): Promise<LmdbEngine> {
    let root: Root | null = null;
    try {
      await checkFile(options.path);
      root = openRoot(options);
      await syncFile(options.path);
      const { path, owner, trees, lateTrees = [] } = options;
      const names = trees.flatMap((name) => [name, longKeysOf(name)]);
      const existing = [...root.getKeys()];
      if (!existing.every((name) => isNameAmong(name, [META, ...names]))) {
        throw new PolderError('ForeignStore', `${path} contains tables that are not Polder’s. ${AWAY}`);
      }
      const meta = openTable(root, META);
      // If a member died while creating its store, the file has at most one table.
      if (existing.length <= 1 && meta.get(OWNER_KEY) === undefined) await meta.put(OWNER_KEY, encodeOwner(owner));
      checkOwner(path, owner, meta.get(OWNER_KEY));
      const isWanted = (tree: string): boolean =>
        !lateTrees.includes(tree) || existing.some((name) => isNameAmong(name, [tree]));
      return new LmdbEngine(options, root, meta, openTables(root, trees.filter(isWanted)));
    } catch (error) {
      await root?.close();
      throw await openFailure(options.path, error);
    }
  }

  get record(): Uint8Array | null {
    return this.#state.record;
  }

  /** Size of all pages, with data or free for reuse. */
  get sizeBytes(): number {
    const { lastPageNumber, pageSize } = this.#root.getStats() as { lastPageNumber: number; pageSize: number };
    return (lastPageNumber + 1) * pageSize;
  }

  /** Size of the pages with data. */
  get usedBytes(): number {
    const { pageSize, root, free } = this.#root.getStats() as TreeStats & { root: TreeStats; free: TreeStats };
    const tables = [this.#meta, ...[...this.#tables.values()].flatMap(({ keys, longKeys }) => [keys, longKeys])];
    const all = [root, free, ...tables.map((table) => table.getStats() as TreeStats)];
    return (META_PAGES + all.reduce((sum, stats) => sum + pagesOf(stats), 0)) * pageSize;
  }

  tree(name: string): Tree {
    // The tables of a late tree may be newer than the read transaction, which then cannot use them.
    if (this.#options.lateTrees?.includes(name) === true && !this.#state.sizes.has(name)) return EMPTY_TREE;
    return new LmdbTree(this.#tablesOf(name), this.#view, this.#sizeOf(name));
  }

  commit(token: number, transaction: NewTransaction): void {
    assert(!this.#committing, 'one transaction at a time');
    this.#committing = true;
    this.#written = this.#commit(token, transaction);
  }

  async #commit(token: number, transaction: NewTransaction): Promise<void> {
    const startMs = performance.now();
    const wasNearlyFull = isNearlyFull(this.#options.path);
    try {
      this.#createMissing([...transaction.changes.keys()]);
      await this.#writer.write(this.#operations(transaction));
    } catch (error) {
      const failure = await commitFailure(this.#options.path, error, await wasNearlyFull);
      if (failure.code === 'ENOSPC') await this.#giveBack();
      return this.#options.deliver(token, failure);
    }
    this.#options.onCommitted?.((performance.now() - startMs) / 1_000);
    this.#options.deliver(token, { type: 'done' });
  }

  /**
   * Shortens the file after a failed transaction. LMDB would keep the added space for its next transaction, but the log
   * needs it now. Nothing else writes to the file, and nothing reads after its last page.
   */
  async #giveBack(): Promise<void> {
    // If this fails, LMDB uses the space later.
    await truncate(this.#options.path, this.sizeBytes).catch(() => undefined);
  }

  settle(outcome: 'done' | 'error'): void {
    assert(this.#committing, 'a transaction was begun');
    this.#committing = false;
    if (outcome === 'error') {
      // LMDB may still read what it could not write.
      this.memory = new ByteWriter(MEMORY_BYTES);
      return;
    }
    this.memory.rewind();
    this.#views = [...this.#views.filter((view) => !view.ended), this.#view];
    this.#view.release();
    this.#root.resetReadTxn();
    this.#view = new ReadView(this.#root.useReadTransaction());
    this.#state = this.#readState();
  }

  /** Waits for a commit in progress. The trees must not be used afterwards. */
  async close(): Promise<void> {
    await this.#written;
    for (const view of [...this.#views, this.#view]) view.end();
    await this.#root.close();
  }

  /** Queues the operations of a transaction one by one. */
  *#operations({ changes, record }: NewTransaction): Generator<void> {
    const sizes = new Map(this.#state.sizes);
    for (const [name, list] of changes) {
      const writer = new TreeWriter(this.#tablesOf(name), this.#view, this.#sizeOf(name));
      for (const change of list) yield writer.write(change);
      yield* writer.writeLinks();
      sizes.set(name, writer.size);
    }
    void this.#meta.put(STATE_KEY, encodeState({ record, sizes }));
  }

  #isMissing(name: string): boolean {
    return !this.#tables.has(name) && this.#options.trees.includes(name);
  }

  #createMissing(names: readonly string[]): void {
    const missing = names.filter((name) => this.#isMissing(name));
    if (missing.length === 0) return;
    // Opening a table ends LMDB's current read transaction, even if it is in use. After a reset, ours is no longer the current one.
    this.#root.resetReadTxn();
    for (const [name, tables] of openTables(this.#root, missing)) this.#tables.set(name, tables);
  }

  #tablesOf(name: string): Tables {
    const tables = this.#tables.get(name);
    assert(tables !== undefined, 'a tree has a name that was given');
    return tables;
  }

  #sizeOf(name: string): TreeSize {
    return this.#state.sizes.get(name) ?? { keys: 0, longKeys: 0 };
  }

  #readState(): State {
    const bytes = this.#meta.get(STATE_KEY, this.#view.options);
    return bytes === undefined ? NO_STATE : decodeState(bytes);
  }
}

interface TreeStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

/** LMDB's own pages at the start of the file. */
const META_PAGES = 2;

function pagesOf({ treeBranchPageCount, treeLeafPageCount, overflowPages }: TreeStats): number {
  return treeBranchPageCount + treeLeafPageCount + overflowPages;
}

/** Adds the changes of one tree to the current batch and counts its keys. */
class TreeWriter {
  readonly #tables: Tables;
  readonly #view: ReadView;
  readonly #links = new Map<string, { readonly table: Table; readonly key: Uint8Array; more: number }>();
  #keys: number;
  #longKeys: number;

  constructor(tables: Tables, view: ReadView, size: TreeSize) {
    this.#tables = tables;
    this.#view = view;
    this.#keys = size.keys;
    this.#longKeys = size.longKeys;
  }

  write({ key, bytes, existed }: Change): void {
    const { level, piece, links } = placeOf(key);
    const table = this.#table(level);
    // Ignore this result: the batch reports failures, and removing a missing key is a mistake of the caller.
    if (bytes === null) void table.remove(inLevel(level, piece));
    else void table.put(inLevel(level, piece), bytes);
    const more = bytes === null ? (existed ? -1 : 0) : existed ? 0 : 1;
    this.#keys += more;
    if (links.length === 0 || more === 0) return;
    this.#longKeys += more;
    for (const link of links) this.#count(this.#table(link.level), inLevel(link.level, link.piece), more);
  }

  get size(): TreeSize {
    return { keys: this.#keys, longKeys: this.#longKeys };
  }

  /** Call it after all changes. */
  *writeLinks(): Generator<void> {
    for (const { table, key, more } of this.#links.values()) {
      const old = table.get(key, this.#view.options);
      const count = (old === undefined ? 0 : new ByteReader(old).varint()) + more;
      assert(count >= 0, 'a link leads to no fewer keys than none');
      if (count === 0) void table.remove(key);
      else void table.put(key, encodeCount(count));
      yield;
    }
  }

  #table(level: Uint8Array): Table {
    return level === TOP ? this.#tables.keys : this.#tables.longKeys;
  }

  #count(table: Table, key: Uint8Array, more: number): void {
    const name = Buffer.from(key).toString('latin1');
    const link = this.#links.get(name);
    if (link === undefined) this.#links.set(name, { table, key, more });
    else link.more += more;
  }
}

/** Throws `ForeignStore`, or `DiskFull` if a new file would not fit on the disk. */
async function checkFile(path: string): Promise<void> {
  let file: FileHandle;
  try {
    file = await openFile(path, 'r');
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return checkRoomFor(path);
    throw error;
  }
  try {
    const { buffer, bytesRead } = await file.read(new Uint8Array(64), 0, 64, 0);
    // The file is empty if the member died while creating it.
    if (bytesRead > 0 && !hasLmdbMagic(buffer.subarray(0, bytesRead))) {
      throw new PolderError('ForeignStore', `${path} is not one of Polder’s stores. ${AWAY}`);
    }
  } finally {
    await file.close();
  }
}

/**
 * Syncs the file and its directory entry. An earlier process may have died between writing and syncing, and data must
 * be durable before it is used.
 */
async function syncFile(path: string): Promise<void> {
  for (const [each, mode] of [[path, 'existing'] as const, [dirname(path), 'directory'] as const]) {
    const file = await realFileSystem.open(each, mode);
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  }
}

function openRoot({ path, trees }: LmdbEngineOptions): Root {
  // LMDB supports the file mode, but its types lack it.
  const access: object = { permissionsMode: FILE_MODE };
  return open<Uint8Array, Uint8Array>({
    ...access,
    path,
    noSubdir: true,
    keyEncoding: 'binary',
    encoding: 'binary',
    maxDbs: 1 + 2 * trees.length,
    mapSize: MAP_BYTES,
    maxReaders: MAX_READERS,
    // Reports a commit only when it is durable.
    overlappingSync: false,
    ...QUEUE_OPTIONS,
  });
}

function openTable(root: Root, name: string): Table {
  return root.openDB<Uint8Array, Uint8Array>(name, { ...BYTES });
}

/** In one transaction, because LMDB waits for the disk after each. */
function openTables(root: Root, trees: readonly string[]): Map<string, Tables> {
  return root.transactionSync(
    () =>
      new Map(
        trees.map((name) => [name, { keys: openTable(root, name), longKeys: openTable(root, longKeysOf(name)) }]),
      ),
  );
}

function longKeysOf(name: string): string {
  return `${name} long`;
}
