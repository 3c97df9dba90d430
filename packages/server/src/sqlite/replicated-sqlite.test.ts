import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { LocalNetwork } from '../host/local-network.ts';
import { type ReplicatedSqlite, replicatedSqlite, restoreSqlite, type Sql, type Transaction } from './index.ts';
import { SqliteMachine } from './machine.ts';

const SEATS = `create table seats (id integer primary key, customer text);
  insert into seats (id) select value from (with recursive n(value) as (select 1 union all select value + 1 from n where value < 50) select value from n);`;
const members = ['a', 'b', 'c'].map((name, at) => ({ name, id: at + 1 }));
const FREE = (sql: Sql) => sql.prepare('select count(*) as free from seats where customer is null').get()?.['free'];

let directory = '';
let network: LocalNetwork;
let running: ReplicatedSqlite[] = [];

/** What a random transaction does. */
const STEP = fc.record({
  member: fc.nat(2),
  kind: fc.nat(8),
  from: fc.nat(19),
  to: fc.nat(99),
  words: fc.constantFrom('red green', 'green blue', 'blue', 'red yellow'),
});
type Step = Omit<typeof STEP extends fc.Arbitrary<infer Value> ? Value : never, 'member'>;

interface Member {
  readonly db: ReplicatedSqlite;
  readonly book: Transaction<[customer: string], number>;
  readonly change: Transaction<[step: Step], void>;
}

function change(sql: Sql, { kind, from, to, words }: Step): void {
  const run = (text: string, ...values: (string | number)[]) => sql.prepare(text).run(...values);
  if (kind < 3) run('insert into posts (author, body, at) values (?, ?, random() % 1000000)', from, words);
  else if (kind < 5) run("update posts set body = body || ' ' || ?, at = unixepoch() where id = ?", words, to);
  else if (kind < 6) run('delete from posts where id = ?', to);
  else if (kind < 7) run('delete from authors where id = ?', from);
  else if (kind < 8) run('insert or ignore into authors (id, name) values (?, ?)', from, `${words}${from}`);
  else throw new Error(`taken back: ${run('delete from posts').changes} posts`);
}

/** A member without others. */
const ALONE = { members: [{ name: 'a', id: 1 }] };

async function start(name: string, sizes = {}, more = {}): Promise<Member> {
  const options = { name, members, network, dataDirectory: join(directory, name), ...more };
  const db = await replicatedSqlite(options, { sizes });
  running.push(db);
  const book = db.transaction('book', (sql, customer: string) => {
    const seat = sql.prepare('select id from seats where customer is null limit 1').get();
    if (seat === undefined) throw new Error('no seat is free');
    sql.prepare('update seats set customer = ? where id = ?').run(customer, seat['id'] ?? null);
    return Number(seat['id']);
  });
  return { db, book, change: db.transaction('change', change) };
}

const startAll = (sizes = {}): Promise<[Member, Member, Member]> =>
  Promise.all([start('a', sizes), start('b', sizes), start('c', sizes)]);

const rowsOf = (db: ReplicatedSqlite, text: string): Promise<unknown[]> => db.read((sql) => sql.prepare(text).all());

/** Members that were away soon need a copy. */
const SHORT_LOG = { snapshotEntries: 40, trailingEntries: 1, checkpoints: { checkpointUs: 50_000 } };
const RICH_SCHEMA = `
  create table authors (id integer primary key, name text not null unique);
  insert into authors (id, name) select value, 'author ' || value from json_each('[0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19]');
  create table posts (id integer primary key autoincrement, author integer not null references authors on delete cascade, body text, at integer);
  create table counts (what text not null primary key, number integer) without rowid;
  insert into counts values ('live', 0), ('ever', 0);
  create virtual table search using fts5(body, content = 'posts', content_rowid = 'id');
  create trigger added after insert on posts begin
    insert into search (rowid, body) values (new.id, new.body);
    update counts set number = number + 1;
  end;
  create trigger removed after delete on posts begin
    insert into search (search, rowid, body) values ('delete', old.id, old.body);
    update counts set number = number - 1 where what = 'live';
  end;
  create trigger changed after update of body on posts begin
    insert into search (search, rowid, body) values ('delete', old.id, old.body);
    insert into search (rowid, body) values (new.id, new.body);
  end;`;
const DUMP = [
  'select * from posts order by id',
  'select * from authors order by id',
  "select number as live from counts where what = 'live'",
  "select rowid from search where search match 'red' order by rowid",
  'select id from posts where author not in (select id from authors)',
  'select * from sqlite_sequence',
  'select name from sqlite_schema order by name',
];

/** Kills a member as far as a test can, and starts it again. */
async function replaceProcess(all: Member[], at: number): Promise<void> {
  const name = members[at]?.name ?? '';
  await all[at]?.db.close({ handOver: false });
  all[at] = await start(name, SHORT_LOG);
}

beforeEach(() => {
  directory = temporaryDirectory();
  network = new LocalNetwork();
  running = [];
});

afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all(running.map((db) => db.close({ handOver: false })));
});

describe('a replicated database', () => {
  it('runs transactions of all members one after another, and shows their effect everywhere', async () => {
    const all = await startAll();
    await Promise.all(all.map(({ db }) => db.migrate(SEATS)));
    const booked = await Promise.all(Array.from({ length: 50 }, (_, at) => all[at % 3]?.book(`customer ${at}`)));
    expect(new Set(booked).size).toBe(50);
    await expect(all[1].book('late')).rejects.toMatchObject({ message: 'no seat is free', outcome: 'notApplied' });
    expect(await Promise.all(all.map(({ db }) => db.read(FREE)))).toEqual([0, 0, 0]);
    expect(await all[2].db.query('select count(distinct customer) as n from seats')).toEqual([{ n: 50 }]);
  });

  it('gives all members the same rows, whatever transactions use: triggers, cascades, full-text search, the clock', async () => {
    const all = await startAll(SHORT_LOG);
    await all[0].db.migrate(RICH_SCHEMA);
    const steps = fc.sample(STEP, 300);
    const seed = `seed ${fc.readConfigureGlobal().seed}`;
    for (let at = 0; at < steps.length; at += 15) {
      const calls = steps.slice(at, at + 15).map(({ member, ...step }) => all[member]?.change(step));
      await Promise.allSettled(calls);
      if (at % 90 === 45) await replaceProcess(all, (at / 45) % 3);
    }
    const found = await Promise.all(all.map(({ db }) => Promise.all(DUMP.map((text) => rowsOf(db, text)))));
    expect(found[1], seed).toEqual(found[0]);
    expect(found[2], seed).toEqual(found[0]);
    const [posts, , live, , orphans] = found[0] ?? [];
    expect(posts?.length).toBeGreaterThan(0);
    expect(live).toEqual([{ live: posts?.length }]);
    expect(orphans).toEqual([]);
  });

  it('executes each call once, also if its leader disappears meanwhile', async () => {
    const all = await startAll();
    await all[0].db.migrate('create table done (call integer primary key, times integer not null default 1) strict');
    const once = all.map(({ db }) =>
      db.transaction('once', (sql, call: number) => {
        sql.prepare('insert into done (call) values (?) on conflict do update set times = times + 1').run(call);
      }),
    );
    const leader = all.findIndex(({ db }) => db.status().role === 'leader');
    const others = [0, 1, 2].filter((at) => at !== leader);
    const calls: Promise<void>[] = [];
    for (let call = 0; call < 300; call++) {
      calls.push(once[others[call % 2] ?? 0]?.(call) ?? Promise.reject(new Error('no member')));
      if (call === 150) network.cut(members[leader]?.name ?? '');
      if (call % 10 === 0) await setTimeout(1);
    }
    await Promise.all(calls);
    network.heal(members[leader]?.name ?? '');
    const done = await all[others[0] ?? 0]?.db.read((sql) =>
      sql.prepare('select count(*) as n, max(times) as most from done').get(),
    );
    expect(done).toEqual({ n: 300, most: 1 });
  });

  it('sends its data to a member that was away, while transactions go on', async () => {
    const all = await startAll(SHORT_LOG);
    await all[0].db.migrate('create table blobs (id integer primary key, bytes blob not null)');
    const add = all.map(({ db }) =>
      db.transaction('add', (sql, id: number, bytes: Uint8Array) => {
        sql.prepare('insert into blobs values (?, ?)').run(id, bytes);
      }),
    );
    await all[2].db.close({ handOver: false });
    let [id, isBack] = [0, false];
    const write = async (): Promise<void> => {
      while (id < 60 || !isBack) await add[0]?.(++id, new Uint8Array(200_000).fill(id));
    };
    const writing = write();
    await expect.poll(() => id).toBeGreaterThan(60);
    const again = await start('c', SHORT_LOG);
    isBack = true;
    await writing;
    const sums = 'select count(*) as n, sum(id) as ids, sum(length(bytes)) as bytes from blobs';
    expect(await rowsOf(again.db, sums)).toEqual([{ n: id, ids: (id * (id + 1)) / 2, bytes: id * 200_000 }]);
    expect(await rowsOf(again.db, 'select quick_check as ok from pragma_quick_check')).toEqual([{ ok: 'ok' }]);
  });
});

describe('a backup', () => {
  it('is an ordinary database, from which a cluster can begin', async () => {
    const { db, book } = await start('a', {}, ALONE);
    await db.migrate(SEATS);
    await db.migrate(
      'create table log (id integer primary key, customer text); create trigger booked after update on seats begin insert into log (customer) values (new.customer); end',
    );
    await book('ann');
    await db.backup(join(directory, 'backup.sqlite'));
    await book('too late');
    await db.close();

    await Promise.all(
      members.map(({ name }) =>
        restoreSqlite({ file: join(directory, 'backup.sqlite'), dataDirectory: join(directory, 'new', name), name }),
      ),
    );
    const options = (name: string) => ({ dataDirectory: join(directory, 'new', name) });
    const all = await Promise.all(members.map(({ name }) => start(name, {}, options(name))));
    await all[0]?.db.migrate(SEATS);
    await all[2]?.book('bob');
    expect(await Promise.all(all.map((member) => rowsOf(member.db, 'select customer from log')))).toEqual(
      Array(3).fill([{ customer: 'ann' }, { customer: 'bob' }]),
    );
    await expect(
      restoreSqlite({ file: join(directory, 'backup.sqlite'), dataDirectory: join(directory, 'a') }),
    ).rejects.toMatchObject({ code: 'NotEmpty' });
  });
});

describe('transactions', () => {
  it('may change more than a command can hold', async () => {
    const { db } = await start('a', {}, ALONE);
    await db.migrate('create table texts (id integer primary key, text text)');
    const fill = db.transaction('fill', (sql, size: number) => {
      const insert = sql.prepare('insert into texts (text) values (?)');
      for (let at = 0; at < 30; at++) insert.run(String(at).repeat(size));
      return 'x'.repeat(3_000_000).length;
    });
    expect(await fill(100_000)).toBe(3_000_000);
    expect(await rowsOf(db, 'select count(*) as n, min(length(text)) as least from texts')).toEqual([
      { n: 30, least: 100_000 },
    ]);
  });

  it.each([
    [
      'a key that is null',
      (sql: Sql) => sql.prepare("insert into texts values (null, 'x')").run(),
      /primary key must not be null/,
    ],
    [
      'a change of the schema',
      (sql: Sql) => sql.prepare('create table more (id integer primary key)').run(),
      /migrate/,
    ],
    ['an end of its own', (sql: Sql) => sql.prepare('/* now */ commit').run(), /begin and end by themselves/],
    ["a change of Polder's tables", (sql: Sql) => sql.prepare('delete from polder_state').run(), /tables of Polder/],
    ['a promise', async () => 1, /must not be asynchronous/],
    [
      'more changes than fit',
      (sql: Sql) => sql.prepare("insert into texts values ('d', hex(zeroblob(17000000)))").run(),
      /32 MiB/,
    ],
    [
      'what SQLite cannot apply elsewhere',
      (sql: Sql) => sql.prepare("insert into texts values ('d', 'odd')").run(),
      /unique index/,
    ],
  ])('refuse %s, and change nothing', async (_, run, message) => {
    const { db } = await start('a', {}, ALONE);
    await db.migrate(
      "create table texts (id text primary key, text text unique); insert into texts values ('a', '1'), ('b', '2')",
    );
    const refused = db.transaction('refused', run as (sql: Sql) => void);
    // As SQLite before 3.50 does with rows that exchange their values.
    vi.spyOn(SqliteMachine.prototype, 'fits').mockImplementation((changes) => !Buffer.from(changes).includes('odd'));
    const add = db.transaction('add', (sql) => {
      sql.prepare("insert into texts values ('c', '3')").run();
    });
    const [outcome] = await Promise.allSettled([refused(), add()]);
    expect(outcome).toMatchObject({ status: 'rejected', reason: { message: expect.stringMatching(message) } });
    expect(await rowsOf(db, 'select group_concat(id || text) as all_rows from texts')).toEqual([
      { all_rows: 'a1,b2,c3' },
    ]);
  });
});

describe('migrations', () => {
  it('run once, with the same clock and random numbers at every member', async () => {
    const all = await startAll();
    const sql = `create table facts (id integer primary key, at text default current_timestamp, value);
      insert into facts (value) values (random()), (hex(randomblob(70))), (datetime('now')), (strftime('%s'));`;
    await Promise.all(all.map(({ db }) => db.migrate(sql)));
    const facts = await Promise.all(
      all.map(({ db }) => db.read((use) => use.prepare('select * from facts', { readBigInts: true }).all())),
    );
    expect(facts[0]).toHaveLength(4);
    expect(facts[1]).toEqual(facts[0]);
    expect(facts[2]).toEqual(facts[0]);
    expect(String(facts[0]?.[2]?.['value'])).toMatch(/^20\d\d-/);
  });

  it.each([
    ['create table log (text)', 'NoPrimaryKey', /log/],
    ['create table one (id integer primary key references one deferrable initially deferred)', 'DeferredKey', /one/],
    ['create table one (id integer primary key); commit; begin', 'MigrationRefused', /begin or end/],
    ['creat table one (id)', 'MigrationFailed', /syntax error/],
    ['create table one (id integer primary key); insert into one values (1), (1)', 'MigrationFailed', /UNIQUE/],
  ])('that fail change nothing: %s', async (sql, code, message) => {
    const { db } = await start('a', {}, ALONE);
    const before = await rowsOf(db, 'select name from sqlite_schema');
    await expect(db.migrate(sql)).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
    expect(await rowsOf(db, 'select name from sqlite_schema')).toEqual(before);
  });
});

it('answers one query after another', async () => {
  const { db } = await start('a', {}, ALONE);
  for (const n of [1, 2, 3]) expect(await db.query('select ? as n', [n])).toEqual([{ n }]);
});

it('a database is made durable on demand', async () => {
  const { db } = await start('a', {}, ALONE);
  await db.migrate(SEATS);
  const { appliedIndex } = db.status();
  expect(db.health().snapshotIndex).toBeLessThan(appliedIndex);
  await db.snapshot();
  expect(db.health().snapshotIndex).toBe(appliedIndex);
});
