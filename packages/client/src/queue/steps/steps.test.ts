import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';
import type { AttemptResult, Job, WorkOptions } from '../../store/types.ts';

const HOUR = 3_600_000;

/** Runs the job `A` for a minute. */
async function runJob(handler: (job: Job<unknown>) => unknown, options: WorkOptions = {}, world = startVirtualStore()) {
  const queue = world.store.queue('a');
  const ends: AttemptResult<unknown>[] = [];
  await queue.add(0, { id: 'A' });
  void queue.work(handler, { retry: () => 10, onEnd: (end) => ends.push(end), ...options });
  await world.clock.sleep(60_000);
  return { queue, ends };
}

test.each([
  ['no JSON', new Response('sent'), /"mail" has run.*`retry` runs it again/],
  ['too large', 'x'.repeat(70_000), /^(?!.*retry).*"mail" has run.*64000 characters/],
])(
  'a step whose result is %s dead-letters its job at once, and its siblings are stored (Q14)',
  async (_, result, error) => {
    let mails = 0;
    const { queue } = await runJob((job) =>
      Promise.all([
        job.step('note', () => 1),
        job.step('flaky', () => Promise.resolve().then(() => Promise.reject(new Error('busy')))),
        job.step('mail', () => ++mails && result),
      ]),
    );
    expect(mails).toBe(1);
    expect(await queue.get('A')).toMatchObject({
      state: 'failed',
      error: expect.stringMatching(error),
      steps: [{ name: 'note', value: 1 }],
    });
  },
);

test('a race has the same winner in a replay, however deep its branches are (Q14)', async () => {
  const world = startVirtualStore();
  const winners: unknown[] = [];
  const afterTicks = async <T>(count: number, value: () => T) => {
    for (let tick = 0; tick < count; tick++) await Promise.resolve();
    return value();
  };
  const handler = async (job: Job<unknown>) => {
    const slow = job.step('slow', () => world.clock.sleep(1_000).then(() => 'slow'));
    const fast = afterTicks(20, () => job.step('fast', () => 'fast')).then((value) => afterTicks(20, () => value));
    winners.push(await Promise.race([slow, fast]));
    await slow;
    if (job.attempt === 1) throw new Error('once');
  };
  await runJob(handler, {}, world);
  expect(winners).toEqual(['fast', 'fast']);
});

test('a transaction with job.done whose response is lost does not claim that nothing was written', async () => {
  const world = startVirtualStore();
  let outcome: unknown;
  const book = (job: Job<unknown>) =>
    job.transact('book', (t) => {
      t.include(job.done);
      t.put('booked', 'yes');
      world.client.chooseFault = (request) =>
        JSON.stringify(request, omitBigInts).includes('"put"') ? lose() : 'none';
    });
  const lose = () => ((world.client.chooseFault = () => 'none'), 'lostResponse' as const);
  await runJob((job) => book(job).catch((error) => (outcome = error.outcome)), {}, world);
  expect([(await world.store.get('booked')).entry?.text, outcome]).toEqual(['yes', 'unknown']);
});

function omitBigInts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? undefined : value;
}

test('parallel transactions take turns, so each runs once', async () => {
  let runs = 0;
  const world = startVirtualStore();
  const count = (job: Job<unknown>, index: number) =>
    job.transact(`count ${index}`, async (t) => {
      runs++;
      t.put('count', String(Number((await t.get('count'))?.text ?? 0) + 1));
    });
  await runJob((job) => Promise.all(Array.from({ length: 50 }, (_, index) => count(job, index))), {}, world);
  expect([runs, (await world.store.get('count')).entry?.text]).toEqual([50, '50']);
});

test.each<[string, (job: Job<unknown>) => unknown]>([
  ['step', (job) => job.step('inner', () => 1)],
  ['transaction', (job) => job.transact('inner', () => 1)],
  ['wait', (job) => job.sleep('inner', 1)],
])('a %s inside a step is an error, also after an await', async (_, callInner) => {
  const outer = (job: Job<unknown>) => job.transact('outer', (t) => t.get('a').then(() => callInner(job)));
  const { ends } = await runJob(outer, { attempts: 1 });
  expect(ends).toMatchObject([{ error: { code: 'Misused', message: expect.stringContaining('inside the step') } }]);
});

test('a callback that a finished step has left behind may start a step', async () => {
  const world = startVirtualStore();
  const handler = async (job: Job<unknown>) => {
    let later: Promise<unknown> | undefined;
    await job.step('first', () => void (later = world.clock.sleep(100).then(() => job.step('second', () => 1))));
    await later;
  };
  expect((await runJob(handler, {}, world)).ends).toMatchObject([{ outcome: 'done' }]);
});

test('`attempts` and `retry` count the failures since the last stored step, and job.attempt all (Q3)', async () => {
  const tried = new Set<number>();
  const counts: number[] = [];
  const handler = async (job: Job<unknown>) => {
    for (const step of [0, 1, 2, 3]) {
      await job.step(`${step}`, () => {
        if (step === 3 || tried.size < tried.add(step).size) throw new Error('busy');
      });
    }
  };
  const { queue, ends } = await runJob(handler, { attempts: 3, retry: (_, count) => counts.push(count) });
  expect(counts).toEqual([1, 1, 1, 1, 2]);
  expect(ends.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(await queue.get('A')).toMatchObject({ state: 'failed', attempt: 6 });
});

test.each([
  ['completes if it stores a step before each', 6, null],
  ['is dead-lettered if it stores no further step', 1, { state: 'failed', attempt: 3 }],
])('a job that loses many workers %s (Q3)', async (_, stepCount, expected) => {
  const { store, clock, connect } = startVirtualStore();
  await store.queue('a').add(0, { id: 'A' });
  for (let life = 0; life < 8; life++) {
    const worker = connect();
    const handler = async (job: Job<unknown>) => {
      for (let step = 0; step < Math.min(job.attempt, stepCount); step++) await job.step(`${step}`, () => step);
      if (job.attempt < 7) await clock.sleep(HOUR);
    };
    void worker.store.queue('a').work(handler, { attempts: 3, ttl: '2s' });
    await clock.sleep(10_000);
    worker.client.kill();
  }
  expect(await store.queue('a').get('A')).toEqual(expected && expect.objectContaining(expected));
});

test('the steps of different jobs share commits, and a conflict of one fails no other', async () => {
  const { store, clock, server, client } = startVirtualStore();
  const queue = store.queue<number, unknown>('a');
  client.maxLatencyMs = 20;
  const ids = Array.from({ length: 50 }, (_, index) => `${index}`);
  await queue.addAll(ids.map((id) => ({ id, value: 0, keepResult: '1h' })));
  const revisionBefore = server.revision;
  const handler = async (job: Job<number>) => {
    await job.step('first', () => (job.id === '7' ? queue.send('7', 'note', 1) : clock.sleep(10)));
    for (const name of ['second', 'third']) await job.step(name, () => clock.sleep(10));
    return job.attempt;
  };
  void queue.work(handler, { concurrency: ids.length });
  expect(await Promise.all(ids.map((id) => queue.result(id)))).toEqual(ids.map(() => 1));
  expect(server.revision - revisionBefore).toBeLessThan(2 * ids.length);
});

test.each(['step', 'transact'] as const)(
  'a race keeps its winner if the response to its %s is late (Q14)',
  async (type) => {
    const world = startVirtualStore();
    const { client, clock } = world;
    const propose = client.propose.bind(client);
    client.propose = async (request, limits) => {
      const response = await propose(request, limits);
      if (isLate) await ((isLate = false), clock.sleep(600));
      return response;
    };
    let isLate = false;
    const winners: unknown[] = [];
    const handler = async (job: Job<unknown>) => {
      const other = type === 'step' ? 'transact' : 'step';
      const courier = job[type]('courier', () => ((isLate = true), 'courier'));
      const post = job[other]('post', () => clock.sleep(150).then(() => 'post'));
      winners.push(await Promise.race([courier, post]));
      await Promise.all([courier, post]);
      if (job.attempt === 1) throw new Error('once');
    };
    await runJob(handler, {}, world);
    expect(winners).toEqual(['courier', 'courier']);
  },
);

test('a race keeps its winner if its branches await `report` first (Q14)', async () => {
  const world = startVirtualStore();
  const winners: unknown[] = [];
  world.client.minLatencyMs = 5;
  const handler = async (job: Job<unknown>) => {
    const ask = (name: string, ms: number, reportCount: number) => async () => {
      for (let count = 0; count < reportCount; count++) await job.report(name);
      return job.step(name, () => world.clock.sleep(ms).then(() => name));
    };
    const branches = [ask('slow', 1_000, 1)(), ask('fast', 0, 2)()];
    winners.push(await Promise.race(branches));
    await Promise.all(branches);
    if (job.attempt === 1) throw new Error('once');
  };
  await runJob(handler, {}, world);
  expect(winners).toEqual(['fast', 'fast']);
});
