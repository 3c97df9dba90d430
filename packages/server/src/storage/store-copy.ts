/**
 * Defragments a store by copying it into a new file, while the store keeps changing. Entries are copied verbatim with
 * their checksums, so damage stays detectable. Each round copies the next entries in key order, and recopies earlier
 * ones that have changed.
 */
import { rm } from 'node:fs/promises';
import { compareBytes } from '@polder/core/internal';
import { corruptStoreError } from '@polder/core/kv/internal';
import { checkSpaceToCopy } from './lmdb-errors.ts';
import { LmdbFile, type Table } from './lmdb-file.ts';
import type { ReadView } from './read-view.ts';

const ROUND_BYTES = 8 * 1024 * 1024;
/** Overhead counted for each entry, in addition to its key and value. */
const ENTRY_OVERHEAD_BYTES = 200;
/** The lowest possible key, because LMDB rejects empty keys. */
const FIRST_KEY = new Uint8Array(1);

export function defragPath(path: string): string {
  return `${path}.defrag`;
}

export async function removeDefragCopy(path: string): Promise<void> {
  for (const suffix of ['', '-lock']) await rm(`${defragPath(path)}${suffix}`, { force: true });
}

type EntryLocation = readonly [table: string, key: Uint8Array];

export class StoreCopy {
  readonly file: LmdbFile;
  readonly #sourcePath: string;
  /** The last copied key of each table. Null if the table is fully copied, and absent if copying has not started. */
  readonly #cursors = new Map<string, Uint8Array | null>();
  /** Entries written by the current transaction. */
  #pendingWrites: EntryLocation[] = [];
  /** Entries written by transactions that have settled (committed or failed) since the last round began. */
  #changedEntries: EntryLocation[] = [];

  /** `trees` names the store's ordered maps. Each tree is stored in two LMDB tables. */
  constructor(sourcePath: string, trees: readonly string[]) {
    this.#sourcePath = sourcePath;
    this.file = new LmdbFile(defragPath(sourcePath), trees);
  }

  onWrite(table: string, key: Uint8Array): void {
    this.#pendingWrites.push([table, key]);
  }

  onSettled(): void {
    this.#changedEntries = this.#changedEntries.concat(this.#pendingWrites);
    this.#pendingWrites = [];
  }

  /** Whether the first pass over all tables is complete, so that only later changes remain to be copied. */
  isFirstPassComplete(tables: readonly string[]): boolean {
    return tables.every((table) => this.#cursors.get(table) === null);
  }

  /**
   * Copies the next batch of entries. `view` must show the last settled transaction, and `tables` are the tables in
   * that view. Throws `CorruptStore`, `NoSpace` or LMDB's errors.
   */
  async copyRound(view: ReadView, tables: readonly string[]): Promise<void> {
    const changedEntries = this.#changedEntries;
    this.#changedEntries = [];
    view.retain();
    try {
      await checkSpaceToCopy(this.#sourcePath, ROUND_BYTES);
      this.file.openTables(tables);
      await this.file.writer.write(this.#queueOperations(view, tables, changedEntries));
    } finally {
      view.release();
    }
  }

  *#queueOperations(
    view: ReadView,
    tables: readonly string[],
    changedEntries: readonly EntryLocation[],
  ): Generator<void> {
    for (const [name, key] of changedEntries) {
      const cursor = this.#cursors.get(name);
      if (cursor === undefined || (cursor !== null && compareBytes(key, cursor) > 0)) continue;
      const value = view.file.table(name).get(key, view.options);
      const target = this.file.table(name);
      yield void (value === undefined ? target.remove(key) : target.put(key, value));
    }
    let remainingBytes = ROUND_BYTES;
    for (const name of tables) {
      if (remainingBytes > 0 && this.#cursors.get(name) !== null)
        remainingBytes = yield* this.#copyNextEntries(view, name, remainingBytes);
    }
  }

  /** Copies about `maxBytes` of a table, and returns the unused part of that budget. */
  *#copyNextEntries(view: ReadView, name: string, maxBytes: number): Generator<void, number> {
    const target: Table = this.file.table(name);
    let lastKey = this.#cursors.get(name) ?? null;
    let remainingBytes = maxBytes;
    const range = { start: lastKey ?? FIRST_KEY, exclusiveStart: lastKey !== null, ...view.options };
    for (const { key, value } of view.file.table(name).getRange(range)) {
      // An out-of-order key is corrupt. Copying would sort it into place, hiding the corruption from later reads.
      if (lastKey !== null && compareBytes(lastKey, key) >= 0)
        throw corruptStoreError(this.#sourcePath, 'keys are out of order');
      lastKey = key;
      // LMDB fills its pages completely when keys arrive in ascending order.
      yield void target.put(key, value);
      remainingBytes -= ENTRY_OVERHEAD_BYTES + key.length + value.length;
      if (remainingBytes <= 0) break;
    }
    this.#cursors.set(name, remainingBytes <= 0 ? lastKey : null);
    return remainingBytes;
  }
}
