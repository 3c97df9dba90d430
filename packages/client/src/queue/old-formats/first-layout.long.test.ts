import { inspect } from 'node:util';
import { readExpected } from '@polder/test-support/release-archives';
import { afterEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { bytes, put } from '../../store/operations.ts';
import { ClientError } from '../../support/error.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

/**
 * The keys of a queue, with their values and lease TTLs in seconds (0 for no lease). The queue has jobs in each state:
 * ready, delayed, awaiting a retry, dead-lettered and running.
 */
const FIRST_LAYOUT = readExpected<{ entries: [key: string, value: string, ttlSeconds: number][] }>(
  '5e5c253c',
  'first-queue-layout',
);

const SECOND = 1_000;
const DAY = 86_400 * SECOND;

let clock = new VirtualClock();

afterEach(() => clock.stop());

/** Returns a server that holds a queue in the first layout. A worker was running one of the jobs. */
function startServer(): VirtualServer {
  clock = new VirtualClock();
  const server = new VirtualServer(clock);
  let lease = 0n;
  for (const [key, value, ttlSeconds] of FIRST_LAYOUT.entries) {
    if (ttlSeconds > 0) server.execute({ type: 'leaseGrant', id: ++lease, ttlSeconds });
    server.execute({ type: 'put', key: bytes(key), value: bytes(value), lease: ttlSeconds > 0 ? lease : 0n });
  }
  return server;
}

const connect = (server: VirtualServer) => withRecipes(embeddedStore(server.connect(), { clock }), clock);

test('each job of the first layout runs once, and not before it is due (Q7)', async () => {
  const server = startServer();
  const store = connect(server);
  const starts: { value: unknown; atMs: number; attempt: number }[] = [];
  const testStartMs = clock.monotonicMs();
  for (const workerStore of [store, connect(server)]) {
    void workerStore
      .queue('mail')
      .work(({ value, attempt }) => void starts.push({ value, attempt, atMs: clock.monotonicMs() - testStartMs }));
  }
  const findStart = (value: string) => starts.findLast((start) => start.value === value);
  await clock.sleep(61 * SECOND);
  expect(starts.map(({ value }) => JSON.stringify(value)).toSorted()).toEqual(
    ['"failed before"', '"running"', '"soon"', '["text"]', '{"to":"ann"}'].toSorted(),
  );
  expect([findStart('failed before')?.attempt, findStart('running')?.attempt]).toEqual([2, 2]);
  expect(findStart('failed before')?.atMs).toBeGreaterThanOrEqual(SECOND);
  expect(findStart('soon')?.atMs).toBeGreaterThanOrEqual(30 * SECOND);
  expect(await store.queue('mail').add('again', { id: 'A/17' })).toEqual({ id: 'A/17', isNew: false });
  await clock.sleep(DAY);
  expect(findStart('tomorrow')?.atMs).toBeGreaterThanOrEqual(DAY);
  expect(findStart('tomorrow')?.atMs).toBeLessThan(DAY + 120 * SECOND);
  expect(await store.queue('mail').failed()).toEqual([
    { id: 'given up', handle: expect.any(String), value: 'given up', error: 'no such address' },
  ]);
  expect(await store.queue('mail').retry('given up')).toBe(true);
  await clock.sleep(SECOND);
  expect(findStart('given up')?.attempt).toBe(1);
  expect((await store.range({ prefix: 'queues/mail/jobs/' })).entries).toEqual([]);
});

test('jobs of the first layout can be counted and cancelled without a worker, and precede newer jobs', async () => {
  const queue = connect(startServer()).queue('mail');
  await queue.add('new');
  expect(await queue.status()).toEqual({ waiting: 7, running: 0, isPaused: false });
  expect(await queue.get('tomorrow')).toMatchObject({ state: 'delayed', value: 'tomorrow' });
  expect([await queue.cancel('soon'), await queue.cancel('soon'), await queue.cancel('running')]).toEqual([
    true,
    false,
    true,
  ]);
  const expected = [['text'], { to: 'ann' }, 'new'];
  expect((await queue.waiting({ limit: 3 })).map(({ value }) => value)).toEqual(expected);
  const startedJobs: unknown[] = [];
  void queue.work(({ value }) => void startedJobs.push(value));
  await clock.sleep(SECOND / 2);
  expect(startedJobs).toEqual(expected);
});

test('jobs that one transaction added stay apart, and the keys of a queue below the same prefix stay', async () => {
  const store = connect(startServer());
  const names = ['1/value', '2/value', 'failed/3', 'jobs/4/value'];
  await store.txn(
    [],
    names.map((name) => put(`queues/a/jobs/${name}`, '{"value":0}')),
  );
  expect((await store.queue('a').waiting()).map(({ id }) => id)).toEqual(['1', '2']);
  expect((await store.queue('a/jobs').waiting()).map(({ id }) => id)).toEqual(['4']);
  expect((await store.queue('a/jobs').failed()).map(({ id }) => id)).toEqual(['3']);
});

test('an old job that is too large to convert is named, with the keys to delete', async () => {
  const store = connect(startServer());
  const error = new ClientError('TooLarge', 'notApplied', 'The request is too large.');
  await store.put('queues/big/jobs/a/value', '1');
  const { txn } = store;
  const basic = {
    ...store,
    txn: (...input: Parameters<typeof txn>) =>
      inspect(input[1], { depth: 9 }).includes("'put'") ? Promise.reject(error) : txn(...input),
  };
  await expect(
    withRecipes(basic as typeof store, clock)
      .queue('big')
      .status(),
  ).rejects.toMatchObject({
    code: 'TooLarge',
    message: expect.stringMatching(/^The job a .* delete the keys under queues\/big\/jobs\/a\//),
  });
});
