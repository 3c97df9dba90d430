import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../cluster.test-support.ts';
import { drizzle, migrate as migrateDrizzle } from '../orm/drizzle.ts';
import { kysely, migrate as migrateKysely } from '../orm/kysely.ts';

function withKysely(db, module, name) {
  const up = (tx) => tx.insertInto('log').values({ module }).execute();
  const provider = { getMigrations: async () => ({ [name]: { up } }) };
  return migrateKysely(kysely(db), { provider, migrationTableName: module });
}

function withDrizzle(db, module, tag, migrationsTable = module) {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'meta'));
  writeFileSync(join(folder, 'meta/_journal.json'), JSON.stringify({ entries: [{ tag, when: 1 }] }));
  writeFileSync(join(folder, `${tag}.sql`), `insert into log values ('${module}')`);
  return migrateDrizzle(drizzle(db), { migrationsFolder: folder, migrationsTable });
}

it.each([
  ['Kysely', withKysely],
  ['Drizzle', withDrizzle],
])('a second history of %s is refused until its names differ', async (_, migrate) => {
  const db = await startSingleMember();
  await db.migrate('create table log (module)');
  await migrate(db, 'auth', '001_init');
  await expect(migrate(db, 'shop', '001_init')).rejects.toMatchObject({ code: 'MigrationRefused' });
  for (let start = 0; start < 2; start++) {
    await migrate(db, 'shop', 'shop_001_init');
    await migrate(db, 'auth', '001_init');
  }
  expect(await queryColumn(db, 'select module from log')).toEqual(['auth', 'shop']);
});

it("Drizzle's history may move to another table", async () => {
  const db = await startSingleMember();
  await db.migrate('create table log (module)');
  for (const table of ['old', 'new']) await withDrizzle(db, 'auth', '001_init', table);
  expect(await queryColumn(db, 'select module from log')).toEqual(['auth']);
});
