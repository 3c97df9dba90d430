/**
 * Checks the reordering bounds in docs/guides/queues.md: how far jobs may start out of order when several workers share a
 * backlog.
 */
import { expect, onTestFinished, test } from 'vitest';
import { withRecipes } from '../recipes/index.ts';
import type { BasicStore } from '../store/types.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { VirtualServer } from '../testing/virtual-server.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

const JOBS = 2_000;
const ROUND_TRIP_MS = 2;

test.each([
  { workers: 1, concurrency: 16, jobMs: 10, max: 0 },
  { workers: 4, concurrency: 4, jobMs: 10, max: 100 },
  { workers: 16, concurrency: 1, jobMs: 10, max: 300 },
  { workers: 16, concurrency: 1, jobMs: 1_000, max: 20 },
])(
  '$workers workers, $concurrency slots, $jobMs ms jobs: a job is overtaken at most $max times',
  async ({ workers, concurrency, jobMs, max }) => {
    const clock = new VirtualClock();
    onTestFinished(() => clock.stop());
    const server = new VirtualServer(clock);
    const connect = () => {
      const store = embeddedStore(server.connect(), { clock });
      const txn = store.txn.bind(store);
      store.txn = (...input: Parameters<BasicStore['txn']>) => clock.sleep(ROUND_TRIP_MS).then(() => txn(...input));
      return withRecipes(store, clock).queue<number>('a');
    };
    await connect().addAll(Array.from({ length: JOBS }, (_, value) => ({ value })));
    const startOrder: number[] = [];
    const stop = new AbortController();
    const handler = async ({ value }: { readonly value: number }): Promise<void> => {
      if (startOrder.push(value) === JOBS) stop.abort();
      await clock.sleep(2 * jobMs * clock.random());
    };
    await Promise.all(
      Array.from({ length: workers }, () => connect().work(handler, { concurrency, signal: stop.signal })),
    );
    const overtakenCounts = startOrder.map(
      (value, index) => startOrder.slice(0, index).filter((other) => other > value).length,
    );
    expect(Math.max(...overtakenCounts)).toBeLessThanOrEqual(max);
  },
);
