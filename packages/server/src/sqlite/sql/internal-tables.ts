/** The tables that Polder keeps in the database. They are replicated like all others. */
import { createHash } from 'node:crypto';
import type { DatabaseSync } from 'node:sqlite';
import { prepareWrite } from './database.ts';

/**
 * The tables are WITHOUT ROWID, so that writing to them does not change `last_insert_rowid()`. The column `negated`
 * holds `-sequence`, as a check against corruption.
 */
const SCHEMA = `
  create table polder_state (id integer primary key, sequence integer not null, negated integer not null) without rowid;
  insert into polder_state values (1, 0, 0);
  create table if not exists polder_migrations (name text primary key, digest text not null, applied_at text) without rowid;`;
const GUARDED_CHANGES = [
  ['polder_state', 'insert'],
  ['polder_state', 'delete'],
  ['polder_migrations', 'insert'],
  ['polder_migrations', 'update'],
  ['polder_migrations', 'delete'],
] as const;
const GUARD_PREFIX = 'polder_guard_';

export function isReservedName(name: string): boolean {
  return name === 'polder_state' || name === 'polder_migrations' || name.startsWith(GUARD_PREFIX);
}

export function hasTable(database: DatabaseSync, name: string): boolean {
  return (
    database.prepare("select 1 from sqlite_schema where type = 'table' and name = ? collate nocase").get(name) !==
    undefined
  );
}

export function createInternalTables(database: DatabaseSync): void {
  if (!hasTable(database, 'polder_state')) database.exec(SCHEMA);
}

/**
 * Makes this connection reject changes to Polder's tables. Updates of `polder_state` stay allowed, because
 * `UPDATE_SEQUENCE_SQL` needs them. An update by a user is harmless, because `UPDATE_SEQUENCE_SQL` then overwrites it.
 */
export function guardInternalTables(database: DatabaseSync): void {
  for (const [table, change] of GUARDED_CHANGES) {
    database.exec(`create temp trigger ${GUARD_PREFIX}${table}_${change} before ${change} on main.${table}
      begin select raise(abort, 'the tables of Polder cannot be changed'); end`);
  }
}

export function unguardInternalTables(database: DatabaseSync): void {
  for (const [table, change] of GUARDED_CHANGES) database.exec(`drop trigger temp.${GUARD_PREFIX}${table}_${change}`);
}

/**
 * Returns a function that sets the connection's `last_insert_rowid()` and `changes()` to 0. `node:sqlite` has no setter
 * for them, so it writes to a temporary table.
 */
export function prepareCounterReset(database: DatabaseSync): () => void {
  const table = `temp.${GUARD_PREFIX}counters`;
  database.exec(`create table if not exists ${table} (id integer primary key)`);
  const resetRowid = database.prepare(`replace into ${table} values (0)`);
  const resetChanges = database.prepare(`delete from ${table} where id = 1`);
  return () => {
    resetRowid.run();
    resetChanges.run();
  };
}

/** Records the sequence number of the batch being built, given as the parameter `:sequence`. */
export const UPDATE_SEQUENCE_SQL = 'update main.polder_state set id = 1, sequence = :sequence, negated = -:sequence';

/** Returns the sequence number of the last batch that changed the file, or null if the row is damaged. */
export function readSequence(database: DatabaseSync): number | null {
  if (!hasTable(database, 'polder_state')) return 0;
  const row = database.prepare('select sequence from polder_state where sequence = -negated').get();
  return row === undefined ? null : Number(row['sequence']);
}

export interface MigrationRecord {
  readonly name: string;
  /** SHA-256 of the SQL with LF line endings. It is empty if the migration is a function. */
  readonly digest: string;
}

export function hashSql(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** Derives a name for an unnamed migration from the digest of its SQL. */
export function digestToName(digest: string): string {
  return `sha256:${digest}`;
}

export function recordMigration(
  database: DatabaseSync,
  { name, digest }: MigrationRecord,
  appliedAt: Date | null,
): void {
  prepareWrite(database, 'insert or ignore into main.polder_migrations values (?, ?, ?)').run(
    name,
    digest,
    appliedAt?.toISOString() ?? null,
  );
}
