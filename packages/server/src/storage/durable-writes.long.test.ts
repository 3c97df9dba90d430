/**
 * Checks every operation that writes files other than the log. When the operation returns, its files must be durable
 * and accessible only to their owner.
 */
import { renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@polder/core/internal';
import { encodeKvRequest, KvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { findUnsyncedAfter, listExposedFiles } from '@polder/test-support/written-files';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AuthCache } from '../api/auth/auth-cache.ts';
import { startMember } from '../embed/member/member.ts';
import { restoreReplicated } from '../embed/state-machine/backup.ts';
import { type Replicated, startReplicated } from '../embed/state-machine/replicated.ts';
import { type ReplicatedSqlite, replicatedSqlite, restoreSqlite } from '../sqlite/index.ts';
import { writeEtcdFile } from './backup/etcd-file.ts';
import { FileDisk } from './disk/file-disk.ts';
import { LmdbEngine } from './lmdb-engine.ts';
import { restoreMember } from './restore/restore-member.ts';

const OWNER = { cluster: 'polder', member: 'm1', state: 'store' } as const;
/** Files that are recreated at every start. */
const TRANSIENT_FILES = /lock|-shm$/;

const backups = { store: '', counter: '', sqlite: '' };
let counter: Replicated<number, number, number>;
let db: ReplicatedSqlite;

beforeAll(async () => {
  const directory = temporaryDirectory();
  for (const name of ['store', 'counter', 'sqlite'] as const) backups[name] = join(directory, name);
  const stateMachine = () => ({ apply: () => 1, snapshot: () => 1, restore: () => undefined, view: () => 1 });
  counter = await startReplicated<number, number, number, number>({ stateMachine });
  await counter.propose(1);
  await counter.backup(backups.counter);

  db = await replicatedSqlite({ dataDirectory: join(directory, 'db') });
  await db.migrate('create table seats (id integer primary key)');
  await db.backup(backups.sqlite);

  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  await member.put('key', 'value');
  const response = await fetch(new URL('/polder/snapshot', member.clientUrl ?? ''));
  writeFileSync(backups.store, await response.bytes());
  await member.close();
});

afterAll(() => Promise.all([counter.close(), db.close()]));

function createEnabledAuth(): KvStateMachine['auth'] {
  const machine = new KvStateMachine();
  for (const command of [
    { do: 'addUser', user: 'root', password: utf8('#') },
    { do: 'grantRole', user: 'root', role: 'root' },
    { do: 'enable' },
  ] as const) {
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    machine.apply({ term: 1, index, origin, command: encodeKvRequest({ type: 'auth', command }) });
  }
  return machine.auth;
}

const WRITES: Record<string, (directory: string) => unknown> = {
  'a new data directory with missing parent directories': async (directory) =>
    (await FileDisk.open(join(directory, 'new', 'data'), OWNER)).close(),
  'the stored users': (directory) => new AuthCache(directory).save(createEnabledAuth()),
  'a backup of a state machine': (directory) => counter.backup(join(directory, 'backup')),
  'a restored state machine': (directory) =>
    restoreReplicated({ file: backups.counter, dataDirectory: join(directory, 'data') }),
  'a restored store': (directory) =>
    restoreMember({ file: backups.store, dataDirectory: join(directory, 'data'), cluster: 'polder', member: 'm1' }),
  'a backup of a SQLite database': (directory) => db.backup(join(directory, 'backup')),
  'a restored SQLite database': (directory) =>
    restoreSqlite({ file: backups.sqlite, dataDirectory: join(directory, 'data') }),
  'a backup converted for etcd': (directory) => writeEtcdFile(backups.store, join(directory, 'snapshot.db')),
};

/** LMDB syncs its file in native code, which `findUnsyncedAfter` cannot observe. */
const LMDB_CONTENT = /store-\d+-\d+: its content/;

describe.each(Object.entries(WRITES))('%s', (_, write) => {
  test('the files survive a power loss', async () => {
    const directory = temporaryDirectory();
    const unsynced = await findUnsyncedAfter(directory, () => write(directory), TRANSIENT_FILES);
    expect(unsynced.filter((each) => !LMDB_CONTENT.test(each))).toEqual([]);
  });

  test('the files are not accessible to other users', async () => {
    const directory = temporaryDirectory();
    await write(directory);
    expect(listExposedFiles(directory)).toEqual([]);
  });
});

test('a new data directory, and any parent directory created for it, is private', async () => {
  const parent = join(temporaryDirectory(), 'new');
  await (await FileDisk.open(join(parent, 'data'), OWNER)).close();
  expect([parent, join(parent, 'data')].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o700]);
});

test('opening a store syncs what an earlier process may have left unsynced', async () => {
  const directory = temporaryDirectory();
  const options = { path: join(directory, 'store'), owner: 'm1', trees: ['tree'], onResult: () => undefined };
  const openAndClose = async () => (await LmdbEngine.open(options)).close();
  await openAndClose();
  expect(await findUnsyncedAfter(directory, openAndClose, TRANSIENT_FILES)).toEqual([]);
});

test('findUnsyncedAfter reports a file that is written and renamed without any fsync', async () => {
  const directory = temporaryDirectory();
  const write = (): void => {
    writeFileSync(join(directory, 'draft'), 'content');
    renameSync(join(directory, 'draft'), join(directory, 'file'));
  };
  expect(await findUnsyncedAfter(directory, write)).toEqual([
    'draft: renamed before its content was synced',
    'file: its directory was not synced',
    'file: its content was not synced',
  ]);
});
