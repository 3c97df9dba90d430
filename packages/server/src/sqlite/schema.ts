/**
 * Changes of the schema. Their SQL is executed by every member, while transactions travel as changes of rows.
 *
 * Applying such changes must not fire triggers, because the changes contain their effects. So the database has no
 * triggers: their SQL is in a table, and the connection that runs transactions creates them as temporary ones.
 */
import { createHash } from 'node:crypto';
import type { DatabaseSync } from 'node:sqlite';
import { PolderError } from '@polder/core';
import { openDatabase, quoted, type Row } from './sql.ts';

/** Tables of the members themselves. */
export const OWN_TABLES = `
  create table if not exists polder_state (id integer primary key, base integer not null, calls blob not null, record blob not null);
  create table if not exists polder_parts (part integer primary key, batch integer not null, bytes blob not null);
  create table if not exists polder_triggers (name text not null primary key, sql text not null) without rowid;
  create table if not exists polder_migrations (digest blob not null primary key, entry integer not null) without rowid;`;
const IS_OWN = "name like 'polder\\_%' escape '\\'";

/** Functions that read the clock unless they get a time. The number is that of the arguments before the time. */
const TIMES: Readonly<Record<string, number>> = {
  date: 0,
  time: 0,
  datetime: 0,
  julianday: 0,
  unixepoch: 0,
  strftime: 1,
  timediff: 0,
};
const CURRENT = ['date', 'time', 'timestamp'];

function digestOf(sql: string): Uint8Array {
  return createHash('sha256').update(sql).digest();
}

export function isKnown(database: DatabaseSync, sql: string): boolean {
  return database.prepare('select 1 from polder_migrations where digest = ?').get(digestOf(sql)) !== undefined;
}

/** Returns whether the SQL is new. Throws the errors of SQLite, after which the caller must roll back. */
export function migrate(database: DatabaseSync, sql: string, entry: number): boolean {
  const isNew = database
    .prepare('insert or ignore into polder_migrations values (?, ?)')
    .run(digestOf(sql), entry).changes;
  if (Number(isNew) === 0) return false;
  for (const { sql: trigger } of triggers(database)) database.exec(trigger);
  database.exec('delete from polder_triggers');
  database.exec(sql);
  database.exec("insert into polder_triggers select name, sql from sqlite_schema where type = 'trigger'");
  for (const { name } of triggers(database)) database.exec(`drop trigger ${quoted(name)}`);
  checkTables(database);
  return true;
}

function triggers(database: DatabaseSync): { name: string; sql: string }[] {
  return database.prepare('select name, sql from polder_triggers').all() as { name: string; sql: string }[];
}

const TABLES =
  "select name, wr from pragma_table_list where schema = 'main' and type = 'table' and name not like 'sqlite\\_%' escape '\\'";

/** Throws `NoPrimaryKey` or `DeferredKey`. */
function checkTables(database: DatabaseSync): void {
  const deferred = database.prepare("select name from sqlite_schema where sql like '%initially%deferred%'").get();
  if (deferred !== undefined) {
    // The leader never commits, so SQLite would not check them.
    const what = `${String(deferred['name'])} has a foreign key that is checked only when a transaction ends`;
    throw new PolderError('DeferredKey', `${what}. Omit "initially deferred". The schema was not changed.`);
  }
  // Changes of rows without a key cannot be sent to other members.
  const keyless = `select name from (${TABLES}) as t where not exists (select 1 from pragma_table_info(t.name) where pk > 0)`;
  const found = database.prepare(keyless).all() as Row[];
  if (found.length === 0) return;
  const names = found.map(({ name }) => String(name)).join(', ');
  const why = 'Without one, the other members could not find the rows that change';
  throw new PolderError(
    'NoPrimaryKey',
    `These tables need a primary key: ${names}. ${why}. The schema was not changed.`,
  );
}

/** Prepares the connection on which transactions run: triggers, and checks of what changesets cannot contain. */
export function createTemporaryTriggers(database: DatabaseSync): void {
  for (const { sql } of triggers(database)) database.exec(sql.replace(/^\s*create\s+trigger/i, 'create temp trigger'));
  const refuse = (name: string, on: string, when: string, message: string): void =>
    database.exec(
      `create temp trigger ${quoted(name)} before ${on} ${when} begin select raise(abort, '${message}'); end`,
    );
  for (const { name, wr } of database.prepare(TABLES).all() as { name: string; wr: number }[]) {
    const table = `main.${quoted(name)}`;
    if (name.startsWith('polder_')) {
      for (const change of ['insert', 'update', 'delete']) {
        refuse(`polder ${change} ${name}`, `${change} on ${table}`, '', 'tables of Polder cannot be changed');
      }
    } else if (wr === 0) {
      const keys = nullableKeys(database, name);
      const isNull = keys.map((key) => `new.${quoted(key)} is null`).join(' or ');
      if (keys.length === 0) continue;
      const message = 'a primary key must not be null';
      refuse(`polder null ${name}`, `insert on ${table}`, `when ${isNull}`, message);
      refuse(`polder nulled ${name}`, `update on ${table}`, `when ${isNull}`, message);
    }
  }
}

/** For reasons of history, SQLite allows null in most primary keys. */
function nullableKeys(database: DatabaseSync, table: string): string[] {
  const keys = database
    .prepare('select name, type, "notnull" from pragma_table_info(?) where pk > 0')
    .all(table) as Row[];
  const isRowId = keys.length === 1 && String(keys[0]?.['type']).toLowerCase() === 'integer';
  return isRowId ? [] : keys.filter(({ notnull }) => notnull === 0).map(({ name }) => String(name));
}

/** Whether applying the net effect of some transactions could violate a unique index that they respected one by one. */
export function hasUniqueIndexes(database: DatabaseSync): boolean {
  const unique = `select 1 from (${TABLES}) as t, pragma_index_list(t.name) as i where i."unique" = 1 and i.origin <> 'pk'`;
  return database.prepare(`${unique} limit 1`).get() !== undefined;
}

/**
 * Executes SQL in memory on an empty database with the same schema, to find mistakes before it enters the log. Throws
 * the errors of SQLite, and `MigrationRefused` if it ends the transaction in which it runs.
 */
export function rehearse(database: DatabaseSync, sql: string): void {
  const trial = openDatabase(':memory:', { enableForeignKeyConstraints: false });
  try {
    const order = `select sql from sqlite_schema where sql is not null and not (${IS_OWN}) and name not in
      (select name from pragma_table_list where type = 'shadow') and name not like 'sqlite\\_%' escape '\\' order by rowid`;
    for (const { sql: each } of database.prepare(order).all()) trial.exec(String(each));
    for (const { sql: each } of triggers(database)) trial.exec(each);
    trial.exec('begin; savepoint polder');
    trial.exec(sql);
    try {
      trial.exec('release polder; commit');
    } catch (cause) {
      const message =
        'A migration runs in a transaction of its own, so it must not begin or end one. Nothing was changed.';
      throw new PolderError('MigrationRefused', message, { cause });
    }
    checkTables(trial);
    if (trial.prepare('select 1 from pragma_database_list where seq > 1').get() !== undefined) {
      throw new PolderError('MigrationRefused', 'A migration cannot attach databases. Nothing was changed.');
    }
  } finally {
    trial.close();
  }
}

/**
 * Gives the clock and random numbers the same values at every member, because each executes the SQL at another time. They
 * follow from the time and the entry that the returned function gets before each migration.
 */
export function replaceClock(database: DatabaseSync): (atMs: number, entry: number) => void {
  const real = openDatabase(':memory:');
  let [now, seed, drawn] = ['', 0, 0];
  const call = (name: string, ...values: unknown[]): string => {
    const marks = values.map(() => '?').join(', ');
    return real.prepare(`select ${name}(${marks}) as value`).get(...(values as string[]))?.['value'] as string;
  };
  const options = { varargs: true, deterministic: true };
  for (const [name, before] of Object.entries(TIMES)) {
    database.function(name, options, (...values: unknown[]) => {
      const given = values.length > before ? values : [...values, 'now'];
      return call(name, ...given.map((value) => (String(value).toLowerCase() === 'now' ? now : value)));
    });
  }
  for (const name of CURRENT) {
    database.function(`current_${name}`, options, () => call(name === 'timestamp' ? 'datetime' : name, now));
  }
  const draw = (): Buffer => createHash('sha512').update(`${seed}/${drawn++}`).digest();
  database.function('random', { varargs: true }, () => draw().readBigInt64LE());
  database.function('randomblob', { varargs: true }, (length: unknown) => {
    const bytes = Buffer.alloc(Math.max(1, Number(length)));
    for (let filled = 0; filled < bytes.length; filled += 64) draw().copy(bytes, filled);
    return bytes;
  });
  return (atMs, entry) => {
    [now, seed, drawn] = [new Date(atMs).toISOString(), entry, 0];
  };
}
