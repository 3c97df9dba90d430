import { expect, onTestFinished, test } from 'vitest';
import { withRecipes } from '../recipes/index.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { VirtualServer } from '../testing/virtual-server.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

const QUEUES = 100;

test('the workers of many queues register a few at a time, and one that is still waiting can be stopped', async () => {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const basicStore = embeddedStore(new VirtualServer(clock).connect(), { clock });
  const store = withRecipes(basicStore, clock);
  const queues = Array.from({ length: QUEUES }, (_, at) => store.queue(`tenant-${at}`));
  await Promise.all(queues.map((queue, at) => queue.add(at)));
  const lease = basicStore.lease.bind(basicStore);
  const unblocked = Promise.withResolvers<void>();
  let grants = 0;
  basicStore.lease = (options) => {
    grants++;
    return unblocked.promise.then(() => lease(options));
  };
  const stops = queues.map(() => new AbortController());
  const done = new Set<unknown>();
  const workers = queues.map((queue, at) => queue.work(({ value }) => done.add(value), { signal: stops[at]?.signal }));
  await expect.poll(() => grants).toBeGreaterThan(0);
  stops.at(-1)?.abort();
  await workers.at(-1);
  expect(grants).toBe(16);
  unblocked.resolve();
  await expect.poll(() => done.size).toBe(QUEUES - 1);
  for (const stop of stops) stop.abort();
  await Promise.all(workers);
});
