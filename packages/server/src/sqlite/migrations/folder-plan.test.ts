import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readMigrationFiles } from 'drizzle-orm/migrator';
import { expect, it } from 'vitest';
import { PlainDatabase } from '../../../test/sqlite/migrations/plain-database.ts';
import { DRIZZLE_TABLE, loadFolder } from './folder-plan.ts';
import type { ListOptions } from './migration.ts';

const REFUSED = { code: 'MigrationRefused' };
const toSql = (letter: string): string =>
  `insert into log values ('${letter}');\n${letter === 'r' ? 'drop table if exists rebuilt;' : ''}`;

/** In a tag such as `a10`, the letter stands for the SQL and the number for the timestamp. `r` drops a table. */
function writeFolder(tags: string, lineEnding = '\n') {
  const folder = temporaryDirectory();
  const entries = tags.split(' ').map((tag) => ({ tag, when: Number(tag.slice(1)) }));
  mkdirSync(join(folder, 'meta'));
  writeFileSync(join(folder, 'meta', '_journal.json'), JSON.stringify({ entries }));
  for (const { tag } of entries)
    writeFileSync(join(folder, `${tag}.sql`), toSql(tag.charAt(0)).replace('\n', lineEnding));
  return folder;
}

function open(appliedByDrizzle?: string, lineEnding?: string) {
  const database = new PlainDatabase(`create table log (letter); create table ${DRIZZLE_TABLE} (hash, created_at)`);
  const insert = database.sqlite.prepare(`insert into ${DRIZZLE_TABLE} values (?, ?)`);
  if (appliedByDrizzle !== undefined)
    for (const { hash, folderMillis } of readMigrationFiles({
      migrationsFolder: writeFolder(appliedByDrizzle, lineEnding),
    }))
      insert.run(hash, folderMillis);
  /** Resolves with the letters of all migrations that Polder has run. */
  const start = async (tags: string, options: ListOptions = {}): Promise<string> => {
    await database.start((await loadFolder({ folder: writeFolder(tags) }, DRIZZLE_TABLE)).plan(options));
    return database.column('select letter from log').join('');
  };
  return { database, start };
}

it.each([
  ['timestamps out of order', 'a10 b30 c20', 'a10 b30 c20 d40', 'd'],
  ['the same SQL twice', 'a10 b20', 'a10 b20 b30', 'b'],
  ['the same timestamp twice', 'a10', 'a10 b10', 'b'],
  ['a row that concurrent migrators wrote twice', 'a10 a10', 'a10 b20', 'b'],
])("takes over Drizzle's table with %s", async (_, appliedByDrizzle, journal, expected) => {
  for (const lineEnding of ['\n', '\r\n'])
    expect(await open(appliedByDrizzle, lineEnding).start(journal)).toBe(expected);
});

it.each([
  ['a skipped entry', 'a10 b30', 'a10 c20 b30', 'c20'],
  ['an edited file', 'a10', 'b10', 'b10'],
  ['a squashed journal', 'a10 b20 c30', 's25', 's25'],
])("asks for a baseline once, if Drizzle's table shows %s", async (_, appliedByDrizzle, journal, baseline) => {
  const { start } = open(appliedByDrizzle);
  await expect(start(journal)).rejects.toThrow('baseline: ');
  await start(journal, { baseline });
  expect(await start(`${journal} d40`)).toBe('d');
});

it('misses a migration that only Drizzle has recorded, under its timestamp', async () => {
  const { start } = open('a10 b20');
  await start('a10');
  await expect(start('a10 b30')).rejects.toThrow('replaced: {"20":"NEW NAME"}');
  expect(await start('a10 b30 c40', { replaced: { 20: 'b30' } })).toBe('c');
});

it("takes over Drizzle's table for a folder without a journal", async () => {
  const { database } = open('a10');
  const folder = temporaryDirectory();
  for (const letter of 'ab') writeFileSync(join(folder, `1_${letter}.sql`), toSql(letter));
  await database.start((await loadFolder({ folder })).plan({}));
  expect(database.column('select letter from log')).toEqual(['b']);
});

it('refuses to drop a table in an entry that is older than an applied one, but not in a new database', async () => {
  const { start } = open();
  await start('a10 b30');
  await expect(start('a10 b30 r20')).rejects.toMatchObject(REFUSED);
  expect(await start('a10 b30 r40')).toBe('abr');
  expect(await open().start('a10 b30 r20')).toBe('abr');
});
