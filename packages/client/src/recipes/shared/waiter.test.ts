import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../testing/virtual-store.ts';

test('each waiter of a semaphore reads the queue once, and all places are used', async () => {
  const { store, client, clock } = startVirtualStore();
  const read = vi.spyOn(client, 'read');
  let holderCount = 0;
  const holderCounts = await Promise.all(
    Array.from({ length: 30 }, async (_, index) => {
      await using _lock = await store.lock('export', { holders: 3 });
      const count = ++holderCount;
      await clock.sleep(20 + 7 * index);
      holderCount--;
      return count;
    }),
  );
  expect(Math.max(...holderCounts)).toBe(3);
  expect(read.mock.calls.length).toBeLessThanOrEqual(30);
});
