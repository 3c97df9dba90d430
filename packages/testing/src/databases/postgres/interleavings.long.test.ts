/**
 * Runs random transactions concurrently in the simulator, then replays their statements in the same order on a real
 * PostgreSQL server (Debian's). On the real server, each statement must give the same result and must not wait for a
 * lock. `POSTGRES_SEEDS=1000` runs more seeds.
 */
import { scenario, seconds } from '@polder/core/simulation';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasRealServer, type RealServer, startRealServer } from '../../../test/databases/postgres/real-server.ts';
import { program } from '../../node/program.ts';
import { play } from '../../runner/run.ts';
import type { ReportAction } from '../../runtime/host.ts';
import { postgres } from './postgres.ts';

interface Statement {
  readonly id: string;
  readonly text: string;
  /** Whether to use the extended query protocol. */
  readonly isExtended: boolean;
  /** The delay before the statement is sent. */
  readonly afterMs: number;
}

interface Client {
  query(sql: string): Promise<unknown>;
  end(): Promise<void>;
}

const FIXTURE = new URL('../../../test/databases/postgres/interleavings.mjs', import.meta.url);
const { connect, outcomeOf } = (await import(FIXTURE.href)) as {
  connect(options: object): Promise<Client>;
  outcomeOf(client: Client, statement: Statement): Promise<string>;
};
const SEED_COUNT = Number(process.env['POSTGRES_SEEDS'] ?? 25);
/**
 * Seeds that hit a rare case: a transaction with a savepoint runs a statement that matches no rows, and that
 * statement's lock then conflicts with a `LOCK TABLE`.
 */
const EDGE_CASE_SEEDS = [154, 216];
const SESSION_COUNT = 3;
const SCHEMA = `
  create table accounts (id int primary key, n int check (n < 90));
  insert into accounts select generate_series(1, 3), 0;
  create table names (name int unique, account int references accounts);
  create table events (id serial, tx text, key uuid default gen_random_uuid(), at timestamptz default now());
  create function add_to(int) returns int language sql as 'update accounts set n = n + 1 where id = $1 returning n'`;
const BEGIN_STATEMENTS = [
  ...['begin', 'begin', 'begin', 'start transaction', 'begin read only', `begin; set local lock_timeout = '150ms'`],
  ...['begin isolation level repeatable read', 'begin; set transaction isolation level repeatable read'],
];

/** Generates a plan: for each session, the statements that it will run. */
function generatePlan(seed: number): Statement[][] {
  let state = seed * 7_919;
  const randomInt = (bound: number): number => (state = (state * 48_271) % 2_147_483_647) % bound;
  const pick = <Item>(items: readonly Item[]): Item => items[randomInt(items.length)] as Item;
  const randomQuery = (tx: string): string => {
    const id = 1 + randomInt(3);
    return pick([
      ...Array(4).fill('select array_agg(n order by id) from accounts'),
      `select count(*) from names where name = ${id}`,
      `select count(*), bool_and(at = now()) from events where tx = '${tx}'`,
      `select nullif(current_setting('app.x', true), '') x`,
      `select set_config('app.x', '${id}', true)`,
      `select n from accounts where id = ${id} for ${pick(['update', 'share', 'update nowait', 'update skip locked'])}`,
      `select pg_${pick(['', 'try_'])}advisory_xact_lock(${randomInt(2)})`,
      `update accounts set n = ${randomInt(100)} where id = ${id}`,
      `update accounts set n = n + 1 where id = ${id} returning n`,
      `with changed as (update accounts set n = n + 2 where id = ${id} returning n) select n from changed`,
      `select add_to(${id})`,
      `insert into names values (${id}, ${1 + randomInt(3)}) ${pick(['', 'on conflict do nothing'])}`,
      `delete from names where name = ${id}`,
      `insert into events (tx) values ('${tx}') returning id, key volatile`,
      pick(['savepoint s', 'savepoint s', 'select 1 / 0', `lock names in ${pick(['share', 'access exclusive'])} mode`]),
    ]);
  };
  const randomTransaction = (tx: string): string[] => {
    if (randomInt(4) === 0) return [randomQuery(`${tx} alone`)];
    const body = Array.from({ length: 1 + randomInt(4) }, () => randomQuery(tx));
    if (randomInt(3) === 0) body.splice(randomInt(body.length), 0, 'savepoint s', randomQuery(tx), 'rollback to s');
    return [pick(BEGIN_STATEMENTS), ...body, pick(['commit', 'commit', 'commit', 'rollback'])];
  };
  const pausesMs = pick([
    [0, 1, 2],
    [0, 0, 1, 30],
    [0, 2, 30, 200],
  ]);
  return Array.from({ length: SESSION_COUNT }, (_, session) =>
    [1, 2, 3, 4]
      .flatMap((index) => randomTransaction(`${session}-${index}`))
      .map((sql, index) => ({
        id: `${session}.${index}`,
        text: `/* ${session}.${index} */ ${sql}`,
        isExtended: !sql.includes(';') && randomInt(2) === 0,
        afterMs: pick(pausesMs),
      })),
  );
}

/**
 * Creates a function that simulates a plan. Its result has the statement IDs in execution order and each statement's
 * outcome.
 */
async function createSimulator() {
  const db = postgres({ schema: SCHEMA });
  let run = { plan: '', waits: 0, order: new Set<string>(), lines: [] as string[] };
  const recordAction: ReportAction = (action) => {
    const id = /^\/\* (\S+)/.exec('data' in action ? String(action.data) : '')?.[1];
    if (JSON.stringify(action).includes('the lock is taken')) {
      run.waits++;
      if (id !== undefined) run.order.add(`${id} waits`);
    } else if (id !== undefined) run.order.add(id);
  };
  const replicas = await program(FIXTURE, {
    members: 1,
    hosts: {
      db: {
        ...db,
        start: (node) => {
          // The simulator may repeat a run.
          run = { plan: run.plan, waits: 0, order: new Set(), lines: [] };
          return db.start({ ...node, host: { ...node.host, createCallSiteReporter: () => recordAction } });
        },
      },
    },
    operation: () => null,
    env: () => ({ PGHOST: 'db', PGUSER: 'postgres', PLAN: run.plan }),
    print: (line) => void run.lines.push(line.replace(/^[\d.]+ ms, member 1: /, '')),
  });
  return async (plan: readonly Statement[][], seed: number) => {
    run.plan = JSON.stringify(plan);
    const { violation } = await play(scenario({ replicas, faultPhaseUs: seconds(20) }), seed);
    const outcomes = new Map(run.lines.map((line) => [line.replace(/ .*/, ''), line.replace(/^\S* /, '')]));
    return { order: [...run.order], waits: run.waits, outcomes, violation };
  };
}

describe.skipIf(!hasRealServer)('concurrent transactions (apt-get install postgresql)', () => {
  let realServer: RealServer;
  let clients: Client[] = [];

  beforeAll(async () => {
    realServer = await startRealServer();
    const options = { host: realServer.env.PGHOST, port: realServer.env.PGPORT, user: 'postgres', lock_timeout: 5 };
    clients = await Promise.all(Array.from({ length: SESSION_COUNT }, () => connect(options)));
  });
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.end()));
    await realServer?.stop();
  });

  it('the simulator and the real server give the same results for the same interleaving', {
    timeout: 120_000 + 5_000 * SEED_COUNT,
  }, async () => {
    const simulate = await createSimulator();
    const seenOutcomes = new Set<string>();
    let [unsupportedRuns, lockWaitCount] = [0, 0];
    for (const seed of new Set([...EDGE_CASE_SEEDS, ...Array.from({ length: SEED_COUNT }, (_, i) => i + 1)])) {
      const plan = generatePlan(seed);
      const { order, outcomes, violation, ...counts } = await simulate(plan, seed);
      lockWaitCount += counts.waits;
      if (violation === null) expect(outcomes.has('done'), `seed ${seed} runs to completion`).toBe(true);
      else expect(violation.sentence, `seed ${seed}`).toContain('NotSimulated');
      if (violation !== null) unsupportedRuns++;
      for (const client of clients) await client.query('rollback');
      await clients[0]?.query(
        `set local lock_timeout = 0; drop schema public cascade; create schema public; ${SCHEMA}`,
      );
      const [simulated, expected]: [string[], string[]] = [[], []];
      for (const id of order) {
        const statement = plan.flat().find((each) => each.id === id.replace(' waits', '')) as Statement;
        const client = clients[Number.parseInt(id, 10)] as Client;
        if (id.endsWith('waits')) {
          // A blocked query takes its snapshot before it waits for the lock. An empty SELECT takes that snapshot here.
          if (!statement.text.includes('lock names')) await client.query('select');
          continue;
        }
        const outcome = await outcomeOf(client, statement);
        if (!outcomes.has(id)) continue;
        seenOutcomes.add(outcomes.get(id) as string);
        // A sequential replay cannot deadlock, so on the real server a deadlock victim gets a lock timeout instead.
        simulated.push(`${statement.text}: ${outcomes.get(id)?.replace('40P01', '55P03')}`);
        expected.push(`${statement.text}: ${outcome}`);
      }
      expect(simulated, `seed ${seed}`).toEqual(expected);
    }
    expect(unsupportedRuns).toBeLessThan(SEED_COUNT / 10);
    expect([...seenOutcomes]).toEqual(expect.arrayContaining(['23505', '25P02', '40001']));
    expect(lockWaitCount).toBeGreaterThan(0);
  });
});
