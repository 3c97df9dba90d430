import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { numbersCte, queryColumn, SHORT_LOG, SqliteCluster, startSingleMember } from '../../test/sqlite/cluster.ts';
import type { Sql } from './index.ts';

const CREATE_SEATS = `create table seats (id integer primary key, customer text); ${numbersCte(50)} insert into seats (id) select i from n`;
const ENDLESS_QUERY = `${numbersCte('9e18')} select count(*) from n`;

function book(sql: Sql, customer: string): number {
  const seat = sql.prepare('select id from seats where customer is null limit 1').get();
  if (seat === undefined) throw new Error('no seat is free');
  sql.prepare('update seats set customer = ? where id = ?').run(customer, seat['id'] ?? null);
  return Number(seat['id']);
}

describe('a cluster', () => {
  it('serializes the transactions of all members, and all members end up with identical files', async () => {
    const members = await new SqliteCluster().startAll();
    const bookTransactions = members.map((db) => db.transaction('book', book));
    await Promise.all(members.map((db) => db.migrate(CREATE_SEATS)));
    const seatIds = await Promise.all(
      Array.from({ length: 50 }, async (_, index) => bookTransactions[index % 3]?.(`customer ${index}`)),
    );
    expect(new Set(seatIds).size).toBe(50);
    await expect(bookTransactions[1]?.('late')).rejects.toMatchObject({
      message: 'no seat is free',
      outcome: 'notApplied',
    });
    for (const db of members) expect(await queryColumn(db, 'select count(distinct customer) from seats')).toEqual([50]);
    const files = members.map((db) => db.file);
    await Promise.all(members.map((db) => db.close({ graceful: false })));
    expect(new Set(files.map((file) => readFileSync(file, 'base64'))).size).toBe(1);
  });

  it('each call executes exactly once, even if the leader is partitioned meanwhile', async () => {
    const cluster = new SqliteCluster();
    const [leader, ...others] = await cluster.startAll();
    await leader.migrate('create table done (call integer)');
    const runClient = async (firstCall: number): Promise<void> => {
      for (let call = firstCall; call < 300; call += 10) {
        const insertion = others[call % 2]?.execute('insert into done values (?)', [call]);
        if (call === 150) cluster.network.cut(leader.name);
        await insertion;
      }
    };
    await Promise.all(Array.from({ length: 10 }, (_, firstCall) => runClient(firstCall)));
    expect((await others[0].execute('select count(*), count(distinct call) from done')).rows).toEqual([[300, 300]]);
  });

  it('a member that was offline receives a snapshot while large transactions continue', async () => {
    const cluster = new SqliteCluster(SHORT_LOG);
    const [leader, , offline] = await cluster.startAll();
    await leader.migrate('create table blobs (id integer primary key, bytes blob not null)');
    await offline.close();
    let [count, hasRestarted] = [0, false];
    const writeLoop = (async () => {
      while (count < 12 || !hasRestarted)
        await leader.execute('insert into blobs values (?, randomblob(2e6))', [++count]);
    })();
    await expect.poll(() => count).toBeGreaterThan(11);
    const restarted = await cluster.start(offline.name);
    hasRestarted = true;
    await writeLoop;
    expect(await queryColumn(restarted, 'select sum(length(bytes)) from blobs')).toEqual([count * 2e6]);
    expect(await queryColumn(restarted, 'pragma quick_check')).toEqual(['ok']);
  });

  it('writes and reads wait until all five members have bootstrapped their cluster', async () => {
    const cluster = new SqliteCluster();
    const members = ['a', 'b', 'c', 'd', 'e'].map((name, index) => ({ name, id: index + 1 }));
    const first = await cluster.start('a', { members });
    const pendingCalls = Promise.all([first.execute('create table notes (text)'), first.read(() => 'read')]);
    await expect(first.execute('select 1', [], { timeoutMs: 300 })).rejects.toMatchObject({ outcome: 'notApplied' });
    await Promise.all(['b', 'c', 'd', 'e'].map((name) => cluster.start(name, { members })));
    expect((await pendingCalls)[1]).toBe('read');
    expect(await queryColumn(first, 'select count(*) from notes')).toEqual([0]);
  });
});

describe('during a deployment', () => {
  it('each call runs the calling member’s version of the function, whichever member is the leader', async () => {
    const [leader, upgraded, other] = await new SqliteCluster().startAll();
    await leader.migrate('create table paid (cents)');
    const payInCents = (sql: Sql, cents: number) => void sql.prepare('insert into paid values (?)').run(cents);
    const payInEuros = (sql: Sql, euros: number) => void sql.prepare('insert into paid values (? * 100)').run(euros);
    const calls = [
      leader.transaction('pay', payInCents),
      upgraded.transaction('pay', payInEuros),
      other.transaction('pay', payInCents),
    ];
    await Promise.all(
      calls.map(async (pay, index) => {
        for (let round = 0; round < 20; round++) await pay(index === 1 ? 5 : 500);
      }),
    );
    expect((await other.execute('select cents, count(*) from paid group by 1')).rows).toEqual([[500, 60]]);
  });

  it('a call runs its caller’s function, even if the leader has one with the same source and `version`', async () => {
    const [leader, follower] = await new SqliteCluster().startAll();
    const constantFn = (value: string) => () => value;
    leader.transaction('fee', constantFn('old'), { version: '1' });
    expect(await follower.transaction('fee', constantFn('new'), { version: '1' })()).toBe('new');
  });
});

describe('reads', () => {
  it('a read sees a new column through a previously prepared statement', async () => {
    const db = await startSingleMember();
    await db.migrate('create table notes (id); insert into notes values (1)');
    const selectAll = (sql: Sql) => sql.prepare('select * from notes').all();
    expect(await db.read(selectAll)).toEqual([{ id: 1 }]);
    await db.execute("alter table notes add column text default 'x'");
    expect(await db.read(selectAll)).toEqual([{ id: 1, text: 'x' }]);
  });

  it('a read is not affected if the caller later changes its array of values', async () => {
    const db = await startSingleMember();
    const values = [1];
    const results = Promise.all([db.execute('select ?', values), db.query('select ? as n', values)]);
    values[0] = 2;
    expect(await results).toMatchObject([{ rows: [[1]] }, [{ n: 1 }]]);
  });

  it('reads stay current after an earlier read has abandoned or returned an iterator', async () => {
    const db = await startSingleMember();
    await db.migrate(CREATE_SEATS);
    const rows = await db.read((sql) => {
      sql.prepare('select * from seats').iterate()[Symbol.iterator]().next();
      return sql.prepare('select id from seats').iterate();
    });
    await db.execute('delete from seats');
    expect(await queryColumn(db, 'select count(*) from seats')).toEqual([0]);
    expect([...rows]).toHaveLength(50);
  });

  it.each([
    'create temp table t (a)',
    'begin',
    'pragma user_version = 1',
    "attach ':memory:' as other",
    "vacuum into 'x'",
  ])('a read rejects %s', async (text) => {
    const db = await startSingleMember();
    await expect(db.read((sql) => sql.prepare(text).run())).rejects.toMatchObject({ code: 'StatementRefused' });
    await expect(db.query(text)).rejects.toMatchObject({ code: 'StatementRefused' });
  });
});

describe('queries', () => {
  it('consecutive queries succeed, and errors keep SQLite’s codes', async () => {
    const db = await startSingleMember();
    for (const n of [1, 2, 3]) expect(await db.query('select ? as n', [n])).toEqual([{ n }]);
    await expect(db.query('select * from nowhere')).rejects.toMatchObject({ code: 'ERR_SQLITE_ERROR', errcode: 1 });
  });

  it('a query is interrupted by its timeout, by its signal, and when the member closes', async () => {
    const db = await startSingleMember();
    await expect(db.query(ENDLESS_QUERY, [], { timeoutMs: 500 })).rejects.toMatchObject({ code: 'Timeout' });
    await expect(db.query(ENDLESS_QUERY, [], { signal: AbortSignal.timeout(500) })).rejects.toMatchObject({
      code: 'Aborted',
    });
    expect(await db.query('select 1 as n')).toEqual([{ n: 1 }]);
    const expectedRejection = expect(db.query(ENDLESS_QUERY, [], { local: true })).rejects.toMatchObject({
      code: 'Stopped',
    });
    await db.close();
    await expectedRejection;
  });
});

it('another program can read the file and checkpoint it, but not write it', async () => {
  const db = await startSingleMember();
  await db.migrate(CREATE_SEATS);
  const runExternally = (text: string): string => {
    const program = `const db = new (require('node:sqlite').DatabaseSync)(process.argv[1]);
      try { console.log(JSON.stringify(db.prepare(process.argv[2]).all())) } catch (error) { console.log(error.message) } db.close()`;
    return spawnSync(process.execPath, ['-e', program, db.file, text], { encoding: 'utf8' }).stdout.trim();
  };
  for (const count of [49, 48]) {
    await db.execute('delete from seats where id = ?', [count + 1]);
    expect(runExternally('select count(*) as n from seats')).toBe(`[{"n":${count}}]`);
    expect(runExternally('delete from seats')).toBe('database is locked');
    runExternally('pragma wal_checkpoint(truncate)');
  }
  expect(await queryColumn(db, 'select count(*) from seats')).toEqual([48]);
});

it('snapshot() makes the database durable on demand', async () => {
  const db = await startSingleMember();
  await db.migrate(CREATE_SEATS);
  await db.execute('delete from seats');
  const { appliedIndex } = db.status();
  expect(db.health().snapshotIndex).toBeLessThan(appliedIndex);
  await db.snapshot();
  expect(db.health().snapshotIndex).toBe(appliedIndex);
});

it.each([true, false])('a read returns ordinary objects that share no memory (local: %s)', async (local) => {
  const db = await startSingleMember();
  const read = () =>
    db.read(
      (sql) => {
        const query = sql.prepare("select x'01' as bytes");
        return [query.get(), ...query.all(), ...query.iterate()];
      },
      { local },
    );
  for (const row of await read()) (row?.['bytes'] as Uint8Array | undefined)?.fill(0);
  expect(await read()).toStrictEqual(Array(3).fill({ bytes: Uint8Array.of(1) }));
  for (const row of await read()) expect(Object.getPrototypeOf(row)).toBe(Object.prototype);
});
