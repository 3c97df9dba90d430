import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readMigrationFiles } from 'drizzle-orm/migrator';
import { expect, it } from 'vitest';
import { DRIZZLE_TABLE, planFolder } from './folder-plan.ts';

/** In a tag such as `a10`, the letter stands for the SQL and the number for the timestamp. */
function writeFolder(tags: string, lineEnding = '\n') {
  const folder = temporaryDirectory();
  const entries = tags.split(' ').map((tag) => ({ tag, when: Number(tag.slice(1)) }));
  mkdirSync(join(folder, 'meta'));
  writeFileSync(join(folder, 'meta', '_journal.json'), JSON.stringify({ entries }));
  for (const { tag } of entries)
    writeFileSync(join(folder, `${tag}.sql`), `${tag[0] === 'x' ? 'drop' : 'create'} table ${tag[0]};${lineEnding}`);
  return folder;
}

async function findApplied(appliedByDrizzle: string, journal: string, lineEnding?: string) {
  const database = new DatabaseSync(':memory:');
  database.exec(`create table ${DRIZZLE_TABLE} (hash, created_at)`);
  for (const { hash, folderMillis } of readMigrationFiles({
    migrationsFolder: writeFolder(appliedByDrizzle, lineEnding),
  }))
    database.prepare(`insert into ${DRIZZLE_TABLE} values (?, ?)`).run(hash, folderMillis);
  const plan = await planFolder(writeFolder(journal), undefined, DRIZZLE_TABLE);
  return plan.findAppliedElsewhere?.(database, () => false).applied ?? new Set();
}

it.each([
  ['timestamps out of order', 'a10 b30 c20', 'a10 b30 c20', 'a10 b30 c20'],
  ['a merged entry that Drizzle skipped', 'a10 b30', 'a10 c20 b30', 'a10 b30'],
  ['an edited file', 'a10', 'b10 c20', 'b10'],
  ['a new timestamp', 'a10 b20', 'a10 c30 b40', 'a10 b40'],
  ['the same SQL twice', 'a10 b30', 'a10 b20 b30 b40', 'a10 b30'],
  ['the same timestamp twice', 'b10', 'a10 b10', 'b10'],
  ['a squashed journal', 'a10 b20 c30', 's25 d40', 's25'],
  ['the SQL of a squashed entry again', 'a10 b20', 's15 b30', 's15'],
  ['a squashed head', 'a10 b20 c30', 's25 c30 d40', 's25 c30'],
])('finds what Drizzle has applied, with %s', async (_, appliedByDrizzle, journal, expected) => {
  for (const lineEnding of ['\n', '\r\n'])
    expect(await findApplied(appliedByDrizzle, journal, lineEnding)).toEqual(new Set(expected.split(' ')));
});

it('refuses an entry that may be either a squash or a merge', async () => {
  await expect(findApplied('a10 b20 c30', 'a10 s25')).rejects.toMatchObject({ code: 'MigrationRefused' });
});

it('refuses a destructive entry that Drizzle skipped, if later entries build on its absence', async () => {
  await expect(findApplied('a10 b30 c40', 'a10 b30 x20 c40')).rejects.toMatchObject({ code: 'MigrationRefused' });
  expect(await findApplied('a10 b30', 'a10 b30 x20')).toEqual(new Set(['a10', 'b30']));
});
