import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { partitioned, repartition } from '../partitions/index.ts';
import { partitionOf } from '../partitions/rendezvous-hash.ts';
import { NO_LEASE } from '../store/operations.ts';
import type { Store } from '../store/types.ts';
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

async function moveQueues(source: Store, start: () => Store, clock: VirtualClock): Promise<Store> {
  const stores = [source];
  while (partitionOf(Buffer.from('queues/'), stores.length) === 0) stores.push(start());
  await repartition(stores, {}, clock);
  return partitioned(stores);
}

async function listPermanentKeys(store: Store): Promise<string[]> {
  const { entries } = await store.range({ prefix: 'queues/' });
  return entries.filter(({ lease }) => lease === NO_LEASE).map(({ key }) => key);
}

test('copied ids drop duplicates until they are freed or expire', async () => {
  const { clock, start, source } = startClusters();
  const target = start();
  await addJobs(source);
  await copy(source, target, {}, clock);
  await expectIdsMoved(target, clock);
});

test.each(['shop/', 'shop:'])('a copy moves the ids of a program with the prefix %s', async (prefix) => {
  const { clock } = startClusters();
  const source = new VirtualServer(clock);
  const target = new VirtualServer(clock);
  const open = (server: VirtualServer, options = {}): Store =>
    withRecipes(embeddedStore(server.connect(), { clock, ...options }), clock);
  await addJobs(open(source, { prefix }));
  await copy(open(source), open(target), {}, clock);
  await expectIdsMoved(open(target, { prefix }), clock);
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
  await expectIdsMoved(await moveQueues(source, start, clock), clock);
});

test.each(['copy', 'following copy', 'repartition'])('a %s takes no other key for an id', async (mode) => {
  const { clock, start, source } = startClusters();
  let target = start();
  const cutover = new AbortController();
  const following = mode === 'following copy' ? copy(source, target, { until: cutover.signal }, clock) : null;
  if (mode === 'repartition') await partitioned([source]);
  await clock.sleep(1_000);
  const { id: sortKey } = await source.queue('sync').add(1, { key: 'ids' });
  await source.queue('sync').add(2, { key: 'ids' });
  await source.queue('sync').add(3, { id: 'ids' });
  await source.put('queues/config/ids/next', sortKey);
  await source.lock('queues/import/ids');
  await source.put('queues/import/ids/binary', Uint8Array.of(0xff), { lease: await source.lease({ ttl: '1h' }) });
  const permanentKeys = await listPermanentKeys(source);
  await clock.sleep(1_000);
  cutover.abort();
  if (mode === 'repartition') target = await moveQueues(source, start, clock);
  else await (following ?? copy(source, target, {}, clock));
  expect(await listPermanentKeys(target)).toEqual(permanentKeys);
  expect((await target.range({ prefix: 'queues/import/' })).entries).toEqual([]);
});

test('a following copy deletes a freed id at once, and no other leased key of the target', async () => {
  const { clock, start, source } = startClusters();
  const target = start();
  const name = 'queues/import/ids/owner';
  await source.queue(NAME).add(1, { id: 'cancelled' });
  await source.put(name, 'old', { lease: await source.lease({ ttl: '1h' }) });
  await target.put(name, 'new', { lease: await target.lease({ ttl: '1h' }) });
  const cutover = new AbortController();
  const copying = copy(source, target, { until: cutover.signal }, clock);
  await clock.sleep(1_000);
  await source.queue(NAME).cancel('cancelled');
  await source.delete(name);
  await clock.sleep(1_000);
  expect((await target.range({ prefix: `queues/${NAME}/ids/` })).entries).toEqual([]);
  cutover.abort();
  await copying;
  expect((await target.get(name)).entry?.text).toBe('new');
});

test('a repeated copy removes the lease of an id that has become permanent', async () => {
  const { clock, start, source } = startClusters();
  const target = start();
  const name = `queues/${NAME}/ids/kept`;
  await source.queue(NAME).add(1, { id: 'kept' });
  await copy(source, target, {}, clock);
  await source.put(name, (await source.get(name)).entry?.text ?? '');
  await copy(source, target, { replace: true }, clock);
  expect(await listPermanentKeys(target)).toContain(name);
});
