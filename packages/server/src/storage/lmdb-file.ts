/** One open LMDB file with its tables. */
import { defined, PolderError, utf8 } from '@polder/core/internal';
import { corruptStoreError } from '@polder/core/kv/internal';
import { type Database, open, type RootDatabase } from 'lmdb';
import { FILE_MODE } from './disk/file-system.ts';
import { BYTE_ENCODERS } from './lmdb-bytes.ts';
import { FOREIGN_STORE_ADVICE } from './lmdb-errors.ts';
import { LmdbWriter, QUEUE_OPTIONS } from './lmdb-writer.ts';
import {
  checkOwner,
  differInOneBit,
  encodeOwner,
  encodeTableName,
  matchesAnyTableName,
  type StoreState,
} from './store-state.ts';

export type Table = Database<Uint8Array, Uint8Array>;

export const META_TABLE = 'meta';
export const STATE_KEY = utf8('state');
const OWNER_KEY = utf8('owner');
/** Initial size of the memory map. LMDB grows it when needed. */
const INITIAL_MAP_BYTES = 1024 * 1024 * 1024;
/** Each long read or backup holds a reader slot. Slow clients could exhaust the default of 126. */
const MAX_READERS = 4_096;
/** LMDB's own pages at the start of the file. */
const META_PAGES = 2;

interface TableStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly entryCount: number;
}

/**
 * Returns the names of a tree's two tables: one for its keys, and one for the continuations of long keys
 * (long-keys.ts).
 */
export function treeTableNames(tree: string): readonly [keys: string, longKeys: string] {
  return [tree, `${tree} long`];
}

export class LmdbFile {
  readonly root: RootDatabase<Uint8Array, Uint8Array>;
  readonly writer: LmdbWriter;
  /** The open tables by name. */
  readonly tables = new Map<string, Table>();

  /** Creates the file if needed. */
  constructor(path: string, trees: readonly string[]) {
    // The LMDB library supports this option, although its type declarations omit it.
    const permissionOptions: object = { permissionsMode: FILE_MODE };
    this.root = open<Uint8Array, Uint8Array>({
      ...permissionOptions,
      path,
      noSubdir: true,
      keyEncoding: 'binary',
      encoding: 'binary',
      maxDbs: 1 + 2 * trees.length,
      mapSize: INITIAL_MAP_BYTES,
      maxReaders: MAX_READERS,
      // Reports a commit only when it is durable.
      overlappingSync: false,
      ...QUEUE_OPTIONS,
    });
    this.writer = new LmdbWriter(this.root, META_TABLE);
  }

  /**
   * Records `owner` in a new file, or verifies the owner of an existing file. Returns the trees that the file contains.
   * Throws `CorruptStore`, `ForeignStore` or `UnknownFormat`.
   */
  async claim(path: string, owner: string, trees: readonly string[]): Promise<string[]> {
    const names = [META_TABLE, ...trees.flatMap(treeTableNames)];
    const existingTables = [...this.root.getKeys({ start: new Uint8Array(1) })];
    const unknownTable = existingTables.find((name) => !matchesAnyTableName(name, names));
    if (unknownTable !== undefined) {
      const isDamaged = names.some((name) => differInOneBit(unknownTable, encodeTableName(name)));
      if (isDamaged) throw corruptStoreError(path, 'the name of a table is invalid');
      throw new PolderError('ForeignStore', `${path} contains tables that are not Polder’s. ${FOREIGN_STORE_ADVICE}`);
    }
    this.openTables([META_TABLE]);
    const meta = this.table(META_TABLE);
    // A file with at most one table and no owner is new, or its member crashed while creating it.
    if (existingTables.length <= 1 && meta.get(OWNER_KEY) === undefined) await meta.put(OWNER_KEY, encodeOwner(owner));
    const storedOwner = meta.get(OWNER_KEY);
    if (storedOwner === undefined) throw corruptStoreError(path, 'its owner record is missing');
    checkOwner(path, owner, storedOwner);
    return trees.filter((tree) => existingTables.some((name) => matchesAnyTableName(name, [tree])));
  }

  /** Opens or creates tables in a single transaction, because LMDB syncs after each transaction. */
  openTables(names: readonly string[]): void {
    const unopenedNames = names.filter((name) => !this.tables.has(name));
    if (unopenedNames.length === 0) return;
    // Opening a table ends LMDB's current read transaction, even if a read view still uses it. After this reset, the
    // view's transaction is no longer the current one, so it survives.
    this.root.resetReadTxn();
    const openTable = (name: string) =>
      [name, this.root.openDB<Uint8Array, Uint8Array>(name, { ...BYTE_ENCODERS })] as const;
    for (const [name, table] of this.root.transactionSync(() => unopenedNames.map(openTable)))
      this.tables.set(name, table);
  }

  table(name: string): Table {
    return defined(this.tables.get(name), 'the table is open');
  }

  countEntries(name: string): number {
    return (this.tables.get(name)?.getStats() as TableStats | undefined)?.entryCount ?? 0;
  }

  /**
   * Whether LMDB's entry counts match the stored state. They differ if the state is corrupt, or if a write failed to
   * find an existing key.
   */
  matchesState({ record, sizes }: StoreState, trees: readonly string[]): boolean {
    if (this.countEntries(META_TABLE) !== (record === null ? 1 : 2)) return false;
    if ([...sizes.keys()].some((tree) => !trees.includes(tree))) return false;
    return trees.every((tree) => {
      const { keys, longKeys } = sizes.get(tree) ?? { keys: 0, longKeys: 0 };
      const [topLevelEntries = 0, longKeyEntries = 0] = treeTableNames(tree).map((name) => this.countEntries(name));
      // The top-level table holds the short keys, plus one "link" for each distinct first piece of a long key.
      const links = topLevelEntries - (keys - longKeys);
      return longKeys === 0
        ? links === 0 && longKeyEntries === 0
        : links > 0 && links <= longKeys && longKeyEntries >= longKeys;
    });
  }

  /** Size of all pages, whether in use or free. */
  get sizeBytes(): number {
    const { lastPageNumber, pageSize } = this.root.getStats() as { lastPageNumber: number; pageSize: number };
    return (lastPageNumber + 1) * pageSize;
  }

  /** Size of the pages in use. */
  get usedBytes(): number {
    const { pageSize, root, free } = this.root.getStats() as TableStats & { root: TableStats; free: TableStats };
    const tableStats = [root, free, ...[...this.tables.values()].map((table) => table.getStats() as TableStats)];
    return (META_PAGES + tableStats.reduce((sum, stats) => sum + countPages(stats), 0)) * pageSize;
  }
}

function countPages({ treeBranchPageCount, treeLeafPageCount, overflowPages }: TableStats): number {
  return treeBranchPageCount + treeLeafPageCount + overflowPages;
}
