import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import type { Store, Transaction } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { partitioned } from './index.ts';
import { partitionOf } from './rendezvous-hash.ts';

/** Starts so many clusters that `queues/` is not on the first. */
function startPartitioned(): Promise<Store> {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const stores: Store[] = [];
  while (partitionOf(Buffer.from('queues/'), stores.length) === 0)
    stores.push(withRecipes(embeddedStore(new VirtualServer(clock).connect(), { clock }), clock));
  return partitioned(stores);
}

const LATE_WORK: Record<string, (t: Transaction, store: Store) => Promise<unknown>> = {
  'a write after a read': (t) => t.get('queues/b').then(() => t.put('queues/b', '1')),
  'an add': (transaction, store) => store.queue('mail').add(1, { transaction, key: 'k' }),
  'an add with an id': (transaction, store) => store.queue('mail').add(1, { transaction, id: 'A' }),
};

test.each(Object.entries(LATE_WORK))('a transaction that does not await %s writes nothing', async (_, start) => {
  const store = await startPartitioned();
  for (const steps of [['late'], ['put', 'late'], ['late', 'put']]) {
    const result = store.transact(async (t) => {
      for (const step of steps) void (step === 'put' ? t.put('queues/a', '1') : start(t, store));
    });
    await expect(result).rejects.toMatchObject({ code: 'Misused', outcome: 'notApplied' });
    expect((await store.range({ prefix: 'queues/' })).entries).toEqual([]);
  }
});

test('a transaction runs once, and again after a conflict', async () => {
  const store = await startPartitioned();
  let runs = 0;
  const result = await store.transact(async (t) => {
    runs++;
    const entry = await t.get('queues/a');
    if (entry === null) await store.put('queues/a', 'other');
    t.put('queues/a', `${entry?.text}+`);
    return runs;
  });
  expect([result, (await store.get('queues/a')).entry?.text]).toEqual([2, 'other+']);
});

const UNKNOWN = [{ unknown: 1 }] as unknown as [];
const CALLS: Record<string, (store: Store) => Promise<unknown>> = {
  't.get': (store) => store.transact((t) => t.get('a/1', ...UNKNOWN)),
  't.range': (store) => store.transact((t) => t.range({ prefix: 'a/' }, ...UNKNOWN)),
  't.put': (store) => store.transact(async (t) => t.put('a/1', '', ...UNKNOWN)),
  't.delete': (store) => store.transact(async (t) => t.delete('a/1', ...UNKNOWN)),
  transact: (store) => store.transact(async () => 1, ...UNKNOWN),
  follow: async (store) =>
    store
      .follow({ prefix: '' }, ...UNKNOWN)
      [Symbol.asyncIterator]()
      .next(),
};

test.each(Object.entries(CALLS))('%s refuses an unknown option', async (name, call) => {
  await expect(call(await startPartitioned())).rejects.toThrow(`${name} has no option "unknown"`);
});
