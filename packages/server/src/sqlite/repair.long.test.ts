import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { numbersCte, queryColumn, SqliteCluster, startSingleMember } from '../../test/sqlite/cluster.ts';
import { type ReplicatedSqlite, replicatedSqlite } from './index.ts';

const SCHEMA = `create table accounts (note text); insert into accounts values ('balance=1000'); create table others (n); ${numbersCte(5)} insert into others select i from n`;
const SELECT_NOTES = 'select note from accounts';

/**
 * Flips one bit, which turns `balance=1000` into `balance=9000`. A child process does it, because closing the file in
 * this process would drop the member's POSIX locks.
 */
function flipBit(path: string): void {
  const program = `const fs = require('node:fs'); const at = fs.readFileSync(process.argv[1]).lastIndexOf('balance=1000');
    if (at < 0) process.exit(1); fs.writeSync(fs.openSync(process.argv[1], 'r+'), '9', at + 8)`;
  expect(spawnSync(process.execPath, ['-e', program, path]).status).toBe(0);
}

function editWithSqlite(path: string): void {
  const database = new DatabaseSync(path);
  database.exec("update accounts set note = 'edited'");
  database.close();
}

async function startWithData() {
  const cluster = new SqliteCluster();
  const members = await cluster.startAll();
  await members[0].migrate(SCHEMA);
  for (const db of members) await queryColumn(db, SELECT_NOTES);
  const isQuarantined = (db: ReplicatedSqlite): boolean =>
    existsSync(join(cluster.directoryOf(db.name), 'damaged-store'));
  return { cluster, all: members, isQuarantined };
}

describe('a member fetches the database again if its data was damaged while it was stopped', () => {
  it.each<[string, (path: string) => void]>([
    ['after a flipped bit', flipBit],
    ['after a write by another program', editWithSqlite],
    ['if the file is truncated', (path) => truncateSync(path, 4096)],
    ['if the file is gone', (path) => rmSync(path)],
    ['if its state file is damaged', (path) => truncateSync(join(path, '../state'), 20)],
  ])('%s', async (_, damage) => {
    const { cluster, all, isQuarantined } = await startWithData();
    const { file, name } = all[2];
    await all[2].snapshot();
    await all[2].close();
    damage(file);
    const restarted = await cluster.start(name);
    expect(await queryColumn(restarted, SELECT_NOTES)).toEqual(['balance=1000']);
    expect(isQuarantined(restarted)).toBe(true);
    await restarted.execute('delete from accounts');
    expect(await queryColumn(all[1], SELECT_NOTES)).toEqual([]);
  });
});

it.each([
  ['leader', 0],
  ['follower', 1],
] as const)(
  'a running %s detects and repairs a flipped bit, even in a page that no write touches',
  async (_, index) => {
    const { all, isQuarantined } = await startWithData();
    flipBit(`${all[index].file}-wal`);
    await expect.poll(() => isQuarantined(all[index])).toBe(true);
    await all[index].execute('insert into others values (6)');
    for (const db of all) expect(await queryColumn(db, SELECT_NOTES)).toEqual(['balance=1000']);
  },
);

it('an error in the migrations table fails the call, but does not stop the member', async () => {
  const db = await startSingleMember();
  await db.migrate(SCHEMA);
  const { prepare } = DatabaseSync.prototype;
  const spy = vi.spyOn(DatabaseSync.prototype, 'prepare').mockImplementation(function (this: DatabaseSync, ...args) {
    if (args[0].includes('from polder_migrations')) throw new Error('database disk image is malformed');
    return prepare.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
  await expect(db.migrate(SCHEMA)).rejects.toThrow(/malformed/);
  expect(await queryColumn(db, SELECT_NOTES)).toEqual(['balance=1000']);
});

it('damage in the private working copy (shadow) is not replicated by a transaction or a migration', async () => {
  const { all } = await startWithData();
  const shadow = join(all[0].file, '../shadow.db');
  flipBit(shadow);
  await all[0].migrate({ name: 'delete', sql: 'delete from others' });
  flipBit(shadow);
  await all[0].execute('create table copies as select note as copy from accounts');
  expect(await queryColumn(all[1], 'select copy from copies')).toEqual(['balance=1000']);
  await all[0].migrate({ name: 'drop', sql: 'drop table copies; vacuum' });
  // Restore the modification time, because bit rot does not change it.
  const timestampFile = join(temporaryDirectory(), 'stamp');
  spawnSync('touch', ['-r', shadow, timestampFile]);
  flipBit(shadow);
  spawnSync('touch', ['-r', timestampFile, shadow]);
  await all[0].execute("insert into accounts values ('second')");
  for (const db of all) expect(await queryColumn(db, SELECT_NOTES)).toEqual(['balance=1000', 'second']);
});

it('a backup of a damaged database fails and writes no file', async () => {
  const db = await startSingleMember();
  await db.migrate(SCHEMA);
  flipBit(`${db.file}-wal`);
  const backup = join(temporaryDirectory(), 'backup.sqlite');
  await expect(db.backup(backup, { local: true })).rejects.toMatchObject({ code: 'CorruptStore' });
  expect(existsSync(backup)).toBe(false);
});

it('a single member fails to start if its file was edited, and the error suggests restoreSqlite', async () => {
  const dataDirectory = temporaryDirectory();
  const db = await startSingleMember(dataDirectory);
  await db.migrate(SCHEMA);
  await db.snapshot();
  const { file } = db;
  await db.close();
  editWithSqlite(file);
  await expect(replicatedSqlite({ dataDirectory })).rejects.toMatchObject({
    code: 'CorruptStore',
    message: expect.stringContaining('restoreSqlite'),
  });
});
