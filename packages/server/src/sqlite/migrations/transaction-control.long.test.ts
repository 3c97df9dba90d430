/** Migrations that end their migrator's transaction. Drizzle's own migrator on a plain database is the oracle. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readMigrationFiles } from 'drizzle-orm/migrator';
import { SQLiteSyncDialect } from 'drizzle-orm/sqlite-core';
import { describe, expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../../../test/sqlite/cluster.ts';
import type { ReplicatedSqlite } from '../index.ts';
import { drizzle, migrate } from '../orm/drizzle.ts';

const SCHEMA = [
  'create table shelf (id integer primary key)',
  'create table book (shelf integer references shelf on delete cascade)',
  'insert into shelf values (1)',
  'insert into book values (1)',
];
const REBUILD = [
  'create table next_shelf (id integer primary key, room text)',
  "insert into next_shelf select id, 'hall' from shelf",
  'drop table shelf',
  'alter table next_shelf rename to shelf',
];
const KEYS_OFF = 'PRAGMA foreign_keys=OFF';
const ADD_BOOK = 'insert into book values (1)';
const SELECT_STATE = `select sql from sqlite_schema where name glob '*shelf' union all select count(*) from book`;

const toScript = (statements: readonly string[]): string => `${statements.join(';\n--> statement-breakpoint\n')};`;

function writeFolder(statements: readonly string[]): string {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'meta'));
  const entries = [SCHEMA, statements].map((migration, index) => {
    writeFileSync(join(folder, `${index}.sql`), toScript(migration));
    return { tag: String(index), when: index + 1, breakpoints: true };
  });
  writeFileSync(join(folder, 'meta', '_journal.json'), JSON.stringify({ entries }));
  return folder;
}

function migrateWithDrizzle(statements: readonly string[]): unknown[] {
  const database = new DatabaseSync(':memory:');
  const dialect = new SQLiteSyncDialect();
  const run = (query: Parameters<typeof dialect.sqlToQuery>[0]) => {
    const { sql, params } = dialect.sqlToQuery(query);
    return database.prepare(sql).all(...(params as string[]));
  };
  const migrations = readMigrationFiles({ migrationsFolder: writeFolder(statements) });
  dialect.migrate(migrations, { run, values: run } as never);
  return database
    .prepare(SELECT_STATE)
    .all()
    .map(({ sql }) => sql);
}

describe.each<[string, (db: ReplicatedSqlite, statements: readonly string[]) => Promise<void>]>([
  ['migrate of Drizzle', (db, statements) => migrate(drizzle(db), { migrationsFolder: writeFolder(statements) })],
  ['migrateFolder', (db, statements) => db.migrateFolder(writeFolder(statements))],
  [
    'db.migrate with SQL',
    (db, statements) =>
      db.migrate([SCHEMA, statements].map((each, name) => ({ name: `${name}`, sql: each.join(';') }))),
  ],
  [
    'db.migrate with a function',
    async (db, statements) => {
      await db.migrate(toScript(SCHEMA));
      await db.migrate({
        name: 'function',
        run: async (execute) => {
          for (const text of statements) await execute(text);
        },
      });
    },
  ],
])('%s', (_, run) => {
  it.each([
    [['COMMIT', KEYS_OFF, 'BEGIN', ...REBUILD]],
    [
      [
        'END TRANSACTION',
        KEYS_OFF,
        'BEGIN IMMEDIATE',
        ...REBUILD,
        'end',
        'PRAGMA foreign_keys=ON',
        'BEGIN TRANSACTION',
      ],
    ],
    [[ADD_BOOK, '-- leave\n/* it; */ commit', KEYS_OFF, ...REBUILD, 'vacuum', '/* back */ begin exclusive']],
    [['savepoint a', ADD_BOOK, 'rollback to a', 'commit', 'begin', ADD_BOOK]],
    [[ADD_BOOK, 'commit', KEYS_OFF, 'begin', ...REBUILD, 'rollback', 'begin']],
  ])('gives the result of Drizzle’s migrator for %j', async (statements) => {
    const db = await startSingleMember();
    await run(db, statements);
    await run(db, statements);
    expect(await queryColumn(db, SELECT_STATE)).toEqual(migrateWithDrizzle(statements));
  });

  it('changes nothing if the migration fails after its COMMIT, or rolls back the migrator’s transaction', async () => {
    const db = await startSingleMember();
    for (const [statements, message] of [
      [[ADD_BOOK, 'commit', 'begin', ...REBUILD, 'commit', 'begin', 'select * from nowhere'], /no such table/],
      [[ADD_BOOK, 'commit', 'begin', 'delete from shelf'], /FOREIGN KEY/],
      [[ADD_BOOK, 'commit', 'commit', 'begin'], /cannot commit/],
      [[ADD_BOOK, 'rollback', 'begin'], /cannot rollback/],
      [[ADD_BOOK, 'commit', ADD_BOOK, 'rollback', 'begin'], /cannot rollback/],
      [[ADD_BOOK, 'savepoint a', 'rollback', 'begin'], /does not commit/],
    ] as const) {
      await expect(run(db, statements)).rejects.toThrow(message);
      expect(await queryColumn(db, SELECT_STATE)).toEqual(migrateWithDrizzle(['select 1']));
    }
  });
});
