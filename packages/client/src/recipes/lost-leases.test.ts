import { expect, test } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';

const MINUTE = 60_000;

test('an hourly rate limit frees its permits although each new leader renews their lease', async () => {
  const { store, server, clock } = startVirtualStore();
  const limit = store.rateLimit('a', { limit: 1, per: '1h' });
  await limit.take();
  const takenAtMs = limit.take().then(() => clock.monotonicMs());
  await clock.sleep(50 * MINUTE);
  server.changeLeader();
  expect(await takenAtMs).toBeGreaterThan(60 * MINUTE);
  expect(await takenAtMs).toBeLessThan(75 * MINUTE);
});

test('a scheduled run that crashes its process is reported, and retried with growing pauses', async () => {
  const { clock, connect } = startVirtualStore();
  const startsMs: number[] = [];
  const errors: unknown[] = [];
  for (const { store, client } of Array.from({ length: 7 }, connect)) {
    const crash = () => startsMs.push(clock.monotonicMs()) && client.kill();
    void store.schedule('a', crash, { every: '24h', onError: (error) => errors.push(error) });
  }
  await clock.sleep(5 * MINUTE);
  expect(errors).toMatchObject(Array.from({ length: 6 }, () => ({ code: 'LeaseLost' })));
  expect(Number(startsMs[6]) - Number(startsMs[5])).toBeGreaterThan(24_000);
});

test('a scheduled run that outlasts its lease is not repeated if no other process took over', async () => {
  const { store, client, clock } = startVirtualStore();
  let runs = 0;
  void store.schedule('a', () => ++runs && client.block(15_000), { every: '24h' });
  await clock.sleep(5 * MINUTE);
  expect(runs).toBe(1);
});
