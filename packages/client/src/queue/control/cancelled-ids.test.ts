import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';
import type { Queue, Store } from '../../store/types.ts';

const ADDS: Record<string, (queue: Queue<number>, store: Store) => Promise<unknown>> = {
  delayed: (queue) => queue.add(1, { id: 'A', after: '1h' }),
  rescheduled: (queue) => queue.add(1, { id: 'A' }).then(() => queue.reschedule('A', { after: '1h' })),
  replacing: (queue) => queue.add(1, { id: 'A' }).then(() => queue.add(1, { id: 'A', replace: true })),
  transactional: (queue, store) => store.transact((transaction) => queue.add(1, { id: 'A', key: 'k', transaction })),
  retried: async (queue) => {
    await queue.add(1, { id: 'A' });
    const stop = new AbortController();
    const options = { attempts: 1, signal: stop.signal, onEnd: () => stop.abort() };
    await queue.work(() => Promise.reject(new Error('no')), options);
    await queue.retry('A');
  },
};

test.each(Object.entries(ADDS))('cancel and cancelAll free the id of a %s job (Q1)', async (_, add) => {
  for (const call of ['cancel', 'cancelAll']) {
    const { store } = startVirtualStore();
    const queue = store.queue<number>('mail');
    await add(queue, store);
    await (call === 'cancel' ? queue.cancel('A') : queue.cancelAll());
    expect(await queue.add(2, { id: 'A' })).toMatchObject({ isNew: true });
  }
});

test.each([false, true])('a running job keeps its id only if it has begun a step: %s (Q1)', async (hasStep) => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue('mail');
  await queue.add(1, { id: 'A' });
  void queue.work((job) => (hasStep ? job.step('charge', () => clock.sleep(60_000)) : clock.sleep(60_000)));
  await clock.sleep(1_000);
  expect(await queue.cancel('A', { running: true })).toBe(true);
  expect(await queue.add(2, { id: 'A' })).toMatchObject({ isNew: !hasStep });
});

test('cancelling an older job does not free the id of a newer one (Q1)', async () => {
  const { store } = startVirtualStore();
  const queue = store.queue('mail');
  await store.put('queues/mail/failed/A', '{"error":"no","value":1}');
  await queue.retry('A');
  const older = (await queue.get('A')) ?? expect.unreachable();
  // A producer of the previous release adds a second job with the id, which then completes.
  await store.put('queues/mail/ids/A', '001893456000001-00000ABCDEFGH');
  expect(await queue.cancel(older)).toBe(true);
  expect(await queue.add(3, { id: 'A' })).toMatchObject({ isNew: false });
});

test('a delayed attempt of an add does not bring back its cancelled job (Q1)', async () => {
  const { store, client } = startVirtualStore();
  const propose = vi.spyOn(client, 'propose');
  const queue = store.queue('mail');
  await queue.add(1, { id: 'A' });
  const [request] = propose.mock.calls.findLast(([{ type }]) => type === 'txn') ?? expect.unreachable();
  await queue.cancel('A');
  await client.propose(request, {});
  expect(await queue.get('A')).toBeNull();
});

test('cancelAll frees long ids within the limit of a request (Q10)', async () => {
  const { store, server } = startVirtualStore();
  server.maxRequestBytes = 1_500_000;
  const jobs = Array.from({ length: 64 }, (_, value) => ({ value, id: `${value}`.padEnd(8_000, 'x') }));
  await store.queue('mail').addAll(jobs);
  expect(await store.queue('mail').cancelAll()).toBe(jobs.length);
});
