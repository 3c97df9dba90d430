import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

const MINUTE = 60_000;

test('a delayed job that was rescued does not wait again for a worker whose clock is behind', async () => {
  const { store, client, connect, clock } = startVirtualStore();
  await store.queue('mail').add(1, { after: '1s' });
  void store.queue('mail').work(() => new Promise(() => client.kill()));
  await clock.sleep(MINUTE);
  const behind = connect();
  behind.client.skewMs = -180 * MINUTE;
  const attempts: number[] = [];
  void behind.store.queue('mail').work(({ attempt }) => void attempts.push(attempt));
  await clock.sleep(MINUTE);
  expect(attempts).toEqual([2]);
});

test('the default timeout of an add grows with the round trip, but an explicit one does not', async () => {
  const { store, client } = startVirtualStore();
  const queue = store.queue('mail');
  client.minLatencyMs = 750;
  await expect(queue.add(1, { id: 'a', replace: true })).resolves.toMatchObject({ isNew: true });
  await expect(queue.add(2, { id: 'a', replace: true, timeout: '2s' })).rejects.toMatchObject({ code: 'Timeout' });
});
