import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const QUEUES = 100;

test('workers of many queues register a few at a time, and can be stopped while waiting to register', async () => {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const basicStore = embeddedStore(new VirtualServer(clock).connect(), { clock });
  const store = withRecipes(basicStore, clock);
  const queues = Array.from({ length: QUEUES }, (_, index) => store.queue(`tenant-${index}`));
  await Promise.all(queues.map((queue, index) => queue.add(index)));
  const grantLease = basicStore.lease.bind(basicStore);
  const gate = Promise.withResolvers<void>();
  let grants = 0;
  basicStore.lease = (options) => {
    grants++;
    return gate.promise.then(() => grantLease(options));
  };
  const stopControllers = queues.map(() => new AbortController());
  const completedValues = new Set<unknown>();
  const workers = queues.map((queue, index) =>
    queue.work(({ value }) => completedValues.add(value), { signal: stopControllers[index]?.signal }),
  );
  await expect.poll(() => grants).toBeGreaterThan(0);
  stopControllers.at(-1)?.abort();
  await workers.at(-1);
  expect(grants).toBe(16);
  gate.resolve();
  await expect.poll(() => completedValues.size).toBe(QUEUES - 1);
  for (const controller of stopControllers) controller.abort();
  await Promise.all(workers);
});
