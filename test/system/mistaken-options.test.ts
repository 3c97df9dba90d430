import { bulkhead, retry } from '@polder/resilience';
import { startCluster, startMember } from '@polder/server';
import { expect, onTestFinished, test } from 'vitest';

test('a policy refuses an option that it does not know, and accepts a context in their place', async () => {
  await expect(retry().run(() => 1, { timeoutMs: 1 } as never)).rejects.toMatchObject({ code: 'MISCONFIGURED' });
  expect(await retry().run((context) => retry().run(() => 1, context))).toBe(1);
});

test("a ttl, olderThan and keepResult need a unit, and a lock's timeout names its own", async () => {
  const cluster = await startCluster({ members: 1 });
  onTestFinished(() => cluster.close());
  const store = cluster.client('m1');
  await using member = await startMember({ dataDirectory: null });
  const queue = store.queue('a');
  const calls = [
    (ttl) => store.lease({ ttl }),
    (ttl) => store.lock('b', { ttl }).then((held) => held.release()),
    (ttl) => store.registers.write('a', 'b', { ttl }),
    (ttl) => member.registers.write('a', 'b', { ttl }),
    (ttl) => queue.work(() => undefined, { ttl, signal: AbortSignal.abort() }),
    (keepResult) => queue.add(1, { keepResult }),
    (olderThan) => queue.discardAll({ olderThan }),
  ];
  for (const call of calls) {
    for (const duration of [3_600, Temporal.Duration.from({ months: 1 })])
      await expect(Promise.try(call, duration)).rejects.toThrow('Use a unit');
    for (const duration of ['1h', Temporal.Duration.from({ hours: 1 })]) await call(duration);
  }
  expect((await store.registers.read('a')).entry?.ttlMs).toBeGreaterThan(3_000_000);
  const lock = await store.lock('a');
  await expect(store.lock('a', { timeout: 5 })).rejects.toThrow('after 5 ms');
  await lock.release();
});

test.each([
  [0, 'set the queue option'],
  [1, 'its queue of 1 is full. Reduce concurrency.'],
])('a full bulkhead with a queue of %i says "%s"', async (queue, advice) => {
  const policy = bulkhead({ limit: 1, queue });
  await expect(Promise.all([1, 2, 3].map(() => policy.run(async () => {})))).rejects.toThrow(advice);
});

test('a span with a stray field is neither read nor deleted', async () => {
  await using cluster = await startCluster({ members: 1 });
  const store = cluster.client('m1');
  await store.put('z', '');
  const span = { from: 'a', too: 'b' };
  await expect(store.delete(span)).rejects.toMatchObject({ code: 'Misused' });
  await expect(store.range(span)).rejects.toThrow('no field "too"');
  expect((await store.range({ from: 'a' })).count).toBe(1);
});

test('a transaction that has used up its time sends no commit', async () => {
  await using cluster = await startCluster({ members: 1 });
  const late = cluster.client('m1').transact(async (t) => t.put('a', ''), { timeout: 0 });
  await expect(late).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
});
