import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../cluster.test-support.ts';
import type { Migration } from '../index.ts';

const REFUSED = { code: 'MigrationRefused', outcome: 'notApplied' };
const CREATE = 'create table if not exists log (text);\ninsert into log values (1)';
const TABLE = { name: 'table', sql: 'create table log (text)' };
const logName = (name: string): Migration => ({
  name,
  run: async (execute) => void (await execute('insert into log values (?)', [name])),
});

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

it('a new function is refused while one of its own list has vanished, but not one of another list', async () => {
  const { db, readLog } = await start();
  await db.migrate([TABLE]);
  await db.migrate([TABLE, logName('fix')]);
  await db.migrate([logName('1 shop')]);
  await expect(db.migrate([TABLE, logName('cents')])).rejects.toMatchObject(REFUSED);
  await db.migrate([TABLE]);
  await db.migrate([logName('1 shop'), logName('2 fix')]);
  await db.migrate([TABLE, logName('fix'), logName('tags')]);
  await expect(db.migrate([logName('tags'), logName('cents')])).rejects.toMatchObject(REFUSED);
  await expect(db.migrate([logName('01 shop'), logName('02 fix')])).rejects.toMatchObject(REFUSED);
  expect(await readLog()).toEqual(['fix', '1 shop', '2 fix', 'tags']);
});

it('a function that was recorded without a list joins the first list that names it', async () => {
  const { db, readLog } = await start();
  for (const migration of [TABLE, logName('fix')]) await db.migrate(migration);
  await db.migrate([TABLE, logName('fix')]);
  await expect(db.migrate([TABLE, logName('cents')])).rejects.toMatchObject(REFUSED);
  expect(await readLog()).toEqual(['fix']);
});
