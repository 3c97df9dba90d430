/**
 * Tests the simulated PostgreSQL server. A *conversation* is a named client script in conversations.mjs.
 * Running one returns the lines that it printed.
 */
import { type FaultSource, seconds } from '@polder/core/simulation';
import { beforeAll, describe, expect, it } from 'vitest';
import { CONVERSATIONS_FIXTURE, createConversationRunner } from '../../../test/databases/postgres/conversations.ts';
import { program } from '../../node/program.ts';
import { type Postgres, postgres } from './postgres.ts';

const schema = `
  create extension pgcrypto;
  create table items as select 1 n;
  create function add_item(int) returns void language sql as 'insert into items values ($1)';
  create function lock_nowait() returns int language sql as 'select n from items for update nowait';
  create table shows (id int primary key, hall int);
  insert into shows values (1, 1);
  create table bookings (show int references shows);
  create table audit (id serial, note text, at timestamptz default now());
  create table stamped (id uuid default uuidv7());
  create unlogged table scratch as select 1 n`;

const extensions = ['intarray'];

let db: Postgres;
let runConversation: Awaited<ReturnType<typeof createConversationRunner>>;

beforeAll(async () => {
  db = postgres({ schema, extensions });
  runConversation = await createConversationRunner(db);
});

/** Returns a fault source that injects these steps once, at the first opportunity. */
function injectOnce(steps: ReturnType<FaultSource['plan']>): FaultSource[] {
  const pendingPlans = [steps];
  return [{ name: 'once', weight: 1, plan: () => pendingPlans.pop() ?? [] }];
}

const formatRows = (...numbers: number[]): string =>
  JSON.stringify(['SELECT', numbers.length, numbers.map((n) => ({ n }))]);

it('gives the same results for a seed, regardless of earlier runs and of the engine instance', async () => {
  const sql = [
    'create table t as select n, random() r from generate_series(1, 50000) n',
    `select 't'::regclass::oid, txid_current(), now(), clock_timestamp(), gen_random_uuid(), gen_random_bytes(4)`,
    'select sum(r), max(ctid) from (select *, ctid from t order by r) sorted',
    'checkpoint',
    'drop table items',
  ].join('\n');
  const first = await runConversation('statements', { sql, seed: 5 });
  expect(first.join()).toMatch(/^\["SELECT",50000.*"txid_current".*"sum".*CHECKPOINT.*DROP.*done/);
  expect(await runConversation('statements', { sql, seed: 6 })).not.toEqual(first);
  await runConversation('Postgres.js: pipelines, transactions, cursors and listening');
  await runConversation('statements', { sql: 'vacuum full\nbegin; delete from items' });
  expect(await runConversation('statements', { sql, seed: 5 })).toEqual(first);
  const runOnNewEngine = await createConversationRunner(postgres({ schema, extensions }));
  expect(await runOnNewEngine('statements', { sql, seed: 5 })).toEqual(first);
});

it('lets each run create the common extensions and those listed in the options', async () => {
  const sql = `create extension "uuid-ossp"\ncreate extension citext; create extension intarray\nselect length(uuid_generate_v4()::text) n where 'a'::citext = 'A'`;
  for (const seed of [1, 2]) expect(await runConversation('statements', { sql, seed })).toContain(formatRows(36));
});

it('runs a list of migrations, each in one transaction if possible', async () => {
  const migrations = [
    `create type size as enum ('s'); create table t (n int primary key, next int references t initially deferred, size size);
     insert into t values (1, 2); insert into t values (2, 1); set search_path = ''`,
    `alter type size add value 'm'; update t set size = 'm' where n = 2; create index concurrently on t (size)`,
  ];
  const runOnMigratedSchema = await createConversationRunner(postgres({ schema: migrations }));
  expect(await runOnMigratedSchema('statements', { sql: `select n from t where size = 'm'` })).toContain(formatRows(2));
});

it('serves clients that request TLS', async () => {
  expect(await runConversation('encryption')).toEqual([formatRows(1), '[[{"n":2}]]', '["done"]']);
});

it.each([true, false])('keeps what was committed, and nothing else, after a crash (power loss: %s)', async (power) => {
  const faults = injectOnce([
    { afterUs: seconds(0.5), act: { type: 'crash', member: 2, power } },
    { afterUs: seconds(0.6), act: { type: 'restart', member: 2 } },
  ]);
  const lines = await runConversation('restart', { faults });
  expect(lines.slice(-4, -1)).toEqual([formatRows(1, 2), formatRows(), '["SELECT",1,[{"pg_try_advisory_lock":true}]]']);
});

it('returns to the initial schema after its disk is wiped', async () => {
  const faults = injectOnce([
    { afterUs: seconds(0.5), act: { type: 'wipe', member: 2 } },
    { afterUs: seconds(0.6), act: { type: 'restart', member: 2 } },
  ]);
  expect((await runConversation('restart', { faults })).slice(-4, -2)).toEqual([formatRows(1), formatRows(1)]);
});

describe.each(['begin\ninsert into items values (2)\ncommit', 'insert into items values (2)'])(
  'lostCommit: %j',
  (sql) => {
    it.each([
      ['before', 0, formatRows(1)],
      ['after', 1, formatRows(1, 2)],
    ])('resets the connection %s the commit takes effect', async (_timing, randomValue, expectedRows) => {
      const faults = injectOnce(db.lostCommit().plan(null as never, () => randomValue));
      expect((await runConversation('lost commits', { sql, faults })).slice(-3, -1)).toEqual([
        '["ECONNRESET","read ECONNRESET"]',
        expectedRows,
      ]);
    });
  },
);

it('the lostCommit fault hits a SELECT that writes, but not a read-only SELECT', async () => {
  const faults = injectOnce(db.lostCommit().plan(null as never, () => 1));
  const lines = await runConversation('lost commits', { sql: 'select 7 n\nselect add_item(2)', faults });
  expect(lines.slice(0, -1)).toEqual([formatRows(7), '["ECONNRESET","read ECONNRESET"]', formatRows(1, 2)]);
});

it.each([
  ['prepare p as select 1', '`PREPARE`'],
  ['discard all', '`DISCARD ALL`'],
  ['create database other', '`CREATE DATABASE`'],
  ['copy items from stdin', '`COPY FROM STDIN`'],
  ['select * from pg_stat_activity', '`pg_stat_activity`'],
  [`select * from pg_locks where locktype = 'advisory'`, '`pg_locks`'],
  ['create temp table t (n int)\nselect 1', 'The temporary table t,'],
  ['declare c cursor with hold for select 1\nselect 1', 'The cursor c WITH HOLD,'],
  [`create sequence s; select nextval('s')\nselect 1\nselect currval('s')`, '`currval` or `lastval`'],
  [`select convert_to('ä', 'LATIN2')`, 'The library that'],
  [`do $$ begin listen jobs; end $$`, '`LISTEN` inside'],
])('rejects %j and names the unsupported feature', async (sql, name) => {
  expect((await runConversation('statements', { sql })).at(-1)).toContain(`NotSimulated: ${name}`);
});

// Connections share one engine, so an open transaction is suspended while another connection runs, and then replayed.
it.each([
  ['begin; insert into items select max(n) + 1 from items', 'writes different rows'],
  ['begin; delete from items', '`begin; delete from items` has a different result'],
  ['begin; select txid_current()', '`begin; select txid_current()` has a different result'],
  [`begin; update shows set id = id; select pg_notify('c', count(*)::text) from items`, 'a different notification'],
  [
    `begin; update shows set id = id; select set_config('app.n', count(*)::text, true) from items`,
    'has a different result',
  ],
  ['begin; do $$ begin delete from items; end $$', 'deletes different rows'],
  ['begin; declare c cursor for table items', 'it has a cursor'],
])('rejects %j and explains why, if it cannot be replayed after a concurrent write', async (firstSql, reason) => {
  const lastLine = (
    await runConversation('statements', { sql: `${firstSql}\ninsert into items values (7)\ntable items` })
  ).at(-1);
  expect(lastLine).toContain('NotSimulated: A transaction that stays open while other connections work');
  expect(lastLine).toContain(reason);
});

it('rejects a DO block that commits and then waits for a lock, instead of running it twice', async () => {
  const block = 'do $$ begin insert into items values (7); commit; update shows set id = id; end $$';
  const lines = await runConversation('statements', { sql: `begin; update shows set id = id\n${block}` });
  expect(lines.at(-1)).toContain('NotSimulated: A procedure or a transaction that may have committed');
});

it.each([0, 1])(
  'the lostCommit fault hits the commit of a suspended transaction (random value %i)',
  async (randomValue) => {
    const faults = injectOnce(db.lostCommit().plan(null as never, () => randomValue));
    const lines = await runConversation('statements', {
      sql: 'select pg_sleep(0.5)\nselect 1\nbegin; select add_item(2)\ntable items\ncommit\ntable items',
      faults,
    });
    expect(lines.slice(-4, -1)).toEqual([
      formatRows(1),
      '["ECONNRESET","read ECONNRESET"]',
      randomValue ? formatRows(1, 2) : formatRows(1),
    ]);
  },
);

it.each([
  ['select n from items for update nowait', '55P03'],
  ['select lock_nowait()', '55P03'],
  ['select n from items for update skip locked', formatRows()],
  ['select pg_try_advisory_xact_lock(1)::int n', formatRows(0)],
  ['set lock_timeout = 20\ndelete from items', '55P03'],
  [`begin; set local statement_timeout to '20ms'\ndelete from items`, '57014'],
  [`begin; select set_config('lock_timeout', '20', true)\ndelete from items`, '55P03'],
])('%j observes a lock that is held for only 50 ms', async (sql, outcome) => {
  expect((await runConversation('a short lock', { sql })).at(-2)).toContain(outcome);
});

describe('two transactions that book the last seat', () => {
  const REPEATABLE_READ = 'begin isolation level repeatable read';

  async function collectOutcomes(sql: string): Promise<string[]> {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 8; seed++) outcomes.add((await runConversation('booking', { sql, seed })).join());
    return [...outcomes];
  }

  it.each([
    REPEATABLE_READ,
    `${REPEATABLE_READ}\nselect from shows where id = 1 for update`,
    'begin\nselect * from "shows" where "shows"."id" = 1 limit 1 for share',
    `begin\ninsert into audit (note) values ('select (1)') returning id`,
  ])('when both start with %j, some seed from 1 to 8 books the seat twice', async (sql) => {
    expect(await collectOutcomes(sql)).toContain('[2],["done"]');
  });

  it.each([
    'begin\nselect from shows where id = 1 for update',
    `begin\ninsert into audit (note) values ('')\nupdate shows set hall = hall + 1 where id = 1`,
    'begin\ninsert into audit (note) select count(*) from bookings',
    'begin\ninsert into stamped default values returning id',
    'begin\nselect from shows where hall = 1 for share',
  ])('when both start with %j, they run serially and without errors for seeds 1 to 8', async (sql) => {
    expect(await collectOutcomes(sql)).toEqual(['[1],["done"]']);
  });
});

it('reports the source line of a query that waits for a lock', async () => {
  const report = (await runConversation('a pool that waits for its own transaction', { returnsReport: true })).join(
    '\n',
  );
  const [, line] = /runs `update items set n = \$1.*the lock is taken` \(.*?:(\d+)\)/.exec(report) ?? [];
  expect(report).toMatch(new RegExp(`:${line} +await pool.query`));
  expect(report).not.toMatch(/bytes|\\0/);
});

it('rejects invalid options with a descriptive error', async () => {
  expect(() => postgres({ shema: '' } as never)).toThrow('no option "shema"');
  await expect(createConversationRunner(postgres({ extensions: ['postgis'] }))).rejects.toThrow(
    'no extension "postgis"',
  );
  await expect(createConversationRunner(postgres({ schema: 'select 1;\ncreate tabel t ()' }))).rejects.toThrow(
    'line 2 of the string: syntax error at or near "tabel"',
  );
  const programWithDuplicateHost = program(CONVERSATIONS_FIXTURE, {
    members: 1,
    hosts: { a: db, b: db },
    operation: () => null,
  });
  await expect(programWithDuplicateHost).rejects.toThrow('cannot be member 3');
});
