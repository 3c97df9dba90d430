import { readExpected } from '@polder/test-support/release-archives';
import { afterEach, expect, test } from 'vitest';
import { withRecipes } from '../../connect/with-recipes.ts';
import { bytes } from '../../store/operations.ts';
import { VirtualClock } from '../../testing/virtual-clock.ts';
import { VirtualServer } from '../../testing/virtual-server.ts';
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

/**
 * Returns a server that holds a queue in the first (legacy) key layout. A legacy worker is running one of the jobs, and
 * `claimLease` is that worker's lease.
 */
function startLegacyServer(): { readonly server: VirtualServer; readonly claimLease: bigint } {
  clock = new VirtualClock();
  const server = new VirtualServer(clock);
  let [lease, claimLease] = [0n, 0n];
  for (const [key, value, ttlSeconds] of FIRST_LAYOUT.entries) {
    if (ttlSeconds > 0) server.execute({ type: 'leaseGrant', id: ++lease, ttlSeconds });
    if (key.endsWith('/claim')) claimLease = lease;
    server.execute({ type: 'put', key: bytes(key), value: bytes(value), lease: ttlSeconds > 0 ? lease : 0n });
  }
  return { server, claimLease };
}

test('workers run legacy jobs when they are due, even alongside a legacy worker', async () => {
  const { server, claimLease } = startLegacyServer();
  const stores = [1, 2].map(() => withRecipes(embeddedStore(server.connect(), { clock }), clock));
  const [store] = stores as [(typeof stores)[0]];
  const jobStarts = new Map<unknown, { readonly atMs: number; readonly attempt: number }>();
  const testStartMs = clock.monotonicMs();
  for (const workerStore of stores) {
    void workerStore.queue('mail').work(({ id, value, attempt }) => {
      expect(jobStarts.has(value), `${id} starts only once`).toBe(false);
      jobStarts.set(value, { atMs: clock.monotonicMs() - testStartMs, attempt });
    });
  }
  for (let minute = 0; minute < 10; minute++) {
    for (let heartbeat = 0; heartbeat < 12; heartbeat++) {
      server.keepAlive(claimLease);
      await clock.sleep(5 * SECOND);
    }
    if (minute === 0) {
      expect([...jobStarts.keys()].map((value) => JSON.stringify(value)).toSorted()).toEqual(
        ['"failed before"', '"soon"', '["text"]', '{"to":"ann"}'].toSorted(),
      );
    }
  }
  expect(jobStarts.has('running'), 'the legacy worker is still running the job').toBe(false);
  expect(jobStarts.get('failed before')?.attempt).toBe(2);
  expect(jobStarts.get('soon')?.atMs).toBeGreaterThanOrEqual(29 * SECOND);
  await clock.sleep(20 * SECOND);
  expect(jobStarts.get('running')?.attempt).toBe(2);
  expect(jobStarts.has('tomorrow')).toBe(false);
  expect(await store.queue('mail').add('again', { id: 'A/17' })).toEqual({ id: 'A/17', isNew: false });
  await clock.sleep(DAY);
  expect(jobStarts.get('tomorrow')?.atMs).toBeGreaterThanOrEqual(DAY);
  expect(jobStarts.get('tomorrow')?.atMs).toBeLessThan(DAY + 120 * SECOND);
  expect(await store.queue('mail').failed()).toEqual([{ id: 'given up', value: 'given up', error: 'no such address' }]);
  expect(await store.queue('mail').retry('given up')).toBe(true);
  await clock.sleep(SECOND);
  expect(jobStarts.get('given up')?.attempt).toBe(1);
  expect((await store.range({ prefix: 'queues/mail/jobs/' })).entries).toEqual([]);
});

test('legacy jobs can be counted and cancelled without a worker, and start before newer jobs', async () => {
  const store = withRecipes(embeddedStore(startLegacyServer().server.connect(), { clock }), clock);
  const queue = store.queue('mail');
  expect(await queue.status()).toEqual({ waiting: 5, running: 1, isPaused: false });
  expect(await queue.get('tomorrow')).toMatchObject({ state: 'delayed', value: 'tomorrow' });
  expect(await queue.running()).toMatchObject([{ id: 'running', attempt: 1 }]);
  expect([await queue.cancel('soon'), await queue.cancel('soon'), await queue.cancel('running')]).toEqual([
    true,
    false,
    false,
  ]);
  await queue.add('new');
  const expected = [['text'], { to: 'ann' }, 'new'];
  expect((await queue.waiting({ limit: 3 })).map(({ value }) => value)).toEqual(expected);
  await clock.sleep(SECOND / 2);
  const startedJobs: unknown[] = [];
  void queue.work(({ value }) => void startedJobs.push(value));
  await clock.sleep(SECOND / 2);
  expect(startedJobs).toEqual(expected);
});
