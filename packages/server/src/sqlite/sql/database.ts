/**
 * Opens SQLite connections and classifies SQLite errors. This module is also loaded by the child process that runs
 * migrations, so it must import nothing from Polder.
 */
import type { DatabaseSync, DatabaseSyncOptions, StatementSync } from 'node:sqlite';

/** Primary result codes (https://www.sqlite.org/rescode.html). */
export const SQLITE = { error: 1, busy: 5, ioError: 10, corrupt: 11, full: 13, notADatabase: 26 } as const;

/**
 * Opens a connection, loading `node:sqlite` on first use. With a static import, an old Node would fail before this
 * package could report the required Node version.
 */
export function openDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  // Newer Node versions enable defensive mode by default. Turn it off, because it forbids writes to a full-text
  // index's internal tables.
  const database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path, { defensive: false, ...options });
  // On macOS, a plain fsync leaves a checkpoint's pages in the drive's cache while the WAL is already being reused.
  database.exec('pragma checkpoint_fullfsync = on');
  return database;
}

/**
 * Opens a shadow: a private working copy of the database, which no other connection uses and which need not survive a
 * crash.
 */
export function openShadowDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  const database = openDatabase(path, options);
  try {
    // The orphaned child process of a killed member may still hold a lock on the file for a moment.
    database.exec('pragma busy_timeout = 1000; pragma locking_mode = exclusive; pragma synchronous = off');
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

/**
 * Prepares a statement for `run`, which reports the connection's last rowid. As a number, a rowid above 2^53 makes Node
 * throw after the statement has taken effect.
 */
export function prepareWrite(database: DatabaseSync, text: string): StatementSync {
  const statement = database.prepare(text);
  statement.setReadBigInts(true);
  return statement;
}

/** Returns the primary result code, or null if the error is not SQLite's. */
export function getSqliteCode(error: unknown): number | null {
  const errcode = (error as { errcode?: unknown } | null | undefined)?.errcode;
  return typeof errcode === 'number' ? errcode & 0xff : null;
}

/**
 * Whether the error reports a corrupt database. Extended codes such as SQLITE_CORRUPT_VTAB do not count, because an
 * application's mistake can cause them, for example an outdated full-text index.
 */
export function isCorruption(error: unknown): boolean {
  const errcode = (error as { errcode?: unknown } | null | undefined)?.errcode;
  return errcode === SQLITE.corrupt || errcode === SQLITE.notADatabase;
}

export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

let cachedVersion: string | undefined;

export function sqliteVersion(): string {
  if (cachedVersion !== undefined) return cachedVersion;
  const database = openDatabase(':memory:');
  cachedVersion = String(database.prepare('select sqlite_version() as version').get()?.['version']);
  database.close();
  return cachedVersion;
}
