/** Writes each part of a new archive, and returns its `expected.json`. A writer may also save `DIRECTORY.backup`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type AddOptions, connect } from '@polder/client';
import { RegisterStore } from '@polder/client/express-session';
import type { Member, SessionToken } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import {
  createCommand,
  type MachineName,
  migrateFiles,
  migrateFunctions,
  readRows,
  startMachine,
  startSingleLedger,
  startSqlite,
} from './embedded-clusters.ts';
import {
  type ExpectedCompaction,
  type ExpectedJobSteps,
  type ExpectedMachine,
  type ExpectedMigrationFolder,
  type ExpectedMigrationList,
  type ExpectedQueues,
  type ExpectedRegisters,
  type ExpectedSessions,
  type ExpectedSkip,
  type ExpectedSqlite,
  type ExpectedSquash,
  type ExpectedStore,
  type ExpectedStoreToken,
  type ExpectedToken,
  encodeState,
  type StoreSetup,
} from './expected.ts';
import { PATIENT } from './members.ts';
import { connectToEtcdApi, mapToRecord, readStore, startStore } from './store-cluster.ts';
import { writeJobPatience, writeWorkflows } from './workflow-writers.ts';

const ONE = ['m1'];
const THREE = ['m1', 'm2', 'm3'];
const DECADES_SECONDS = 1_000_000_000;
const DECADES = `${DECADES_SECONDS}s` as const;
const LOGIN = { name: 'root', password: 'not a secret' };
const REGISTERS = { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } as const;
/** The log keeps so few entries that the rest of the store can only come from its file. */
const SHORT_LOG = { sizes: { snapshotEntries: 5, trailingEntries: 1 } };
/** The release's command, because `write-part.ts` redirects the package. */
const POLDER = fileURLToPath(new URL('../../cli/bin/polder.js', import.meta.resolve('@polder/client')));

async function saveBackup({ clientUrl }: Member, directory: string, login?: StoreSetup['login']): Promise<void> {
  const { host } = new URL(`${clientUrl}`);
  const args = [POLDER, 'snapshot', 'save', `${directory}.backup`, '--endpoints', host, '--member', host];
  await promisify(execFile)(process.execPath, login ? [...args, '--user', `${login.name}:${login.password}`] : args);
}

async function writeStore(directory: string, setup: StoreSetup, valueBytes = 10): Promise<ExpectedStore> {
  await using members = await startStore(directory, setup, SHORT_LOG);
  const [member] = members;
  const call = await connectToEtcdApi(member);
  await call('lease/grant', { ID: '7', TTL: DECADES_SECONDS });
  await call('kv/put', { key: btoa('leased'), lease: '7' });
  for (let count = 1; count <= 30; count++)
    await member.put(`key ${count % 7}`, Buffer.alloc(count * valueBytes, count));
  await member.put('k'.repeat(3_000), 'a long key');
  await call('kv/deleterange', { key: btoa('key 3') });
  await call('kv/compaction', { revision: '20' });
  if (setup.login) {
    await call('auth/user/add', setup.login);
    for (const name of ['root', 'reader']) await call('auth/role/add', { name });
    await call('auth/role/grant', { name: 'reader', perm: { permType: 'READ', key: btoa('leased') } });
    await call('auth/user/grant', { user: 'root', role: 'root' });
    await call('auth/enable');
  }
  await saveBackup(member, directory, setup.login);
  const store = await readStore(await connectToEtcdApi(member, setup.login), ['10', '20', '30']);
  return { ...setup, store, alarms: [] };
}

/** A member rejects `ttl` until it has learned that all others support it. */
async function waitForTtlSupport(members: readonly Member[]): Promise<void> {
  for (const member of members)
    await waitFor('support for ttl', () => member.registers.write('probe', '', { ttl: '1s' }).catch(() => null));
}

/** m3 stops early, so it still has the values that the others delete or let expire. */
async function writeRegisters(
  directory: string,
  setup: StoreSetup,
  hasCheckpoint: boolean,
): Promise<ExpectedRegisters> {
  await using members = await startStore(directory, setup);
  const [{ registers }] = members;
  await waitForTtlSupport(members);
  const session = { ...PATIENT, level: 'causal' as const, token: new Uint8Array() as Uint8Array };
  const track = async (write: Promise<{ readonly token: Uint8Array | null }>) => {
    session.token = (await write).token ?? session.token;
  };
  for (const key of ['kept', 'deleted', 'expired']) await track(registers.write(key, 'old', session));
  for (const value of ['bread', 'milk']) await track(registers.writeSibling('carts/ann', value, session));
  for (const member of members) await member.registers.read('kept', session);
  await members[2]?.close();
  await track(registers.delete('deleted', session));
  await track(registers.write('lasting', 'new', { ...session, ttl: DECADES }));
  // A checkpoint replaces the first segment of the log.
  while (hasCheckpoint && existsSync(join(directory, 'm1/registers/log-1.wal')))
    await track(registers.write('filler', Buffer.alloc(256 * 1024), { ...session, copies: 2 }));
  await track(registers.delete('filler', session));
  await track(registers.write('expired', 'new', { ...session, ttl: '1s' }));
  await waitFor('a register to expire', async () => (await registers.read('expired')).value === null);
  if (hasCheckpoint) await saveBackup(members[0], directory);
  const values = { kept: btoa('old'), lasting: btoa('new'), deleted: null, expired: null };
  const token = Buffer.from(session.token).toString('base64');
  return { ...setup, values, siblings: { 'carts/ann': ['bread', 'milk'] }, token };
}

/** m3 stops early, so it misses the logout. */
async function writeSessions(directory: string): Promise<ExpectedSessions> {
  const setup = { options: { cluster: 'sessions' }, names: THREE };
  await using members = await startStore(directory, setup);
  await waitForTtlSupport(members);
  await using store = await connect([`${members[0].clientUrl}`], { timeout: '60s' });
  // A save is kept for twice its `ttl`.
  const options = { ttl: DECADES_SECONDS / 2, maxLifetime: DECADES, timeout: '60s' } as const;
  const sessions = new RegisterStore(store.registers, options);
  const createSession = (user: string) => ({ cookie: { originalMaxAge: null }, user });
  const live = { saved: createSession('ann'), 'escaped/ïd': createSession('bob') };
  const loggedOut = { destroyed: createSession('cem') };
  for (const [id, data] of Object.entries({ ...live, ...loggedOut })) await sessions.set(id, data);
  // A nested object that a later save adds is recorded in `assignments`.
  const nested = { ...createSession('eve'), cart: { tulips: 2 } };
  await sessions.set('nested', createSession('eve'));
  await sessions.set('nested', nested);
  // This save expires, so the session survives only through its touch and the copy that the touch writes.
  const touched = createSession('dee');
  await new RegisterStore(store.registers, { ...options, ttl: 5 }).set('touched', touched);
  await sessions.touch('touched', touched);
  const hasExpired = async () => (await members[0].registers.read('sess:touched/saved')).value === null;
  await waitFor('the save to expire', hasExpired);
  await members[2]?.close();
  await sessions.destroy('destroyed');
  await saveBackup(members[0], directory);
  return { ...setup, live: { ...live, nested, touched }, loggedOut };
}

async function writeRaft(directory: string): Promise<ExpectedStore & ExpectedRegisters> {
  const setup = { options: { cluster: 'raft', registers: REGISTERS }, names: THREE };
  const registers = await writeRegisters(directory, setup, false);
  return { ...registers, ...(await writeStore(directory, { ...setup, login: LOGIN })) };
}

/** Damages the tail of m1's log, and lets m1 recover without peers that could clear the mark. */
async function writeSuspectLog(directory: string): Promise<ExpectedStore> {
  const expected = await writeStore(directory, { options: { cluster: 'suspect' }, names: THREE });
  appendFileSync(join(directory, 'm1/log-1.wal'), Buffer.alloc(512, 0xa5));
  await using _alone = await startStore(directory, expected, { only: ONE });
  await waitFor('the mark', () => existsSync(join(directory, 'm1/damaged-log-tail')));
  return expected;
}

/** Writes once per check of the schedule, until the oldest revision of its window is ahead of the first compaction. */
async function writeCompactionProgress(directory: string): Promise<ExpectedCompaction> {
  const setup = { options: { cluster: 'compaction', autoCompactionRetention: '30s' }, names: ONE };
  const file = join(directory, 'm1/auto-compaction');
  const readWindow = (): number[] => JSON.parse(readFileSync(file, 'utf8').split('\n')[1] ?? '').revisions;
  await using members = await startStore(directory, setup);
  const [member] = members;
  const call = await connectToEtcdApi(member);
  await waitFor('the progress', () => existsSync(file));
  for (;;) {
    const { revision } = await member.put('key', 'value', PATIENT);
    const [oldest = 0] = readWindow();
    if (oldest > 3) {
      const outdatedRevision = oldest - 1;
      // This throws if the release has compacted the revision itself.
      await call('kv/range', { key: btoa('key'), revision: outdatedRevision });
      return { ...setup, outdatedRevision, retainedRevision: revision - 1 };
    }
    await waitFor('the next check', () => readWindow().includes(revision));
  }
}

/** Returns the token of a session that has just been given an operation, before any I/O can complete it. */
async function readPendingToken(session: { readonly token: SessionToken }): Promise<SessionToken> {
  await new Promise((resolve) => process.nextTick(resolve));
  assert(session.token.pending !== undefined, 'The operation is not pending.');
  return session.token;
}

async function writeStoreToken(directory: string): Promise<ExpectedStoreToken> {
  const setup = { options: { cluster: 'token' }, names: ONE };
  await using members = await startStore(directory, setup);
  const session = await members[0].session();
  await session.put('order', 'placed', PATIENT);
  const operation = { key: 'order', value: 'paid' };
  const putting = session.put(operation.key, operation.value, PATIENT);
  const token = await readPendingToken(session);
  return { ...setup, token, operation, result: (await putting).revision };
}

async function writeLedgerToken(directory: string): Promise<ExpectedToken<unknown>> {
  await using members = await startMachine('ledger', directory);
  const session = await members[0].session();
  await session.propose(createCommand('ledger', 1), PATIENT);
  const operation = createCommand('ledger', 2);
  const proposing = session.propose(operation, PATIENT);
  const token = await readPendingToken(session);
  return { token, operation, result: (await proposing) as number };
}

/** Leaves the member and a worker running, so that the worker dies in the middle of a job. */
async function writeQueues(directory: string): Promise<ExpectedQueues> {
  const setup = { options: { cluster: 'queues' }, names: ONE };
  const [{ clientUrl }] = await startStore(directory, setup);
  const queue = (await connect([`${clientUrl}`], { prefix: 'shop/', timeout: '60s' })).queue('mail');
  const add = async (id: string, options?: AddOptions) => {
    await queue.add({ id }, { ...options, id });
    return { id, value: JSON.stringify({ id }) };
  };
  const failed = [{ ...(await add('failed')), error: 'no such address' }];
  const ready = [{ ...(await add('ann 1', { key: 'ann' })), attempt: 2 }];
  const running = Promise.withResolvers<void>();
  const handler = ({ id }: { id: string }) => {
    // The queue stores the stack, which must not name the paths of this machine.
    if (id === 'failed') throw Object.assign(new Error('no such address'), { stack: '' });
    running.resolve();
    return new Promise(() => undefined);
  };
  void queue.work(handler, { concurrency: 1, retry: () => null });
  await running.promise;
  await waitFor('the failed job', async () => (await queue.failed()).length === 1);
  await queue.pause();
  for (const number of [2, 3]) {
    ready.push({ ...(await add(`ann ${number}`, { key: 'ann' })), attempt: 1 });
    for (const priority of ['low', 'normal', 'high'] as const)
      ready.push({ ...(await add(`${priority} ${number}`, { priority })), attempt: 1 });
  }
  const delayed = [await add('delayed', { after: DECADES })];
  const byPriority = ['high 2', 'high 3', 'normal 2', 'normal 3', 'low 2', 'low 3'];
  const mail = { isPaused: true, ready, delayed, failed, sequences: [['ann 1', 'ann 2', 'ann 3'], byPriority] };
  return { ...setup, prefix: 'shop/', queues: { mail } };
}

/** After its first step, one job is dead-lettered, and the other dies with its worker. */
async function writeJobSteps(directory: string): Promise<ExpectedJobSteps> {
  const setup = { options: { cluster: 'steps' }, names: ONE };
  const [{ clientUrl }] = await startStore(directory, setup);
  const queue = (await connect([`${clientUrl}`], { timeout: '60s' })).queue('orders');
  const receipts: Record<string, string> = {};
  const running = Promise.withResolvers<void>();
  for (const id of ['failed', 'running']) await queue.add(null, { id });
  void queue.work(
    async (job) => {
      receipts[job.id] = await job.step('charge', () => `receipt of ${job.id}`);
      if (job.id === 'failed') throw Object.assign(new Error('out of stock'), { stack: '' });
      running.resolve();
      await new Promise(() => undefined);
    },
    { concurrency: 1, retry: () => null },
  );
  await running.promise;
  await waitFor('the failed job', async () => (await queue.failed()).length === 1);
  return { ...setup, receipts };
}

/**
 * Returns the keys of a queue in the second layout, after a worker has converted the first two jobs of each group. Both
 * wait for a retry with a named slot. No old key is left of `ann`, and `bob` has an old backlog.
 */
async function writeHalfConvertedQueue(directory: string): Promise<{ entries: string[][]; capturedAtMs: number }> {
  const [{ clientUrl }] = await startStore(temporaryDirectory(), { options: { cluster: 'queues' }, names: ONE });
  const store = await connect([`${clientUrl}`], { timeout: '60s' });
  const queue = store.queue('mail');
  // Producers use the second layout while a worker of that layout is registered.
  await store.put('queues/mail/workers/5ea0', '');
  for (const id of ['ann 1', 'ann 2', 'bob 1', 'bob 2', 'bob 3', 'bob 4'])
    await queue.add(id, { id, key: id.slice(0, 3), concurrency: 2 });
  await store.delete('queues/mail/workers/5ea0');
  const stopController = new AbortController();
  let failures = 0;
  const handler = () => {
    if (++failures === 4) stopController.abort();
    throw Object.assign(new Error('no such address'), { stack: '' });
  };
  await queue.work(handler, { retry: () => '1h', signal: stopController.signal });
  for (const id of ['ann 3', 'ann 4']) await queue.add(id, { id, key: 'ann', concurrency: 2 });
  mkdirSync(directory);
  const { entries } = await store.range({ prefix: 'queues/' });
  return { entries: entries.map(({ key, text }) => [key, text]), capturedAtMs: Date.now() };
}

/** Leaves a snapshot and later commands. With `isKilled`, it leaves the members running. */
async function writeMachine(directory: string, machine: MachineName, isKilled = false): Promise<ExpectedMachine> {
  const shared = { date: new Date(86_400_000), buffer: Buffer.from('key') };
  const kept = {
    numbers: [Number.NaN, -Infinity],
    pattern: /a+/g,
    bytes: new BigInt64Array([-1n]),
    twice: [shared, shared],
    cycle: {},
  };
  kept.cycle = kept;
  const members = await startMachine(machine, directory, kept);
  for (let number = 1; number <= 30; number++) {
    await members[0].propose(createCommand(machine, number), PATIENT);
    if (number === 25) await Promise.all(members.map((member) => member.snapshot(PATIENT)));
  }
  const state = await members[0].read(encodeState, PATIENT);
  if (isKilled) return { state };
  await members[0].backup(`${directory}.backup`, PATIENT);
  await members[Symbol.asyncDispose]();
  return { state };
}

/** The ledger's `apply` throws for the command null, which stops the member until that entry is skipped. */
async function writeSkippedEntry(directory: string): Promise<ExpectedSkip> {
  const stopping = await startSingleLedger(directory);
  const { stopped } = stopping;
  await stopping.propose({ who: 'ann', pay: 1 }, PATIENT);
  const skipEntries = [stopping.status().appliedIndex + 1];
  await Promise.allSettled([stopping.propose(null as never, PATIENT), stopped]);
  await using member = await startSingleLedger(directory, skipEntries);
  await member.propose({ who: 'ann', pay: 2 }, PATIENT);
  assert(existsSync(join(directory, 'a/skipped-entries')), 'No entry was skipped.');
  return { skipEntries, state: await member.read(encodeState, PATIENT) };
}

async function writeSqlite(directory: string, isKilled = false): Promise<ExpectedSqlite> {
  const members = await startSqlite(directory);
  const [db] = members;
  const migrations = [
    `create table orders (id integer primary key autoincrement, note text, cents integer, receipt blob);
    create virtual table notes using fts5(note, content = 'orders', content_rowid = 'id');
    create trigger indexed after insert on orders begin insert into notes (rowid, note) values (new.id, new.note); end;`,
    'alter table orders add column paid integer',
  ];
  const insert = "insert into orders (note, cents, receipt) values ('tulips', 250, randomblob(8))";
  for (const migration of migrations) {
    await db.migrate(migration, PATIENT);
    await Promise.all(members.map((member) => member.snapshot(PATIENT)));
    for (let count = 0; count < 10; count++) await db.execute(insert, [], PATIENT);
  }
  const queries = ['select id, note, cents, hex(receipt) from orders', "select rowid from notes('tulips')"];
  const rows = await mapToRecord(queries, (query) => readRows(db, query));
  // Members commit their files for a read, so after a kill this last write is only in their logs.
  await db.execute("update sqlite_sequence set seq = 99 where name = 'orders'", [], PATIENT);
  if (!isKilled) {
    await db.backup(`${directory}.backup`, PATIENT);
    await members[Symbol.asyncDispose]();
  }
  return { migrations, rows, insert, nextId: 100 };
}

async function writeMigrationFolder(directory: string): Promise<ExpectedMigrationFolder> {
  await using members = await startSqlite(directory);
  const files = {
    '10_create.sql': 'create table steps (number integer); insert into steps values (10);',
    '20_insert.sql': 'insert into steps values (20);',
  };
  await migrateFiles(members[0], files);
  return { files, steps: await readRows(members[0], 'select * from steps') };
}

/** Each migration is also recorded as `list:NAME`. */
async function writeMigrationList(directory: string): Promise<ExpectedMigrationList> {
  await using members = await startSqlite(directory);
  const names = ['first', 'second'];
  await migrateFunctions(members[0], names);
  return { names };
}

/** The successor is also recorded as `adopted:NAME`. */
async function writeSquash(directory: string): Promise<ExpectedSquash> {
  const first = { name: 'first', sql: 'create table first (id integer)' };
  const squash = { name: 'squash', sql: `${first.sql}; create table second (id integer)` };
  {
    await using members = await startSqlite(directory);
    await members[0].migrate([first], PATIENT);
  }
  await using members = await startSqlite(directory);
  await members[0].migrate([squash], { ...PATIENT, replaced: { first: squash.name } });
  return { squash };
}

export const PART_WRITERS: Readonly<Record<string, (directory: string) => Promise<object>>> = {
  raft: writeRaft,
  paxos: (directory) => writeStore(directory, { options: { cluster: 'paxos', consensus: 'paxos' }, names: THREE }),
  memory: (directory) => writeStore(directory, { options: { cluster: 'memory', storage: 'memory' }, names: ONE }),
  'large-values': (directory) => writeStore(directory, { options: { cluster: 'large' }, names: ONE }, 2_000),
  'suspect-log': writeSuspectLog,
  'auto-compaction': writeCompactionProgress,
  'store-token': writeStoreToken,
  registers: (directory) =>
    writeRegisters(directory, { options: { cluster: 'registers', registers: REGISTERS }, names: THREE }, true),
  sessions: writeSessions,
  queues: writeQueues,
  'job-steps': writeJobSteps,
  workflows: writeWorkflows,
  'job-patience': writeJobPatience,
  'half-converted-queue': writeHalfConvertedQueue,
  ledger: (directory) => writeMachine(directory, 'ledger'),
  'ledger-token': writeLedgerToken,
  'ledger-skipped': writeSkippedEntry,
  journal: (directory) => writeMachine(directory, 'journal'),
  'journal-killed': (directory) => writeMachine(directory, 'journal', true),
  inventory: (directory) => writeMachine(directory, 'inventory'),
  sqlite: (directory) => writeSqlite(directory),
  'sqlite-killed': (directory) => writeSqlite(directory, true),
  'sqlite-folder': writeMigrationFolder,
  'sqlite-list': writeMigrationList,
  'sqlite-squash': writeSquash,
};
