/** Runs the outbox of docs/guides/queues.md as printed, and stops its relay between any two steps. */
import { expect, it } from 'vitest';
import { readSamples, runSamples } from './run-samples.test-support.ts';

const buildProgram = (sample: string): string => `
import { inProcess, type Store } from '@polder/client';
import { startMember } from '@polder/server';
import { type ReplicatedSqlite, replicatedSqlite } from '@polder/server/sqlite';

async function startProcess(db: ReplicatedSqlite, store: Store, signal: AbortSignal) {
${sample}
  return { placeOrder, relay, relaying };
}

const db = await replicatedSqlite({ dataDirectory: 'data' });
const store = inProcess(await startMember());
await db.migrate('create table orders (id text primary key)');

// All processes of this test share one member, which allows each name once.
const defineTransaction = db.transaction.bind(db);
db.transaction = (_, ...input) => defineTransaction(crypto.randomUUID(), ...input);

/** Starts a process without its schedule, whose relay calls onStep before and after each request and job. */
function startWithSteps(onStep: () => Promise<void>) {
  const withSteps = <Input extends unknown[], Result>(call: (...input: Input) => Promise<Result>) =>
    async (...input: Input) => {
      await onStep();
      const result = await call(...input);
      await onStep();
      return result;
    };
  const steppedDb = {
    migrate: db.migrate.bind(db),
    transaction: db.transaction.bind(db),
    execute: withSteps(db.execute.bind(db)),
    batch: withSteps(db.batch.bind(db)),
  };
  const queue = (name: string) => ({
    async addAll(jobs: { value: unknown }[]) {
      for (const job of jobs) await withSteps(() => store.queue(name).addAll([job]))();
    },
  });
  return startProcess(steppedDb as never, { queue, schedule() {} } as never, AbortSignal.abort());
}

const handled: string[] = [];
/** Completes all jobs, so that only their ids can prevent duplicates. */
async function work() {
  const queue = store.queue<{ order: string }>('payments');
  let { waiting } = await queue.status();
  const stop = new AbortController();
  if (waiting > 0)
    await queue.work(({ value }) => {
      handled.push(value.order);
      if (--waiting === 0) stop.abort();
    }, { signal: stop.signal });
}

const run = { signal: new AbortController().signal };
const healthy = await startWithSteps(async () => {});
let stops = 0;
for (const resumes of [false, true]) {
  for (let stopAt = 0, hasStopped = true; hasStopped; stopAt++) {
    const name = (resumes ? 'stall ' : 'crash ') + stopAt;
    const stopped = Promise.withResolvers<boolean>();
    const resumed = Promise.withResolvers<void>();
    let step = 0;
    const victim = await startWithSteps(async () => {
      if (step++ !== stopAt) return;
      stopped.resolve(true);
      await resumed.promise;
    });
    for (const order of ['a', 'b']) await healthy.placeOrder(name + order);
    // The second order with this id rolls back after its outbox row was inserted.
    await healthy.placeOrder(name + 'a').catch(() => undefined);
    const ended = victim.relay(run).then(() => false);
    hasStopped = await Promise.race([stopped.promise, ended]);
    stops += Number(hasStopped);
    await Promise.all([healthy.relay(run), healthy.relay(run)]);
    await work();
    // This row gets the rowid of one that the stalled relay has read.
    await healthy.placeOrder(name + 'c');
    if (resumes) {
      resumed.resolve();
      await ended;
    }
    await healthy.relay(run);
    await work();
  }
}

// Finally, two unmodified processes relay more rows than one batch holds.
await Promise.all(Array.from({ length: 150 }, (_, index) => healthy.placeOrder('bulk ' + index)));
const stop = new AbortController();
const processes = await Promise.all([1, 2].map(() => startProcess(db, store, stop.signal)));
while ((await db.execute('select 1 from outbox')).rows.length > 0) await new Promise(setImmediate);
stop.abort();
await Promise.all(processes.map(({ relaying }) => relaying));
await work();
console.log(JSON.stringify({ stops, handled, orders: (await db.execute('select id from orders')).rows.flat() }));
await db.close();
`;

it('the outbox adds one job for each committed transaction, wherever a relay crashes or stalls', async () => {
  const [, sample = ''] = await readSamples('guides/queues');
  const [output = ''] = await runSamples('outbox', buildProgram(sample));
  const { stops, handled, orders } = JSON.parse(output) as { stops: number; handled: string[]; orders: string[] };
  // A relay makes two reads, two adds and one delete. It crashes or stalls before and after each.
  expect(stops).toBe(5 * 2 * 2);
  expect(orders).toHaveLength(3 * (stops + 2) + 150);
  expect(handled.toSorted()).toEqual(orders.toSorted());
});
