/** Tests what a search concludes about small programs that use the simulated PostgreSQL. */
import { writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { formatStory, hasOccurred, scenario, seconds, type Trace } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it } from 'vitest';
import { program } from '../../node/program.ts';
import { record, replay, run } from '../../runner/run.ts';
import { simulate } from '../../runner/simulate.ts';
import { narrateRun } from '../../runner/story.ts';
import { postgres } from './postgres.ts';

const schema = `
  create table accounts (id int primary key, n int);
  insert into accounts values (1, 0), (2, 0);
  create table audit (n int unique);
  create table locks as select 1 id;
  create trigger unchanged before update on locks for each row execute function suppress_redundant_updates_trigger()`;
const defaultDb = postgres({ schema });

/** Returns a scenario that runs `body`, which starts on line 1 of app.mjs. */
async function createScenario(body: string, db = defaultDb) {
  const file = join(temporaryDirectory(), 'app.mjs');
  const source = `async function main() { ${body} }
    import assert from 'node:assert/strict';
    import { setTimeout as sleep } from 'node:timers/promises';
    import pg from ${JSON.stringify(createRequire(import.meta.url).resolve('pg'))};
    const pool = new pg.Pool({ host: 'db', user: 'app' });
    const balance = async (client) => (await client.query('select n from accounts where id = 1')).rows[0].n;
    async function transaction(work, mode = '') {
      const client = await pool.connect();
      await client.query('begin ' + mode);
      await work(client);
      await client.query('commit').finally(() => client.release());
    }
    main().then(() => polder.reached('done'));`;
  await writeFile(file, source);
  const replicas = await program(file, { members: 1, hosts: { db }, operation: () => null });
  return scenario({ replicas, faultPhaseUs: seconds(2) }).eventually('it ends', {
    withinUs: seconds(2),
    holds: hasOccurred('done'),
  });
}

const search = async (body: string, db = defaultDb) => run(await createScenario(body, db), { seeds: 8 });

const twoDeposits = (firstSql: string): string => `const deposit = () => transaction(async (client) => {
    await client.query('${firstSql}');
    await client.query('update accounts set n = $1 where id = 1', [(await balance(client)) + 1]);
  });
  await Promise.all([deposit(), deposit()]);
  assert.equal(await balance(pool), 2);`;

/** A transaction that cannot be replayed once the concurrent insert has run. */
const overtaken = (workMs: number | string): string => `await Promise.all([
  transaction((client) => client.query('delete from accounts').then(() => sleep(${workMs})).then(() => client.query('select'))),
  sleep(20).then(() => pool.query({ text: 'insert into accounts values (3, 0)', query_timeout: 70 }))]);`;

describe('a correct program passes', () => {
  it.each([
    'insert into accounts values (1, 0) on conflict (id) do update set n = 0 where false',
    'select from accounts where id = 1 offset 1 for update',
    '/* lock */ with locked as (select * from accounts for update) select from locked where n < 0',
    'update locks set id = 1',
  ])('if it locks a row with %j, which counts no rows', async (sql) => {
    const report = await search(`const deposit = (workMs) => transaction(async (client) => {
        await client.query('${sql}');
        await sleep(workMs);
        const n = await balance(client);
        await sleep(workMs);
        await client.query('update accounts set n = $1 where id = 1', [n + 1]);
      });
      await Promise.all([deposit(300), sleep(50).then(() => balance(pool)), sleep(350).then(() => deposit(0))]);
      assert.equal(await balance(pool), 2);`);
    expect([report.violations, report.skipped]).toEqual([[], undefined]);
  });

  it.each(['insert into audit values (1)', 'delete from accounts where id = 2'])(
    'if %j has a time limit while an unrelated transaction is open',
    async (sql) => {
      const impatient = await createScenario(`await Promise.all([
        transaction((client) => client.query('delete from accounts where id = 1').then(() => sleep(300))),
        sleep(20).then(() => pool.query({ text: '${sql}', query_timeout: 30 }))]);`);
      const report = await run(impatient.faults(defaultDb.serializationFailure()), { seeds: 4 });
      expect([report.violations, report.skipped]).toEqual([[], undefined]);
    },
  );

  it('if it can be simulated only with a long pause', async () => {
    const report = await search(overtaken(50));
    expect([report.violations, report.skipped]).toEqual([[], undefined]);
  });
});

describe('a seed that cannot be simulated', () => {
  it('is skipped and counted, and its replay has no verdict', async () => {
    const flaky = await createScenario(overtaken('Math.random() < 0.25 ? 300 : 0'));
    const { seeds, violations, skipped } = await run(flaky, { seeds: 16 });
    expect({ seeds, violations }).toEqual({ seeds: 16, violations: [] });
    expect(skipped?.reason).toMatch(/delete from accounts.*longer pauses.*timeout/);
    const { trace } = await record(flaky, skipped?.firstSeed ?? 0);
    expect(await replay(flaky, trace as Trace)).toMatchObject({
      violation: null,
      unplayed: [expect.stringContaining('not simulated')],
    });
  });

  it('does not hide the violation of another seed', async () => {
    const { violations, skipped } = await search(
      `if (Math.random() < 0.5) await pool.query('discard all'); assert.fail('bug');`,
    );
    expect(violations.length + (skipped?.count ?? Number.NaN)).toBe(8);
    for (const { sentence } of violations) expect(sentence).toContain('bug');
  });

  it('fails the test of an outbox relay as not simulated, if most seeds are like it', async () => {
    const relay = await createScenario(`await Promise.all([
      transaction(async (client) => {
        await client.query('select id from accounts where n = 0 limit 10 for update skip locked');
        await sleep(200);
        await client.query('update accounts set n = 1 where id < 3');
      }),
      sleep(20).then(() => pool.query('insert into accounts values (3, 0)'))]);`);
    await expect(simulate({ scenario: relay, seeds: 3 })()).rejects.toMatchObject({
      code: 'NotSimulated',
      message: expect.stringContaining('Skipped 3 of 3 seeds'),
    });
  });
});

describe('a pass', () => {
  it.each([
    ['insert into audit values (1) on conflict do nothing', /values \(\?\) on conflict do nothing` \(\S*app.mjs:2\)$/],
    ['update accounts set n = 0 where n = 0', /where n = \?` \(\S*app.mjs:2\)$/],
  ])('names %j, which kept transactions from being interleaved', async (sql, note) => {
    expect((await search(twoDeposits(sql))).evidence?.blindSpots).toContainEqual(expect.stringMatching(note));
  });

  it.each([
    ['all statements are replay-safe', twoDeposits('select from accounts where id = 1 for update')],
    ['no other connection waited', `await transaction((client) => client.query('delete from accounts'));`],
  ])('has no warning if %s', async (_, body) => {
    const { violations, evidence } = await search(body);
    expect([violations, evidence?.blindSpots]).toEqual([[], undefined]);
  });
});

describe('an injected serialization failure', () => {
  const failingDb = postgres({ schema, serializationFailure: true });
  const defineAdd = (level: string): string =>
    `const add = () => transaction((client) => client.query('update accounts set n = n + 1 where id = 1'), 'isolation level ${level}');`;

  it('exposes a missing retry, as an option and as a fault', async () => {
    const body = `${defineAdd('serializable')} for (let i = 0; i < 5; i++) await Promise.all([add(), add(), sleep(300)]);`;
    expect((await search(body)).violations).toEqual([]);
    const withFault = (await createScenario(body)).faults(defaultDb.serializationFailure());
    for (const { violations } of [await search(body, failingDb), await run(withFault, { seeds: 8 })])
      expect(violations[0]?.sentence).toContain('read/write dependencies');
  });

  it('rolls the transaction back, so that a retry succeeds', async () => {
    const body = `${defineAdd('serializable')}
      const retry = (error) => assert.equal(error.code, '40001') ?? add();
      await Promise.all([add().catch(retry), add().catch(retry)]);
      assert.equal(await balance(pool), 2);`;
    const { violations, counts } = await search(body, failingDb);
    expect(violations).toEqual([]);
    expect(counts['an injected serialization failure']).toBeGreaterThan(0);
  });

  it.each([
    ['serializable', 'await add(); await add();'],
    ['read committed', 'await Promise.all([add(), add()]);'],
  ])('spares %s transactions in %j', async (level, calls) => {
    expect((await search(defineAdd(level) + calls, failingDb)).violations).toEqual([]);
  });
});

it('a story names the connection of each statement', async () => {
  const racy = await createScenario(twoDeposits('select'));
  const { violations } = await run(racy, { seeds: 8 });
  const { story } = await narrateRun(racy, violations[0]?.seed ?? 0);
  const text = formatStory(story, { members: 2, widthColumns: 2_000 });
  for (const connection of [1, 2]) expect(text).toContain(`\`commit\` on PostgreSQL connection ${connection}`);
});
