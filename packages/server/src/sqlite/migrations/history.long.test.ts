import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { Kysely } from 'kysely';
import { expect, it } from 'vitest';
import { queryColumn, SqliteCluster, startSingleMember } from '../../../test/sqlite/cluster.ts';
import { drizzle } from '../orm/drizzle.ts';
import { kysely, migrate as migrateKysely } from '../orm/kysely.ts';

const REFUSED = { code: 'MigrationRefused', outcome: 'notApplied' };
const CREATE = 'create table if not exists log (text);\ninsert into log values (1)';
const TABLE = { name: 'table', sql: 'create table log (text)' };

async function start() {
  const db = await startSingleMember();
  return { db, readLog: () => queryColumn(db, 'select text from log') };
}

it('a reformatted string is refused, and the error says to restore or name it', async () => {
  const { db, readLog } = await start();
  await db.migrate(CREATE);
  await expect(db.migrate(CREATE.toUpperCase())).rejects.toMatchObject({
    ...REFUSED,
    message: expect.stringMatching(/restore that text.*\{ name, sql \}.*"log"/),
  });
  expect(await readLog()).toEqual([1]);
});

it('an applied string stays applied under its first name, and a second name runs', async () => {
  const { db, readLog } = await start();
  await db.migrate(CREATE);
  const first = { name: 'first', sql: CREATE.replace('\n', '\r\n') };
  await db.migrate([first, { name: 'second', sql: CREATE }]);
  expect(await readLog()).toEqual([1, 1]);
  await db.migrate({ name: 'third', sql: CREATE });
  await db.migrate(CREATE);
  expect(await readLog()).toEqual([1, 1, 1]);
});

it.each(['list', 'folder'])('an edit in a %s is refused until a comment accepts that very edit', async (form) => {
  const { db, readLog } = await start();
  const folder = temporaryDirectory();
  const migrate = (sql: string): Promise<void> => {
    writeFileSync(join(folder, '1.sql'), sql);
    return form === 'list' ? db.migrate([{ name: '1', sql }]) : db.migrateFolder(folder);
  };
  await migrate(CREATE);
  await migrate(CREATE.replace('\n', '\r\n'));
  const edited = `${CREATE}, (2)`;
  const error = await migrate(edited).catch((thrown) => thrown);
  expect(error).toMatchObject(REFUSED);
  const comment = /-- polder:accept-edit \w+$/.exec(error.message)?.[0];
  for (const sql of [`${comment}\n${edited}`, `${edited}\n${comment}\n`, CREATE]) await migrate(sql);
  await expect(migrate(`${comment}\n${edited}, (3)`)).rejects.toMatchObject(REFUSED);
  expect(await readLog()).toEqual([1]);
});

it.each([
  ['whole', `${CREATE};\n-- Down\nselect 1;`],
  ['up to a comment', `${CREATE};\n`],
])('a file is not edited if an earlier release has recorded it %s', async (_, sql) => {
  const { db, readLog } = await start();
  const folder = temporaryDirectory();
  const rest = sql.includes('Down') ? '' : '-- down payments\nselect 1;';
  writeFileSync(join(folder, '1.sql'), sql + rest);
  await db.migrate({ name: '1', sql });
  await db.migrateFolder(folder);
  expect(await readLog()).toEqual([1]);
});

it('of two releases that start together with different names for one migration, one is refused', async () => {
  const [a, b, c] = await new SqliteCluster().startAll();
  await a.migrate([TABLE]);
  const outcomes = await Promise.allSettled(
    [b, c].map((db) => db.migrate([TABLE, { name: db.name, sql: 'insert into log values (1)' }])),
  );
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: REFUSED }]);
  expect(await queryColumn(a, 'select text from log')).toEqual([1]);
});

it('a second history of Kysely is refused until its names differ', async () => {
  const { db, readLog } = await start();
  const migrate = (text: string, name: string): Promise<void> =>
    migrateKysely(kysely(db), {
      migrationTableName: text,
      provider: {
        getMigrations: async () => ({
          [name]: { up: async (tx) => void (await tx.insertInto('log').values({ text }).execute()) },
        }),
      },
    });
  await db.migrate(TABLE);
  await migrate('auth', '001_init');
  await expect(migrate('shop', '001_init')).rejects.toMatchObject(REFUSED);
  await migrate('shop', 'shop_001_init');
  expect(await readLog()).toEqual(['auth', 'shop']);
});

it('one call runs strings, arrays, folders and the lists of both ORMs in order, and each may grow', async () => {
  const dataDirectory = temporaryDirectory();
  const log = (text: string): string => `insert into log values ('${text}')`;
  const release = async (numbers: readonly number[]): Promise<unknown[]> => {
    const db = await startSingleMember(dataDirectory);
    const folder = temporaryDirectory();
    const migrationsFolder = temporaryDirectory();
    mkdirSync(join(migrationsFolder, 'meta'));
    const entries = numbers.map((when) => ({ tag: `d${when}`, when }));
    writeFileSync(join(migrationsFolder, 'meta', '_journal.json'), JSON.stringify({ entries }));
    for (const { tag } of entries) writeFileSync(join(migrationsFolder, `${tag}.sql`), log(tag));
    for (const number of numbers) writeFileSync(join(folder, `f${number}.sql`), log(`f${number}`));
    const toKysely = (text: string) => ({
      up: async (tx: Kysely<{ log: { text: string } }>) => void (await tx.insertInto('log').values({ text }).execute()),
    });
    const migrations = Object.fromEntries(numbers.map((number) => [`k${number}`, toKysely(`k${number}`)]));
    await db.migrate([
      TABLE.sql,
      numbers.map((number) => ({ name: `a${number}`, sql: log(`a${number}`) })),
      { folder },
      drizzle(db).migrations({ migrationsFolder }),
      kysely(db).migrations({ provider: { getMigrations: async () => migrations } }),
    ]);
    const texts = await queryColumn(db, 'select text from log');
    await db.close();
    return texts;
  };
  await release([1]);
  await release([1, 2]);
  expect((await release([1])).join(' ')).toBe('a1 f1 d1 k1 a2 f2 d2 k2');
});

it('each list of a call has its own baseline, and names are unique across the lists', async () => {
  const { db, readLog } = await start();
  await db.execute(TABLE.sql);
  const toList = (...names: string[]) => names.map((name) => ({ name, sql: `insert into log values ('${name}')` }));
  const lists = [toList('a', 'b'), toList('m'), toList('x', 'y')];
  const invalid = { code: 'InvalidOptions' };
  for (const baseline of [['a', 'b'], ['unknown']])
    await expect(db.migrate(lists, { baseline })).rejects.toMatchObject(invalid);
  await expect(db.migrate([...lists, toList('a')])).rejects.toMatchObject(invalid);
  await db.migrate(lists, { baseline: ['x', 'a'] });
  expect(await readLog()).toEqual(['b', 'm', 'y']);
});
