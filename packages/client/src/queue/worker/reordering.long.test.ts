/**
 * Checks the reordering bounds in docs/reference/client.md: how far jobs may start out of order when several workers share a
 * backlog.
 */
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { BasicStore } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const JOBS = 2_000;
const ROUND_TRIP_MS = 2;

interface Setup {
  readonly jobs?: number;
  readonly workers: number;
  readonly concurrency?: number;
  readonly jobMs?: number;
  /** This many of the first jobs have a high priority. */
  readonly highCount?: number;
  /** Whether one worker never finishes its first job. */
  readonly hasStuckWorker?: boolean;
}

/** Drains a backlog, and returns the jobs' indexes in the order of their starts, and the entries read per job. */
async function drain({
  jobs = JOBS,
  workers,
  concurrency = 1,
  jobMs = 10,
  highCount = 0,
  hasStuckWorker = false,
}: Setup) {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const server = new VirtualServer(clock);
  let readCount = 0;
  const connect = () => {
    const store = embeddedStore(server.connect(), { clock });
    const txn = store.txn.bind(store);
    store.txn = async (...input: Parameters<BasicStore['txn']>) => {
      await clock.sleep(ROUND_TRIP_MS);
      const result = await txn(...input);
      for (const { entries } of result.read) readCount += entries.length;
      return result;
    };
    return withRecipes(store, clock).queue<number>('a');
  };
  const getPriority = (value: number) => (value < highCount ? 'high' : 'normal');
  await connect().addAll(Array.from({ length: jobs }, (_, value) => ({ value, priority: getPriority(value) })));
  const startOrder: number[] = [];
  const stop = new AbortController();
  const work = (isStuck: boolean): Promise<void> => {
    const handler = async ({ value }: { readonly value: number }): Promise<void> => {
      if (startOrder.push(value) === jobs) stop.abort();
      await (isStuck ? clock.sleep(1e9, stop.signal) : clock.sleep(2 * jobMs * clock.random()));
    };
    return connect().work(handler, { concurrency, signal: stop.signal });
  };
  await Promise.all(Array.from({ length: workers }, (_, index) => work(hasStuckWorker && index === 0)));
  return { startOrder, readsPerJob: readCount / jobs };
}

function countOvertaking(startOrder: readonly number[]): number {
  return Math.max(
    ...startOrder.map((value, index) => startOrder.slice(0, index).filter((other) => other > value).length),
  );
}

test.each([
  { workers: 1, concurrency: 16, jobMs: 10, max: 0 },
  { workers: 4, concurrency: 4, jobMs: 10, max: 100 },
  { workers: 16, concurrency: 1, jobMs: 10, max: 300 },
  { workers: 16, concurrency: 1, jobMs: 1_000, max: 20 },
])('$workers workers, $concurrency slots, $jobMs ms jobs: a job is overtaken at most $max times', async (setup) => {
  expect(countOvertaking((await drain(setup)).startOrder)).toBeLessThanOrEqual(setup.max);
});

test('many workers read on, instead of reading the jobs of slower workers again', async () => {
  expect((await drain({ workers: 50, jobs: 8_000 })).readsPerJob).toBeLessThan(73);
});

test('workers that read on return for the share of a stuck worker, however long the backlog is', async () => {
  const { startOrder } = await drain({ workers: 16, jobs: 5_000, hasStuckWorker: true });
  // They start 1,500 jobs in a second.
  expect(countOvertaking(startOrder)).toBeLessThan(2_200);
});

test('a worker that has read to the end of a priority claims no lower one while skipped jobs wait', async () => {
  const highCount = 340;
  const { startOrder } = await drain({ workers: 16, jobs: 600, jobMs: 100, highCount, hasStuckWorker: true });
  // A few jobs are claimed by then, but not yet started.
  expect(startOrder.findIndex((value) => value >= highCount)).toBeGreaterThan(highCount - 5);
});
