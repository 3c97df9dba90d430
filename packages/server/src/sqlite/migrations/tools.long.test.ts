/** Folders that other tools have written. The expectations follow each tool's source or documentation. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: The SQL has the placeholders of goose and Flyway.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { queryColumn, startSingleMember } from '../cluster.test-support.ts';
import { readMigrations } from './folder.ts';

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
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => emitWarning.mockRestore());
  return {
    db,
    readLog: () => queryColumn(db, 'select text from log'),
    listWarnings: () => emitWarning.mock.calls.map(([, options]) => (options as { code?: string }).code),
  };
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
])('refuses only %s of %j', async (name, files, refusal) => {
  const migrations = await readMigrations(writeFiles(files));
  expect(migrations.filter((migration) => migration.refusal !== undefined)).toMatchObject([
    { name, refusal: expect.stringMatching(refusal) },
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
])('refuses nothing of %j', async (files) => {
  expect((await readMigrations(writeFiles(files))).flatMap(({ refusal }) => refusal ?? [])).toEqual([]);
});

it('stops at a numbered file that cannot run, on every start and wherever it is added', async () => {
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
  expect(await readLog()).toEqual(['1', '3', '4']);
});

it('a baseline covers the files that their tool has run', async () => {
  const { db, readLog, listWarnings } = await start();
  const folder = writeFiles({ '1_a.sql': `${log('1')}${GOOSE}`, '2_a.go': '', '3_a.sql': GOOSE + log('3') });
  await db.migrateFolder(folder, { baseline: '2_a.go' });
  await db.migrateFolder(folder);
  expect([await readLog(), listWarnings()]).toEqual([['3'], []]);
});

// For a file without a down section, `db.migrate` stores exactly the record that `migrateFolder` of 0.4.0 stored.
describe('a folder that 0.4.0 has applied', () => {
  const toList = (files: Files) => Object.entries(files).map(([name, sql]) => ({ name: name.slice(0, -4), sql }));

  it.each<Files>([
    { '1_a.sql': `${GOOSE}-- +goose ENVSUB ON\n${log('${ADMIN}')}` },
    { '2_a.sql': DBMATE + log('2'), '10_a.sql': DBMATE + log('10'), 'reset.sql': log('reset') },
    { '1_a.sql': log('before') + SQL_MIGRATE + log('after') },
    { 'R__a.sql': log('repeatable'), 'V1__a.sql': log('${a}') },
  ])('opens without a warning, and runs nothing again: %j', async (files) => {
    const { db, readLog, listWarnings } = await start();
    await db.migrate(toList(files));
    const before = await readLog();
    await db.migrateFolder(writeFiles(files));
    expect([await readLog(), listWarnings()]).toEqual([before, []]);
  });

  it('opens with the files that were skipped, but no new migration passes one', async () => {
    const { db, readLog, listWarnings } = await start();
    const files = { '1_a.sql': log('1'), '3_a.sql': log('3') };
    await db.migrate(toList(files));
    const folder = writeFiles({ ...files, '2_a.go': '', '4_a.go': '' });
    await db.migrateFolder(folder, { baseline: '3_a' });
    expect(listWarnings()).toEqual(['MigrationSkipped']);
    writeFiles({ '5_a.sql': log('5') }, folder);
    await expect(db.migrateFolder(folder)).rejects.toMatchObject(refusalOf('4_a.go'));
    rmSync(join(folder, '4_a.go'));
    await db.migrateFolder(folder);
    await db.migrateFolder(folder);
    expect(await readLog()).toEqual(['1', '3', '5']);
  });
});
