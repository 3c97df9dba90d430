import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { NAMES, numbersCte, queryColumn, SqliteCluster, startSingleMember } from '../../test/sqlite/cluster.ts';
import { restoreSqlite } from './index.ts';

const CREATE_NOTES = `create table notes (text text); ${numbersCte(2_000)} insert into notes select printf('%100d', i) from n`;

/**
 * Runs the SQL, then copies the database files without closing the database, as if the program had been killed. Returns
 * the path of the copy.
 */
function simulateCrashAfter(sql: string): string {
  const [directory, copy] = [temporaryDirectory(), temporaryDirectory()];
  const database = new DatabaseSync(join(directory, 'app.db'));
  database.exec(sql);
  cpSync(directory, copy, { recursive: true });
  database.close();
  return join(copy, 'app.db');
}

it('a backup is an ordinary database, and a restored cluster keeps its rowids, triggers and migrations', async () => {
  const db = await startSingleMember();
  const schema = `${CREATE_NOTES}; delete from notes where rowid < 2000; create table log (text);
    create trigger noted after insert on notes begin insert into log values (new.text); end`;
  await db.migrate(schema);
  const file = join(temporaryDirectory(), 'backup.sqlite');
  await db.backup(file);
  await expect(db.backup(file)).rejects.toMatchObject({ code: 'NotEmpty' });
  await db.execute('delete from notes');

  const cluster = new SqliteCluster();
  await Promise.all(NAMES.map((name) => restoreSqlite({ file, dataDirectory: cluster.directoryOf(name), name })));
  const members = await cluster.startAll();
  await members[1].migrate(schema);
  await members[2].execute("insert into notes values ('new')");
  for (const member of members) {
    expect(await queryColumn(member, 'select rowid from notes union all select text from log')).toEqual([
      2000,
      2001,
      'new',
    ]);
    expect(readdirSync(cluster.directoryOf(member.name))).not.toContain('damaged-store');
  }
  await expect(restoreSqlite({ file, dataDirectory: cluster.directoryOf('a') })).rejects.toMatchObject({
    code: 'NotEmpty',
  });
});

it.each([
  ['includes the commits in a WAL', `pragma journal_mode = wal; ${CREATE_NOTES}`],
  ['rolls back a hot journal', `${CREATE_NOTES}; pragma cache_size = 2; begin; delete from notes where rowid % 2 = 0`],
  ['accepts UTF-16', `pragma encoding = 'utf-16le'; ${CREATE_NOTES}`],
])('a restore %s, and does not modify the source', async (_, sql) => {
  const [file, dataDirectory] = [simulateCrashAfter(sql), temporaryDirectory()];
  const contents = () => readdirSync(join(file, '..')).map((name) => readFileSync(join(file, '..', name), 'base64'));
  const contentsBefore = contents();
  await restoreSqlite({ file, dataDirectory });
  expect(contents()).toEqual(contentsBefore);
  const db = await startSingleMember(dataDirectory);
  await db.execute("insert into notes values ('new')");
  expect(await queryColumn(db, 'select count(*) from notes')).toEqual([2_001]);
});

it.each<[string, (bytes: Buffer) => Uint8Array | string]>([
  ['empty', () => ''],
  ['not a database', () => 'This is not a database. '.repeat(50)],
  ['truncated', (bytes) => bytes.subarray(0, 20_000)],
  ['truncated inside its last page', (bytes) => bytes.subarray(0, -100)],
  ['partly zeroed', (bytes) => bytes.fill(0, 10 * 4096, 12 * 4096)],
])('a restore rejects a file that is %s, and leaves nothing behind', async (_, damage) => {
  const [file, existingDirectory] = [simulateCrashAfter(CREATE_NOTES), temporaryDirectory()];
  writeFileSync(file, damage(readFileSync(file)));
  for (const dataDirectory of [existingDirectory, join(existingDirectory, 'new')]) {
    await expect(restoreSqlite({ file, dataDirectory })).rejects.toMatchObject({ code: 'DamagedDatabase' });
  }
  expect([existsSync(existingDirectory), readdirSync(existingDirectory)]).toEqual([true, []]);
});

it('a backup fails if its path is used by a concurrent backup, or has a stray WAL file', async () => {
  const [db, file] = [await startSingleMember(), join(temporaryDirectory(), 'backup.sqlite')];
  await db.migrate(CREATE_NOTES);
  const outcomes = await Promise.allSettled([db.backup(file), db.backup(file)]);
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { code: 'NotEmpty' } }]);
  writeFileSync(`${file}2-wal`, 'of another database');
  await expect(db.backup(`${file}2`)).rejects.toMatchObject({ code: 'NotEmpty' });
});

it('a recovered member refuses a transaction at once, and its backup can be restored', async () => {
  const cluster = new SqliteCluster();
  const members = await cluster.startAll();
  await members[0].execute('create table notes as select 7');
  await Promise.all(members.map((member) => member.close()));
  const survivor = await cluster.start('a', { recover: true });
  await expect(survivor.execute('delete from notes')).rejects.toMatchObject({ code: 'Recovered' });
  const [file, dataDirectory] = [join(temporaryDirectory(), 'backup.sqlite'), temporaryDirectory()];
  await survivor.backup(file);
  await restoreSqlite({ file, dataDirectory });
  expect(await queryColumn(await startSingleMember(dataDirectory), 'select * from notes')).toEqual([7]);
});
