import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

test('a delayed attempt of an add does not bring back its discarded job (Q1)', async () => {
  const { store, client } = startVirtualStore();
  const propose = vi.spyOn(client, 'propose');
  const queue = store.queue('mail');
  await queue.add(1, { id: 'A' });
  const [request] = propose.mock.calls.findLast(([{ type }]) => type === 'txn') ?? expect.unreachable();
  const stop = new AbortController();
  await queue.work(() => Promise.reject(new Error('no')), {
    attempts: 1,
    signal: stop.signal,
    onEnd: () => stop.abort(),
  });
  expect(await queue.discard('A')).toBe(true);
  await client.propose(request, {});
  expect(await queue.get('A')).toBeNull();
});
