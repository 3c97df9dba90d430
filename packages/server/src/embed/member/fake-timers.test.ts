import { afterEach, expect, test, vi } from 'vitest';
import { startCluster } from './cluster.ts';

afterEach(() => void vi.useRealTimers());

const TIMING = { electionTimeoutUs: 200_000, heartbeatUs: 20_000 };
const PATIENT = { timeout: '20s' };

async function settle<Value>(work: Promise<Value>): Promise<Value> {
  const isSettled = { value: false };
  const result = work.finally(() => (isSettled.value = true));
  while (!isSettled.value) await vi.advanceTimersByTimeAsync(5);
  return result;
}

test.each([0, 3_000])(
  'a cluster writes and elects again after a write under fake timers that advance by %i ms',
  async (advanceMs) => {
    await using cluster = await startCluster({ timing: TIMING });
    const leader = await cluster.leader();
    const store = cluster.client(leader);
    vi.useFakeTimers();
    const during = [store.put('a', 'during', PATIENT), store.registers.write('r', 'during', PATIENT)];
    for (const call of during) call.catch(() => undefined);
    if (advanceMs > 0) await vi.advanceTimersByTimeAsync(advanceMs);
    vi.useRealTimers();

    for (const name of cluster.names) await cluster.client(name).put('a', name, PATIENT);
    await store.registers.write('r', 'after', { level: 'strong', ...PATIENT });
    const oldLeader = await cluster.leader();
    await cluster.fail(oldLeader);
    const newLeader = await cluster.leader();
    expect(newLeader).not.toBe(oldLeader);
    expect((await cluster.client(newLeader).get('a', PATIENT)).entry?.text).toBe('m3');
  },
);

test('advancing fake timers expires a lease of a cluster that started under them', async () => {
  vi.useFakeTimers();
  const cluster = await settle(startCluster({ timing: TIMING }));
  const holder = cluster.client('m1');
  await settle(holder.put('a', 'b', { lease: await settle(holder.lease({ ttl: '5s' })) }));
  await settle(cluster.fail('m1'));
  await vi.advanceTimersByTimeAsync(2_000);
  expect((await settle(cluster.client('m2').get('a'))).entry?.text).toBe('b');
  await vi.advanceTimersByTimeAsync(10_000);
  expect((await settle(cluster.client('m2').get('a'))).entry).toBeNull();
  await settle(cluster.close());
});

test('a shared cluster follows the fake timers of one test after another, and outlasts a restart under them', async () => {
  await using cluster = await startCluster({ timing: TIMING });
  for (const value of ['1', '2', '3']) {
    vi.useFakeTimers();
    await settle(cluster.fail('m2').then(() => cluster.recover('m2')));
    await settle(
      cluster
        .client('m1')
        .put('a', value, PATIENT)
        .catch(() => cluster.client('m1').put('a', value)),
    );
    vi.useRealTimers();
  }
  expect((await cluster.client('m2').get('a', PATIENT)).entry?.text).toBe('3');
});

test('a cluster that started under fake timers ends with them, and leaves those of the next test alone', async () => {
  await using shared = await startCluster({ members: 1 });
  vi.useFakeTimers();
  await settle(startCluster({ timing: TIMING }));
  vi.useRealTimers();
  await shared.client('m1').put('a', 'b', PATIENT);
  await shared.close();
  vi.useFakeTimers();
  const own = await settle(startCluster({ members: 1 }));
  await settle(own.close());
  await vi.runAllTimersAsync();
  expect(vi.getTimerCount()).toBe(0);
});
