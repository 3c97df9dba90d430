import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { BasicStore } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';
import { SortKeyGenerator } from '../layout/sort-keys.ts';

const OLD_JOBS = 700;
const JOBS = 1_400;

test.each(
  ['v1', 'v2'].flatMap((layout) => [
    { layout, workers: 1, jobMs: 0, priority: 'normal', maxEarly: 0 } as const,
    { layout, workers: 1, jobMs: 5, priority: 'normal', maxEarly: 0 } as const,
    { layout, workers: 1, jobMs: 5, priority: 'low', maxEarly: 0 } as const,
    { layout, workers: 4, jobMs: 50, priority: 'normal', maxEarly: 60 } as const,
  ]),
)('old jobs ($layout layout) precede newer jobs: $workers workers, $jobMs ms, $priority', async (testCase) => {
  // `maxEarly` is the number of positions by which a job may start ahead of FIFO order.
  const { layout, workers, jobMs, priority, maxEarly } = testCase;
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const server = new VirtualServer(clock);
  const connect = () => {
    const store = embeddedStore(server.connect(), { clock });
    const txn = store.txn.bind(store);
    store.txn = (...input: Parameters<BasicStore['txn']>) => clock.sleep(6 * clock.random()).then(() => txn(...input));
    return withRecipes(store, clock);
  };
  const store = connect();
  const values = Array.from({ length: JOBS }, (_, value) => value);
  const sortKeys = new SortKeyGenerator(clock);
  for (const value of values.slice(0, OLD_JOBS)) {
    if (layout === 'v1') await store.put(`queues/a/jobs/${value}/value`, `${value}`);
    else await store.put(`queues/a/due/${sortKeys.create(0)}`, JSON.stringify({ id: `${value}`, value }));
  }
  await clock.sleep(60_000);
  await store.queue('a').addAll(values.slice(OLD_JOBS).map((value) => ({ value, priority })));
  const startOrder: number[] = [];
  const stop = new AbortController();
  const handler = async ({ value }: { readonly value: number }): Promise<void> => {
    if (startOrder.push(value) === JOBS) stop.abort();
    await clock.sleep(jobMs);
  };
  await Promise.all(
    Array.from({ length: workers }, () => connect().queue<number>('a').work(handler, { signal: stop.signal })),
  );
  expect(Math.max(...startOrder.map((value, index) => value - index))).toBeLessThanOrEqual(maxEarly);
});
