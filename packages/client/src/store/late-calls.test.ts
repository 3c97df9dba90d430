import { expect, onTestFinished, test, vi } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import type { Store, Transaction } from './types.ts';

const LATE_WORK: Record<string, (t: Transaction, store: Store) => Promise<unknown>> = {
  'a write after a read': (t) => t.get('b').then(() => t.put('b', '1')),
  'a write after a range': (t) => t.range({ prefix: 'b' }).then(() => t.delete('b')),
  'a write after two reads': (t) =>
    t
      .get('b')
      .then(() => t.get('c'))
      .then(() => t.put('b', '1')),
  'an add': (transaction, store) => store.queue('mail').add(1, { transaction }),
  'an add with an id': (transaction, store) => store.queue('mail').add(1, { transaction, id: 'A', key: 'k' }),
};

test.each(Object.entries(LATE_WORK))('a transaction that does not await %s writes nothing', async (_, start) => {
  const { store } = startVirtualStore();
  const result = store.transact(async (t) => {
    t.put('a', '1');
    void start(t, store);
  });
  await expect(result).rejects.toMatchObject({ code: 'Misused', outcome: 'notApplied' });
  expect((await store.range({ prefix: '' })).entries).toEqual([]);
});

test('a transaction commits although a read was not needed, or has lost a race', async () => {
  const { store } = startVirtualStore();
  await store.transact(async (t) => {
    await Promise.race([t.get('a'), t.get('b')]);
    void t.get('c');
    t.put('a', '1');
  });
  expect((await store.get('a')).entry?.text).toBe('1');
});

test('reads that end after the callback neither fail the transaction nor make it conflict', async () => {
  const { store } = startVirtualStore();
  let runs = 0;
  await store.transact(async (t) => {
    runs++;
    await t.get('a');
    await store.put('hot', String(runs));
    for (let index = 0; index < 200; index++) void t.get(`unused/${index}`).then(() => t.get('hot'));
    t.put('a', '1');
  });
  expect([runs, (await store.get('a')).entry?.text]).toEqual([1, '1']);
});

test('a write to a transaction that has committed throws', async () => {
  const { store } = startVirtualStore();
  const transaction = await store.transact(async (t) => t);
  expect(() => transaction.put('a', '1')).toThrow('Await every call');
});

test('a transaction whose late work waits for no request writes nothing', async () => {
  const store = withRecipes(startVirtualStore().store);
  const writeLate = async (t: Transaction): Promise<void> => {
    for (let count = 0; count < 50; count++) await Promise.resolve();
    t.put('b', '1');
  };
  const result = store.transact(async (t) => {
    t.put('a', '1');
    writeLate(t).catch(() => undefined);
  });
  await expect(result).rejects.toMatchObject({ code: 'Misused' });
  expect((await store.get('a')).entry).toBeNull();
});

test('a transaction with a read that was not needed commits under fake timers', async () => {
  const { store: virtualStore, clock } = startVirtualStore();
  const get: Store['get'] = (...input) => clock.sleep(1).then(() => virtualStore.get(...input));
  const store = withRecipes({ ...virtualStore, get });
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  await store.transact(async (t) => {
    void t.get('b');
    t.put('a', '1');
  });
  expect((await store.get('a')).entry?.text).toBe('1');
});
