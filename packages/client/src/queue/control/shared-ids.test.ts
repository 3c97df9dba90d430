/** Tests jobs that share an id, which can happen after `add` is called with the option `replace`. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { Queue } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const SECOND = 1_000;

let clock: VirtualClock;
let server: VirtualServer;
let queue: Queue<string>;

const connect = (): Queue<string> => withRecipes(embeddedStore(server.connect(), { clock }), clock).queue('a');
const replace = (value: string, after = 0) => queue.add(value, { id: 'doc', replace: true, after });

beforeEach(() => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
  queue = connect();
});
afterEach(() => clock.stop());

/**
 * Leaves `v1` waiting for its retry, and `v2` waiting for its due time. Resolves with an array that records the value
 * of each job that starts.
 */
async function setUpTwoWaitingJobs(): Promise<readonly string[]> {
  const startedValues: string[] = [];
  await replace('v1');
  void queue.work(
    async ({ value }) => {
      if (startedValues.push(value) > 1) return;
      await replace('v2', 20 * SECOND);
      throw new Error('once');
    },
    { retry: () => '10s' },
  );
  await clock.sleep(SECOND);
  return startedValues;
}

test('a replacement supersedes all waiting jobs with the same id', async () => {
  const startedValues = await setUpTwoWaitingJobs();
  expect(await queue.get('doc')).toMatchObject({ value: 'v2' });
  expect(await replace('v3')).toEqual({ id: 'doc', isNew: false });
  await clock.sleep(60 * SECOND);
  expect(startedValues).toEqual(['v1', 'v3']);
});

test('cancel removes all waiting jobs with the given id (Q1)', async () => {
  const startedValues = await setUpTwoWaitingJobs();
  expect([await queue.cancel('doc'), await queue.cancel('doc')]).toEqual([true, false]);
  await clock.sleep(60 * SECOND);
  expect(startedValues).toEqual(['v1']);
});

test('cancel with `running` removes both running and waiting jobs with the given id', async () => {
  const abortedValues: string[] = [];
  void queue.work(({ value, signal }) => clock.sleep(60 * SECOND, signal).then(() => abortedValues.push(value)), {
    concurrency: 2,
  });
  for (const value of ['v1', 'v2', 'v3']) await replace(value).then(() => clock.sleep(SECOND));
  expect(await queue.cancel('doc', { running: true })).toBe(true);
  await clock.sleep(SECOND);
  expect([abortedValues, await queue.status()]).toEqual([['v1', 'v2'], { waiting: 0, running: 0, isPaused: false }]);
});

test.each([
  [1, 3],
  [3, 1],
])(
  'keeps every failed job if jobs with one id fail together (%i workers, %i slots) (Q1)',
  async (workers, concurrency) => {
    const failure = Promise.withResolvers<void>();
    let shouldFail = true;
    const completedValues: string[] = [];
    for (let index = 0; index < workers; index++) {
      void connect().work(({ value }) => (shouldFail ? failure.promise : completedValues.push(value)), {
        attempts: 1,
        concurrency,
        onEnd: () => undefined,
      });
    }
    for (const value of ['v1', 'v2', 'v3']) await replace(value).then(() => clock.sleep(SECOND));
    failure.reject(new Error('no'));
    await clock.sleep(SECOND);
    expect((await queue.failed()).map(({ id, value }) => `${id} ${value}`).toSorted()).toEqual([
      'doc v1',
      'doc v2',
      'doc v3',
    ]);
    shouldFail = false;
    expect([await queue.retry('doc'), await queue.retry('doc')]).toEqual([true, false]);
    await clock.sleep(SECOND);
    expect(completedValues.toSorted()).toEqual(['v1', 'v2', 'v3']);
  },
);

test.each([
  ['cancel', () => queue.cancel('doc'), 0],
  ['replace', () => replace('last'), 1],
])('%s works when more jobs share an id than fit into one transaction', async (_, change, remainingCount) => {
  const store = embeddedStore(server.connect(), { clock });
  for (let day = 0; day < 45; day++) {
    // Simulate the expiry of the dedup key.
    await store.delete('queues/a/ids/doc');
    await queue.add(`day ${day}`, { id: 'doc', key: 'group' });
  }
  await change();
  expect((await queue.status()).waiting).toBe(remainingCount);
});

/** Dead-letters one job with the id `doc` for each value. */
async function failJobs(...values: readonly string[]): Promise<void> {
  const stop = new AbortController();
  const worker = queue.work(() => Promise.reject(new Error('no')), {
    attempts: 1,
    signal: stop.signal,
    onEnd: () => undefined,
  });
  for (const value of values) await replace(value).then(() => clock.sleep(SECOND));
  stop.abort();
  await worker;
}

const listValues = (jobs: readonly { readonly value: string }[]): string[] => jobs.map(({ value }) => value);

test('cancel with a listed job spares the other waiting jobs with its id', async () => {
  await queue.add('v1', { id: 'doc' });
  await embeddedStore(server.connect(), { clock }).put('queues/a/failed/doc', '{"error":"no","value":"v2"}');
  await queue.retry('doc');
  const [job = expect.fail('No job waits.')] = await queue.waiting();
  expect([await queue.cancel(job), await queue.cancel(job)]).toEqual([true, false]);
  expect(listValues(await queue.waiting())).toEqual(['v2']);
});

test('a handle follows its job from waiting to running, and cancels no other running job', async () => {
  await replace('v1');
  const { handle } = (await queue.get('doc')) ?? expect.fail('No job waits.');
  void queue.work(({ signal }) => clock.sleep(60 * SECOND, signal), { concurrency: 2 });
  await clock.sleep(SECOND);
  await replace('v2').then(() => clock.sleep(SECOND));
  expect(await queue.running()).toContainEqual(expect.objectContaining({ value: 'v1', handle }));
  expect([await queue.cancel({ handle }), await queue.cancel({ handle }, { running: true })]).toEqual([false, true]);
  expect(listValues(await queue.running())).toEqual(['v2']);
});

test.each([
  ['retry', ['v2']],
  ['discard', []],
] as const)('%s with a listed job spares the other failed jobs with its id', async (action, waitingValues) => {
  await failJobs('v1', 'v2', 'v3');
  const [, job = expect.fail('No job has failed.')] = await queue.failed();
  expect([await queue[action](job), await queue[action](job)]).toEqual([true, false]);
  expect(listValues(await queue.failed())).toEqual(['v1', 'v3']);
  expect(listValues(await queue.waiting())).toEqual(waitingValues);
});

test('a stale handle does not match a later job with the same id', async () => {
  await failJobs('v1');
  const failed = (await queue.get('doc')) ?? expect.fail('No job has failed.');
  await queue.discard(failed);
  await failJobs('v2');
  await replace('v3');
  const waiting = (await queue.get('doc')) ?? expect.fail('No job waits.');
  await replace('v4');
  for (const job of [failed, waiting])
    expect([await queue.retry(job), await queue.discard(job), await queue.cancel(job)]).toEqual([false, false, false]);
  expect(listValues([...(await queue.failed()), ...(await queue.waiting())])).toEqual(['v2', 'v4']);
});

test.each([{ id: 'doc' }, { handle: 'doc' }, { handle: 1 }, null])('%j is rejected as a job', async (job) => {
  for (const action of ['cancel', 'retry', 'discard'] as const)
    await expect(queue[action](job as never)).rejects.toMatchObject({ code: 'Misused' });
});
