import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { readFolder } from './folder.ts';

const readMigrations = async (path: string | URL) => (await readFolder(path)).migrations;

function createFolder(files: Record<string, string | Uint8Array>): string {
  const folder = temporaryDirectory();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

const journalJson = (...tags: string[]) => JSON.stringify({ entries: tags.map((tag) => ({ tag })) });
const readNames = async (path: string | URL) => (await readMigrations(path)).map(({ name }) => name);

it('reads the migrations of a drizzle-kit journal in journal order', async () => {
  const folder = createFolder({
    'meta/_journal.json': `\ufeff${journalJson('0001_b', '0000_a')}`,
    '0000_a.sql': 'select 0',
    '0001_b.sql': 'select 1;--> statement-breakpoint\nselect 2',
    '0002_dropped.sql': 'select 3',
  });
  expect(await readMigrations(folder)).toEqual([
    { name: '0001_b', sql: 'select 1;--> statement-breakpoint\nselect 2' },
    { name: '0000_a', sql: 'select 0' },
  ]);
});

it('sorts migration folders by name as Prisma does, even with timestamps of different lengths', async () => {
  const folder = createFolder({
    'migration_lock.toml': 'provider = "sqlite"',
    'notes.sql': 'select 9',
    '20240301_c/migration.sql': 'select 2',
    '20240101120000_b/migration.sql': 'select 1',
    '20240101120000_b/down.sql': 'select -1',
    '0_init/migration.sql': 'select 0',
  });
  expect(await readMigrations(folder)).toEqual([
    { name: '0_init', sql: 'select 0' },
    { name: '20240101120000_b', sql: 'select 1' },
    { name: '20240301_c', sql: 'select 2' },
  ]);
});

it('sorts top-level SQL files numerically, and ignores down migrations, hidden files and non-SQL files', async () => {
  const names = ['10_c.SQL', '2_b.up.sql', '2_b.down.sql', '1_countdown.sql', '._1_countdown.sql', 'README.md'];
  const folder = createFolder(Object.fromEntries(names.map((name) => [name, 'select 1'])));
  for (const path of [folder, pathToFileURL(folder), pathToFileURL(folder).href]) {
    expect(await readNames(path)).toEqual(['1_countdown', '2_b', '10_c']);
  }
});

it.each([
  ['-- migrate:up', '-- migrate:down'],
  ['-- +goose Up', '-- +goose Down'],
  ['-- +migrate Up', '-- +migrate Down'],
  ['-- Up', '-- Down'],
  ['', '-- Down'],
  ['-- Up Migration', '-- Down Migration'],
  ['---- up migration', '---- down migration ----'],
  ['--+goose up', '--+goose down'],
  ['-- +migrate Up notransaction', '-- +migrate Down notransaction'],
  ['-- migrate:up\n-- Up\n-- down', '-- migrate:down transaction:false'],
])('omits the down section of a file with "%s"', async (up, down) => {
  const folder = createFolder({ '1.sql': `${up}\ncreate table t (a);\n${down}\ndrop table t;\n` });
  expect(await readMigrations(folder)).toEqual([{ name: '1', sql: `${up}\ncreate table t (a);\n` }]);
});

it.each([
  ['001.do.users.sql', '001.undo.users.sql'],
  ['0001.users.sql', '0001.users.rollback.sql'],
  ['2024-users-up.sql', '2024-users-down.sql'],
  ['V1__users.sql', 'U1__users.sql'],
  ['1_scale_down.sql', '1_scale_down_down.sql'],
])('reads %s, but not %s', async (up, down) => {
  expect(await readMigrations(createFolder({ [up]: 'up', [down]: 'down' }))).toMatchObject([{ sql: 'up' }]);
});

it('keeps an up section that follows a down section', async () => {
  const folder = createFolder({ '1.sql': '-- Down Migration\ndrop table t;\n-- Up Migration\ncreate table t (a);' });
  expect(await readMigrations(folder)).toMatchObject([{ sql: '-- Up Migration\ncreate table t (a);' }]);
});

it('reads NAME/up.sql in natural order, without down.sql', async () => {
  const folder = createFolder({ '10_b/up.sql': 'b', '2_a/up.sql': 'a', '2_a/down.sql': 'down' });
  expect(await readMigrations(folder)).toEqual([
    { name: '2_a', sql: 'a' },
    { name: '10_b', sql: 'b' },
  ]);
});

it.each([
  'create table votes (\n-- down\ndown integer);',
  'create table votes (\n-- up\nup integer,\n-- down\ndown integer);',
  "insert into manuals select '\n-- migrate:down\n';",
  '/*\n-- +goose Down\n*/ select 1;',
  'select 1; -- down\nselect 2;',
])('keeps the SQL after text that only looks like a down marker: %j', async (sql) => {
  expect(await readMigrations(createFolder({ '1.sql': sql }))).toEqual([{ name: '1', sql }]);
});

it('reads SQL with a byte-order mark and Windows line endings', async () => {
  const folder = createFolder({ '1.sql': "\ufeffselect 'é';\r\nselect 2;" });
  expect(await readMigrations(folder)).toEqual([{ name: '1', sql: "select 'é';\nselect 2;" }]);
});

it.each<[string, Record<string, string | Uint8Array>, RegExp]>([
  ['an empty folder', { 'README.md': '' }, /has no migrations/],
  ['an empty journal', { 'meta/_journal.json': journalJson() }, /has no migrations/],
  ['a journal entry without its file', { 'meta/_journal.json': journalJson('0000_a') }, /0000_a\.sql.*missing/],
  ['a journal with a merge conflict', { 'meta/_journal.json': '<<<<<<< HEAD' }, /not JSON/],
  ['a journal without tags', { 'meta/_journal.json': '{"entries":[null]}' }, /"tag"/],
  ['two migrations with the same name', { '1.sql': '', '1.up.sql': '' }, /two migrations named "1"/],
  ['a mix of layouts', { '1.sql': '', '2/migration.sql': '' }, /one layout/],
  ['Latin-1', { '1.sql': Buffer.from("select 'é'", 'latin1') }, /1\.sql.*not UTF-8/],
])('rejects %s', async (_, files, message) => {
  await expect(readMigrations(createFolder(files))).rejects.toMatchObject({
    code: 'InvalidMigrationFolder',
    message: expect.stringMatching(message),
  });
});

it('rejects a path that does not exist, a path to a regular file, and a non-file URL', async () => {
  const folder = createFolder({ '1.sql': '' });
  for (const path of [join(folder, 'missing'), join(folder, '1.sql'), new URL('data:,migrations')]) {
    await expect(readMigrations(path)).rejects.toMatchObject({ code: 'InvalidMigrationFolder' });
  }
});
