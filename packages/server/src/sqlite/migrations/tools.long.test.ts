/** Folders that other tools have written. The expectations follow each tool's source or documentation. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: The SQL has the placeholders of goose and Flyway.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../../../test/sqlite/cluster.ts';
import { readFolder } from './folder.ts';
import { planMigrations } from './migration.ts';
import { assertNoOtherHistory } from './other-tools-history.ts';

const readMigrations = async (path: string | URL) => (await readFolder(path)).migrations;

type Files = Record<string, string>;

const GOOSE = '-- +goose Up\n';
const DBMATE = '-- migrate:up\n';
const SQL_MIGRATE = '-- +migrate Up\n';
const log = (text: string): string => `insert into log values ('${text}');\n`;

function writeFiles(files: Files, folder = temporaryDirectory()): string {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

async function start() {
  const db = await startSingleMember();
  await db.migrate('create table log (text)');
  return { db, readLog: () => queryColumn(db, 'select text from log') };
}

const refusalOf = (name: string) => ({ code: 'MigrationRefused', message: expect.stringContaining(`"${name}"`) });

it.each<[string, string, string[]]>([
  ['goose', GOOSE, ['1_a', '02_a', '10_a']],
  ['dbmate', DBMATE, ['10_a', '1_a', '2_B', '2_a']],
  ['sql-migrate', SQL_MIGRATE, ['2_B', '2_a', '2_b10', '2_b9', '10_a', '_first', 'seed']],
  ['Flyway', '', ['V1__a', 'V1.1__a', 'V1_2__a', 'V1.10__a', 'V2__a']],
])('follows the order of %s', async (_, sql, names) => {
  const folder = writeFiles(Object.fromEntries(names.map((name) => [`${name}.sql`, sql])));
  expect(await readMigrations(folder)).toEqual(names.map((name) => ({ name, sql })));
});

it.each<[string, Files, RegExp]>([
  ...['2_a.go', '2_a.js', '2-a.TS', '0002.a.py', '2_a.sql.txt', '2_a.pgsql', 'V2__a.java', '2'].map(
    (name): [string, Files, RegExp] => [name, { '1_a.sql': '', [name]: '' }, /cannot run it/],
  ),
  ['2_a', { '1_a/up.sql': '', '2_a/up.js': '' }, /folder with up\.sql/],
  ['2_a', { 'migration_lock.toml': '', '1_a/migration.sql': '', '2_a/migration.ts': '' }, /with migration\.sql/],
  ['1_a', { '1_a/migration.sql': `-- Up\n${log('up')}-- Down\n${log('down')}` }, /would also run/],
  ['next/V2__a.sql', { 'V1__a.sql': '', 'next/V2__a.sql': '' }, /top-level/],
  ['1_a', { '1_a.sql': `${GOOSE}-- +goose ENVSUB ON\n${log('${ADMIN}')}` }, /environment variables/],
  ['1_a', { '1_a.sql': `-- +goose envsub on\n${GOOSE}${log('$ADMIN')}` }, /environment variables/],
  ['V1__a', { 'V1__a.sql': log('${admin}') }, /placeholder/],
  ['1_a', { '1_a.sql': `${SQL_MIGRATE}${log('a\n-- b')}` }, /drop the lines/],
  ['reset', { '1_a.sql': DBMATE, 'reset.sql': DBMATE }, /dbmate does not run/],
  ['2_a', { '1_a.sql': DBMATE, '2_a.SQL': DBMATE }, /dbmate does not run/],
  ['0_a', { '0_a.sql': GOOSE, '1_a.sql': GOOSE }, /goose does not run/],
  ['schema', { '1-a.sql': '-- Down', 'schema.sql': '' }, /does not run/],
  ['seed', { '1_a.up.sql': '', 'seed.sql': '' }, /does not run/],
  ['seed', { '1.do.a.sql': '', 'seed.sql': '' }, /does not run/],
  ...['R__views', 'B2__all', 'afterMigrate'].map((name): [string, Files, RegExp] => [
    name,
    { 'V1__a.sql': '', [`${name}.sql`]: '' },
    /Flyway does not run/,
  ]),
  ['1_b', { '01_a.sql': GOOSE, '1_b.sql': GOOSE }, /version of 01_a/],
  ['1.a', { '1.a.sql': '-- depends: 0.z 2.b', '2.b.sql': '' }, /depends on 2\.b/],
  ...[GOOSE, DBMATE, SQL_MIGRATE, '-- +migrate Down', '-- Up Migration'].map((marker): [string, Files, RegExp] => [
    '1_a',
    { '1_a.sql': `${log('before')}${marker}` },
    /before that marker/,
  ]),
  ['1_a', { '1_a.sql': `-- Up\n-- Down\n-- up\n${log('down')}` }, /second up marker/],
  ['1_a', { '1_a.sql': `-- Up\n-- down payments\n${log('a')}-- Down` }, /may begin a down section/],
  ['1_a', { '1_a.sql': `-- goose Up\n-- goose Down\n${log('down')}` }, /may begin a down section/],
  ...[
    '-- +micrate Down',
    '-- //@UNDO',
    '-- !Downs',
    '-- Hosts that went\n-- down',
    '---- create above / drop below ----',
    '-- Down migration',
    '-- Down migration is not possible',
  ].map((comment): [string, Files, RegExp] => [
    '1_a',
    { '1_a.sql': `${log('a')}${comment}\n${log('b')}` },
    /may begin a down/,
  ]),
  ...['-- Down migration: none', '-- Up migration\n-- Down migration', `${DBMATE}-- migrate:down is not needed`].map(
    (header): [string, Files, RegExp] => ['1_a', { '1_a.sql': `${header}\n${log('a')}` }, /may begin a down/],
  ),
  ['1_a', { '1_a.up.sql': `${log('a')}-- Down\n${log('b')}` }, /would also run/],
  ...['U2__b.sql', '2.do.rollback.sql', '1_a.down.1.sql'].map((name): [string, Files, RegExp] => [
    name,
    { '1_a.sql': '', [name]: '' },
    /not the twin/,
  ]),
  ['rollback_1_a', { '1_a.sql': '', 'rollback_1_a.sql': 'delete from log' }, /suggests a down/],
  ['1_drop_down', { '1_add_up.sql': '', '1_drop_down.sql': 'alter table log drop column a' }, /suggests a down/],
  ['1_a', { '1_a.sql': `${log('a')}/* down */\ncreate table new (a); drop table log` }, /may begin a down/],
  ['1_a.postgres', { '1_a.postgres.up.sql': '', '1_a.sqlite3.up.sql': '' }, /another database/],
])('refuses only %s of %j', async (name, files, refusal) => {
  const migrations = await readMigrations(writeFiles(files));
  const reasons = migrations.map((each) => ({ name: each.name, reason: each.refusal ?? each.doubt?.reason }));
  expect(reasons.filter(({ reason }) => reason !== undefined && !/^"[^"]+" runs after it/.test(reason))).toEqual([
    { name, reason: expect.stringMatching(refusal) },
  ]);
});

it.each<Files>([
  { '1_a.sql': GOOSE, '1_a_test.go': '', 'embed.go': '', '1_a.md': '', '1_a.sql~': '', 'old/2_a.sql': '' },
  { '1_a.sql': `-- A comment.\n${GOOSE}-- +goose ENVSUB ON\n-- $A\n-- +goose ENVSUB OFF\n${log('$5')}` },
  { '1_a.sql': `${GOOSE}-- +goose Down\n-- +goose ENVSUB ON\n${log('$A')}` },
  { '1_a.sql': `${DBMATE}-- migrate:down\n${DBMATE}-- migrate:down` },
  { '1-a.sql': `${log('before')}-- Up\n-- Down` },
  { '1_a.sql': log('${a}'), '1_b.sql': '', 'seed.sql': '' },
  { 'migration_lock.toml': '', '1_a/migration.sql': '', '2_notes.txt': '' },
  { '1_create_a.up.sql': '', '1_drop_a.down.sql': '', '2_b.up.sql': '', 'down/2_b.sql': '' },
  { '1_a.sql': `-- Rollback SQL:\n-- delete from log;\n${log('a')}-- scale down\n${log('b')}`, '2_revert_a.sql': '' },
  { '1_a.sql': `${log('a')}-- Rollback\n-- delete from log;\n-- Down migration: none` },
])('refuses nothing of %j', async (files) => {
  expect((await readMigrations(writeFiles(files))).flatMap(({ refusal }) => refusal ?? [])).toEqual([]);
});

it('runs nothing beside a numbered file that cannot run, on every start and wherever it is added', async () => {
  const { db, readLog } = await start();
  const folder = writeFiles({ '1_a.sql': log('1'), '3_a.sql': log('3') });
  await db.migrateFolder(folder);
  for (const name of ['2_a.go', '4_a.go']) {
    writeFiles({ [name]: '' }, folder);
    await expect(db.migrateFolder(folder)).rejects.toMatchObject(refusalOf(name));
    rmSync(join(folder, name));
  }
  writeFiles({ '4_a.sql': log('4'), '5_a.go': '', '6_a.sql': log('6') }, folder);
  for (let count = 0; count < 2; count++)
    await expect(db.migrateFolder(folder)).rejects.toMatchObject(refusalOf('5_a.go'));
  expect(await readLog()).toEqual(['1', '3']);
});

it('a baseline covers the files that their tool has run', async () => {
  const { db, readLog } = await start();
  const folder = writeFiles({ '1_a.sql': `${log('1')}${GOOSE}`, '2_a.go': '', '3_a.sql': GOOSE + log('3') });
  await db.migrateFolder(folder, { baseline: '2_a.go' });
  await db.migrateFolder(folder);
  expect(await readLog()).toEqual(['3']);
});

// For a file without a down section, `db.migrate` stores exactly the record that `migrateFolder` of 0.4.0 stored.
describe('a folder that 0.4.0 has applied', () => {
  const toList = (files: Files) => Object.entries(files).map(([name, sql]) => ({ name: name.slice(0, -4), sql }));

  it.each<Files>([
    { '1_a.sql': `${GOOSE}-- +goose ENVSUB ON\n${log('${ADMIN}')}` },
    { '2_a.sql': DBMATE + log('2'), '10_a.sql': DBMATE + log('10'), 'reset.sql': log('reset') },
    { '1_a.sql': log('before') + SQL_MIGRATE + log('after') },
    { 'R__a.sql': log('repeatable'), 'V1__a.sql': log('${a}') },
  ])('opens, and runs nothing again: %j', async (files) => {
    const { db, readLog } = await start();
    await db.migrate(toList(files));
    const before = await readLog();
    await db.migrateFolder(writeFiles(files));
    expect(await readLog()).toEqual(before);
  });
});

it('runs the whole of an up file whose header mentions its down migration', async () => {
  const { db, readLog } = await start();
  await db.migrateFolder(writeFiles({ '1_a.up.sql': `-- Up migration\n-- Down migration: see the twin\n${log('1')}` }));
  expect(await readLog()).toEqual(['1']);
});

it.each([
  ['20240301_c 20240101120000_b', false],
  ['1_a 1.1_b', false],
  ['1_a 1_1_b', false],
  ['1.5_a 1.25_b', false],
  ['1_a 1_B', false],
  ['02-01-2024_b 15-12-2023_a', false],
  ['002_a 0010_b', false],
  ['2024-12-01_a 20240101_b', false],
  ['1_a 2_b 10_c seed', true],
  ['001_a 001a_b 002_a 002_b', true],
  ['v1.9 v1.10 v2.0', true],
  ['0001_a 20240101_b', true],
  ['20240301_c.up 20240101120000_b.up', true],
])('the order of %s is clear: %s', async (names, isClear) => {
  const folder = writeFiles(Object.fromEntries(names.split(' ').map((name) => [`${name}.sql`, ''])));
  expect((await readMigrations(folder)).every(({ doubt }) => doubt === undefined)).toBe(isClear);
});

it.each<[Files, Record<string, 'run' | 'skip'>]>([
  [{ '1.2.0.sql': log('a'), '1.10.0.sql': log('b') }, { '1.2.0.sql': 'run' }],
  [{ '1_create.sql': log('a'), '1_undo_history.sql': log('b') }, { '1_undo_history.sql': 'run' }],
  [{ '1_a.sql': log('a') + log('b'), '1_a_downgrade.sql': log('x') }, { '1_a_downgrade.sql': 'skip' }],
  [{ '1.sql': `${log('a')}-- Revert\n${log('b')}` }, { '1.sql': 'run' }],
  [{ '1.sql': `${log('a')}/* rollback */\n${log('b')}` }, { '1.sql': 'run' }],
  [{ '1.sql': `-- Up\n${log('a')}-- Undo\n${log('b')}-- Down\n${log('x')}` }, { '1.sql': 'run' }],
  [
    { '1.sql': log('a') + log('b'), 'seeds/2.sql': log('x'), 'seeds/dev.sql': log('x') },
    { 'seeds/2.sql': 'skip', 'seeds/dev.sql': 'skip' },
  ],
  [{ '1_a.sql': GOOSE + log('a') + log('b'), 'old/2_a.sql': GOOSE + log('x') }, { 'old/2_a.sql': 'skip' }],
  [{ 'V1__a.sql': log('a') + log('b'), 'seeds/dev.sql': log('x') }, { 'seeds/dev.sql': 'skip' }],
  [{ '1.sql': log('a') + log('b'), '2.down.sql': log('x') }, { '2.down.sql': 'skip' }],
  [{ '1/up.sql': log('a') + log('b'), '1/data.sql': log('x') }, { '1/data.sql': 'skip' }],
])('runs nothing of %j without the option that the error prints', async (contents, files) => {
  const { db, readLog } = await start();
  const folder = writeFiles(contents);
  await expect(db.migrateFolder(folder)).rejects.toMatchObject({
    code: 'MigrationRefused',
    message: expect.stringContaining(`files: ${JSON.stringify(files)}`),
  });
  expect(await readLog()).toEqual([]);
  await db.migrateFolder(folder, { files });
  expect(await readLog()).toEqual(['a', 'b']);
});

it('a doubt refuses only a call that would run something new', async () => {
  const { db, readLog } = await start();
  await db.migrate(['1_a', '1_undo_a'].map((name) => ({ name, sql: log(name) })));
  const folder = writeFiles({ '1_a.sql': log('1_a'), '1_undo_a.sql': log('1_undo_a'), 'seeds/dev.sql': log('x') });
  await db.migrateFolder(folder);
  writeFiles({ '2_b.sql': log('2_b') }, folder);
  await expect(db.migrateFolder(folder)).rejects.toThrow('files: {"seeds/dev.sql":"skip"}');
  await expect(db.migrateFolder(folder, { files: { 'seeds/dev.sql': 'run' } })).rejects.toThrow('make it a migration');
  await expect(db.migrateFolder(folder, { files: { 'dev.sql': 'skip' } })).rejects.toMatchObject({
    code: 'InvalidOptions',
  });
  await db.migrateFolder(folder, { files: { 'seeds/dev.sql': 'skip' } });
  expect(await readLog()).toEqual(['1_a', '1_undo_a', '2_b']);
});

it.each([undefined, '1_undo_a.sql'])(
  'never runs a file that a baseline of 0.6.0 has covered (%s)',
  async (baseline) => {
    const { db, readLog } = await start();
    await db.migrate([
      { name: '1_a', sql: log('a') },
      { name: '1_undo_a.sql', sql: '-- 1_undo_a.sql' },
    ]);
    await db.migrateFolder(writeFiles({ '1_a.sql': log('a'), '1_undo_a.sql': log('x') }), baseline ? { baseline } : {});
    expect(await readLog()).toEqual(['a']);
  },
);

it('opens a folder that 0.5.0 has applied, with an SQL file that it ran by mistake', async () => {
  const { db, readLog } = await start();
  const applied = ['1_a', '1_a.down.1', '3_a'];
  await db.migrate(applied.map((name) => ({ name, sql: log(name) })));
  const files = Object.fromEntries(applied.map((name) => [`${name}.sql`, log(name)]));
  await db.migrateFolder(writeFiles({ ...files, '4_undo.sql': log('4') }));
  expect(await readLog()).toEqual([...applied, '4']);
});

describe("another tool's history", () => {
  const table = (definition: string, values: string) =>
    `create table ${definition}; insert into ${definition} values ${values}`;
  const check = (sql: string) => () => {
    const database = new DatabaseSync(':memory:');
    database.exec(sql);
    assertNoOtherHistory(
      database,
      planMigrations(
        ['001_a', '002_b', '003_c'].map((name) => ({ name, sql: '' })),
        {},
      ),
    );
  };

  it.each([
    table('goose_db_version (id, version_id, is_applied)', '(1, 0, 1), (2, 1, 1), (3, 2, 1), (4, 3, 1), (5, 3, 0)'),
    table('schema_migrations (version, dirty)', '(2, 0)'),
    table('gorp_migrations (id)', "('001_a.sql'), ('002_b.sql')"),
    table('flyway_schema_history (installed_rank, version, success)', "(7, '2', 1), (8, '3', 0)"),
    table('_prisma_migrations (id, migration_name, finished_at)', "('3f', '002_b', 1), ('1e', '003_c', null)"),
    table('migrations (id, name)', "(1, 'a'), (2, 'b')"),
    table('shop_migration_log (file)', "('db/002_b.sql')"),
    'pragma user_version = 2',
  ])('suggests a baseline after %s', (sql) => expect(check(sql)).toThrow('baseline: "002_b"'));

  it('names the migrations that it has skipped', () =>
    expect(check(table('schema_migrations (version)', '(1), (3)'))).toThrow('lacks ["002_b"]'));

  it.each([
    table('goose_db_version (version_id)', '(0)'),
    table('bird_migrations (id)', '(1)'),
    'create table migrations (id)',
  ])('is not assumed after %s', (sql) => expect(check(sql)).not.toThrow());

  it.each([
    ['001_a', ['2']],
    ['', ['1', '2']],
  ])('is settled by the baseline "%s"', async (baseline, expected) => {
    const { db, readLog } = await start();
    await db.migrate(table('schema_migrations (version)', '(1)'));
    const folder = writeFiles({ '001_a.sql': log('1'), '002_b.sql': log('2') });
    await expect(db.migrateFolder(folder)).rejects.toMatchObject(refusalOf('001_a'));
    await db.migrateFolder(folder, { baseline });
    await db.migrateFolder(folder);
    expect(await readLog()).toEqual(expected);
  });
});

it('a migration changes nothing if its text or its function ends before its last statement', async () => {
  const { db, readLog } = await start();
  const run = async (execute: (text: string) => Promise<unknown>) =>
    void execute(log('1'))
      .then(() => execute(log('2')))
      .catch(() => undefined);
  await expect(db.migrate(`${log('1')}\0${log('2')}`)).rejects.toThrow('NUL');
  await expect(db.migrate({ name: 'a', run })).rejects.toMatchObject({ code: 'MigrationFailed' });
  expect(await readLog()).toEqual([]);
});
