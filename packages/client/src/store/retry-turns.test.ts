import { expect, test } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';

function startCounter() {
  const { store, client, clock } = startVirtualStore();
  client.minLatencyMs = 2;
  const counter = { attempts: 0, read: async () => Number((await store.get('count')).entry?.text) };
  const increment = (workMs = 0, options = {}) =>
    store.transact(async (t) => {
      counter.attempts++;
      const count = Number((await t.get('count'))?.text ?? 0);
      await clock.sleep(workMs);
      t.put('count', String(count + 1));
    }, options);
  return { clock, counter, increment };
}

test('200 transactions on one key all commit, with about two attempts each', async () => {
  const { counter, increment } = startCounter();
  await Promise.all(Array.from({ length: 200 }, () => increment()));
  expect(await counter.read()).toBe(200);
  expect(counter.attempts).toBeLessThan(450);
});

test('a quick retry does not wait for the turns of slow transactions', async () => {
  const { clock, counter, increment } = startCounter();
  const slow = Array.from({ length: 20 }, () => increment(400, { timeout: '5m' }));
  await clock.sleep(1_000);
  await Promise.all(Array.from({ length: 3 }, () => increment(0, { timeout: '300ms' })));
  await Promise.all(slow);
  expect(await counter.read()).toBe(23);
});

test('a retry that is aborted in the line writes nothing, and holds up nobody', async () => {
  const { clock, counter, increment } = startCounter();
  const controller = new AbortController();
  const calls = Array.from({ length: 40 }, (_, index) => increment(0, index % 2 ? { signal: controller.signal } : {}));
  void clock.sleep(60).then(() => controller.abort());
  const results = await Promise.allSettled(calls);
  const dropped = results.filter((result) => 'reason' in result && result.reason.outcome === 'notApplied').length;
  expect(results.filter(({ status }, index) => index % 2 === 0 && status === 'rejected')).toEqual([]);
  expect(dropped).toBeGreaterThan(10);
  expect(await counter.read()).toBeLessThanOrEqual(40 - dropped);
});
