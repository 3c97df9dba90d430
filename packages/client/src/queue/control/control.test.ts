import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

test('cancelAll removes ready, delayed and keyed jobs, and the key stays usable', async () => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue('a');
  const started: unknown[] = [];
  await queue.add('running', { key: 'k' });
  void queue.work(({ value }) => started.push(value) && clock.sleep(5_000));
  await clock.sleep(1_000);
  const kinds = [{}, { key: 'k' }, { key: 'other' }, { after: 2_000 }, { priority: 'low' as const }];
  await queue.addAll(Array.from({ length: 200 }, (_, value) => ({ value, ...kinds[value % kinds.length] })));
  expect(await queue.cancelAll()).toBe(200);
  expect(await queue.status()).toMatchObject({ waiting: 0, running: 1 });
  await queue.addAll(['k', 'other'].map((key) => ({ value: key, key })));
  await clock.sleep(30_000);
  expect(started.toSorted()).toEqual(['k', 'other', 'running']);
});

test('every call ends when its signal aborts', async () => {
  const { store, client, clock } = startVirtualStore();
  const queue = store.queue('a');
  client.partition();
  const controller = new AbortController();
  const { signal } = controller;
  const plain = [
    'status',
    'waiting',
    'running',
    'failed',
    'pause',
    'resume',
    'retryAll',
    'discardAll',
    'cancelAll',
  ] as const;
  const results = Promise.allSettled([
    ...plain.map((name) => queue[name]({ signal })),
    ...(['get', 'cancel', 'retry', 'discard'] as const).map((name) => queue[name]('id', { signal })),
    queue.reschedule('id', { after: 0, signal }),
  ]);
  await clock.sleep(100);
  controller.abort();
  for (const result of await results) expect(result).toMatchObject({ reason: { code: 'Aborted' } });
});

test('retryAll requeues more jobs than fit a lowered request limit (Q10)', async () => {
  const { store, server } = startVirtualStore();
  const deadLetter = JSON.stringify({ error: 'no', value: 'x'.repeat(5_000) });
  for (let id = 0; id < 30; id++) await store.put(`queues/a/failed/${id}`, deadLetter);
  server.maxRequestBytes = 65_536;
  expect(await store.queue('a').retryAll()).toBe(30);
});
