import { describe, expect, test } from 'vitest';
import type { Fault } from '../../../test/virtual-server.ts';
import { startVirtualStore } from '../../../test/virtual-store.ts';
import type { Job, Store } from '../../store/types.ts';

const DAY = 24 * 3_600_000;

const ADDS: Record<string, (store: Store) => Promise<boolean>> = {
  add: async (store) => (await store.queue('a').add(1, { id: 'A' })).isNew,
  addAll: async (store) => (await store.queue('a').addAll(['B', 'A', 'C'].map((id) => ({ id, value: 1 })))) === 3,
  'addAll with one key': async (store) => {
    const addedCount = await store.queue('a').addAll(['B', 'A', 'C'].map((id) => ({ id, value: 1, key: 'ann' })));
    const ids = (await store.queue('a').waiting()).filter(({ key }) => key === 'ann').map(({ id }) => id);
    expect(ids).toEqual(addedCount === 3 ? ['B', 'A', 'C'] : ['B', 'C']);
    return addedCount === 3;
  },
  'an add in a transaction': async (store) =>
    (await store.transact((transaction) => store.queue('a').add(1, { id: 'A', transaction }))).isNew,
};

describe.each(Object.entries(ADDS))('after two days, %s (Q1)', (_, add) => {
  test.each<[string, boolean, string | undefined, (job: Job<unknown>) => unknown]>([
    ['finds the id of a sleeping job taken', false, undefined, (job) => job.sleep('week', '7d')],
    ['finds the id of a kept result taken', false, '3d', () => 1],
    ['reuses the id of an expired result that no worker has deleted', true, '36h', () => 1],
    ['reuses the id of a dead letter', true, undefined, () => Promise.reject(new Error('no'))],
  ])('%s', async (_title, isNew, keepResult, handler) => {
    const { store, clock } = startVirtualStore();
    const stop = new AbortController();
    await store.queue('a').add(0, { id: 'A', keepResult: keepResult as '3d' });
    await store.queue('a').work(handler, { attempts: 1, signal: stop.signal, onEnd: () => stop.abort() });
    await clock.sleep(2 * DAY);
    expect(await add(store)).toBe(isNew);
  });
});

test('a batch whose response is lost still tells a taken id from a new one', async () => {
  const { store, clock, client } = startVirtualStore();
  const queue = store.queue('a');
  await queue.add(0, { id: 'A', after: '7d' });
  await clock.sleep(2 * DAY);
  await queue.add(0, { id: 'granted leases' });
  const faults: Fault[] = ['lostResponse'];
  client.chooseFault = () => faults.shift() ?? 'none';
  const results = await Promise.all(['A', 'B', undefined].map((id) => queue.add(1, { id })));
  expect([results.map(({ isNew }) => isNew), await queue.status()]).toMatchObject([
    [false, true, true],
    { waiting: 4 },
  ]);
});

test('ids that are checked beyond their day cost no further commits', async () => {
  const { store, server } = startVirtualStore();
  const queue = store.queue('a');
  await queue.add(0, { id: 'granted leases' });
  const revisionBefore = server.revision;
  await Promise.all(Array.from({ length: 60 }, (_, value) => queue.add(value, { id: `${value}` })));
  expect(server.revision - revisionBefore).toBe(1);
});
