import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readMigrationFiles } from 'drizzle-orm/migrator';
import { expect, it } from 'vitest';
import { DRIZZLE_TABLE, planFolder } from './folder-plan.ts';

const VERBS: Record<string, string> = { x: 'drop', y: 'drop', r: 'insert into new select * from r; drop' };

/** In a tag such as `a10`, the letter stands for the SQL and the number for the timestamp. */
function writeFolder(tags: string, lineEnding = '\n') {
  const folder = temporaryDirectory();
  const entries = tags.split(' ').map((tag) => ({ tag, when: Number(tag.slice(1)) }));
  mkdirSync(join(folder, 'meta'));
  writeFileSync(join(folder, 'meta', '_journal.json'), JSON.stringify({ entries }));
  for (const { tag } of entries)
    writeFileSync(join(folder, `${tag}.sql`), `${VERBS[tag.charAt(0)] ?? 'create'} table ${tag[0]};${lineEnding}`);
  return folder;
}

async function findApplied(appliedByDrizzle: string, journal: string, lineEnding?: string, baseline?: string) {
  const database = new DatabaseSync(':memory:');
  database.exec(`create table ${DRIZZLE_TABLE} (hash, created_at)`);
  for (const { hash, folderMillis } of readMigrationFiles({
    migrationsFolder: writeFolder(appliedByDrizzle, lineEnding),
  }))
    database.prepare(`insert into ${DRIZZLE_TABLE} values (?, ?)`).run(hash, folderMillis);
  const plan = await planFolder(writeFolder(journal), baseline, DRIZZLE_TABLE);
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

it('refuses a table rebuild that is older than an applied migration, until a baseline confirms it', async () => {
  await expect(findApplied('a10 b30', 'a10 b30 r20')).rejects.toThrow('["r20"]');
  expect(await findApplied('a10 b30', 'a10 b30 r20', '\n', 'b30')).not.toContain('r20');
  expect(await findApplied('a10 b30', 'a10 b30 r40')).not.toContain('r40');
});

it('names all skipped migrations, and a baseline settles only those that it reaches', async () => {
  const history = ['a30 b40 c50', 'a30 x10 b40 y20 c50', '\n'] as const;
  await expect(findApplied(...history)).rejects.toThrow('["x10","y20"]');
  await expect(findApplied(...history, 'x10')).rejects.toThrow('["y20"]');
});
