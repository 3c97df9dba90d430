import { expect, onTestFinished, test } from 'vitest';
import { withRecipes } from '../connect/with-recipes.ts';
import { partitioned, repartition } from '../partitions/index.ts';
import { partitionOf } from '../partitions/rendezvous-hash.ts';
import type { Store } from '../store/types.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { VirtualServer } from '../testing/virtual-server.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { copy } from './copy.ts';

const NAME = 'shop/payments';

function startClusters() {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const start = (): Store => withRecipes(embeddedStore(new VirtualServer(clock).connect(), { clock }), clock);
  return { clock, start, source: start() };
}

async function addJobs(store: Store): Promise<void> {
  const queue = store.queue(NAME);
  await queue.addAll(['done', 'failed'].map((id) => ({ id, value: 1 })));
  const stop = new AbortController();
  await queue.work(({ id }) => (id === 'failed' ? Promise.reject(new Error('no')) : undefined), {
    attempts: 1,
    signal: stop.signal,
    onEnd: ({ outcome }) => void (outcome === 'failed' && stop.abort()),
  });
  await store.transact((transaction) => queue.add(1, { id: 'waiting', key: 'k', transaction }));
}

async function expectIdsMoved(store: Store, clock: VirtualClock): Promise<void> {
  const queue = store.queue(NAME);
  const addAgain = () => queue.addAll(['done', 'failed', 'waiting'].map((id) => ({ id, value: 2 })));
  expect(await addAgain()).toBe(0);
  await queue.discard('failed');
  await queue.cancel('waiting');
  expect(await addAgain()).toBe(2);
  await clock.sleep(26 * 3_600_000);
  expect((await store.range({ prefix: `queues/${NAME}/ids/` })).entries).toEqual([]);
}

test('copied ids drop duplicates until they are freed or expire', async () => {
  const { clock, start, source } = startClusters();
  const target = start();
  await addJobs(source);
  await copy(source, target, {}, clock);
  await expectIdsMoved(target, clock);
});

test('a copy follows the ids that are added and freed while it runs', async () => {
  const { clock, start, source } = startClusters();
  const target = start();
  await source.queue(NAME).add(1, { id: 'cancelled' });
  const cutover = new AbortController();
  const copying = copy(source, target, { until: cutover.signal }, clock);
  await clock.sleep(1_000);
  await source.queue(NAME).cancel('cancelled');
  await addJobs(source);
  await clock.sleep(1_000);
  cutover.abort();
  await copying;
  expect(await target.queue(NAME).add(1, { id: 'cancelled' })).toMatchObject({ isNew: true });
  await expectIdsMoved(target, clock);
});

test('a repartition moves the ids with their queue', async () => {
  const { clock, start, source } = startClusters();
  await partitioned([source]);
  await addJobs(source);
  const stores = [source];
  while (partitionOf(Buffer.from('queues/'), stores.length) === 0) stores.push(start());
  await repartition(stores, {}, clock);
  await expectIdsMoved(await partitioned(stores), clock);
});
