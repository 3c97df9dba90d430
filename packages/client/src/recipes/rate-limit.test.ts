import { expect, test } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const HOURLY = { limit: 1, per: '1h' };

test('a process whose clock is ahead does not free the permits of others', async () => {
  const { store, connect, clock } = startVirtualStore();
  const ahead = connect();
  ahead.client.skewMs = 2 * HOUR;
  await store.rateLimit('a', HOURLY).take();
  await ahead.store.rateLimit('a', HOURLY).take();
  expect(clock.monotonicMs()).toBeGreaterThanOrEqual(HOUR);
});

test('a permit’s key names no time by which release 0.4.0 would delete it', async () => {
  const { store } = startVirtualStore();
  await store.rateLimit('a', HOURLY).take();
  const { entries } = await store.range({ prefix: 'rates/a/' });
  expect(entries).toMatchObject([{ key: expect.stringMatching(/^rates\/a\/[^@/]+$/), text: '1' }]);
});

test.each([-3 * HOUR, 30 * HOUR])(
  'a permit of release 0.4.0 that names a time %i ms from now ends after one window',
  async (offsetMs) => {
    const { store, clock } = startVirtualStore();
    const lease = await store.lease({ ttl: '100h', keepAlive: false });
    await store.put(`rates/a/5ea0@${clock.wallMs() + offsetMs}`, '1', { lease });
    await store.rateLimit('a', HOURLY).take();
    expect(Math.floor(clock.monotonicMs() / MINUTE)).toBe(60);
  },
);

test('a window ends despite leader changes, even if no caller waits for it', async () => {
  const { store, server, clock } = startVirtualStore();
  await store.rateLimit('a', HOURLY).take();
  await clock.sleep(50 * MINUTE);
  server.changeLeader();
  await clock.sleep(11 * MINUTE);
  await expect(store.rateLimit('a', HOURLY).take({ timeout: '1s' })).resolves.toBeUndefined();
});

test('a process with a shorter window does not end the permits of a longer one', async () => {
  const { store, connect, clock } = startVirtualStore();
  await store.rateLimit('a', HOURLY).take();
  await connect().store.rateLimit('a', { limit: 1, per: '1s' }).take();
  await store.rateLimit('a', HOURLY).take();
  expect(clock.monotonicMs()).toBeGreaterThanOrEqual(HOUR);
});

test.each([600, 1_500, 4_000])('a round trip of %i ms neither starves nor shortens a window', async (roundTripMs) => {
  const { store, client, connect, clock } = startVirtualStore();
  const options = { limit: 1, per: '1m' };
  client.minLatencyMs = roundTripMs / 2;
  await store.rateLimit('a', options).take({ timeout: 3 * roundTripMs + SECOND });
  const takenAtMs = clock.monotonicMs();
  await connect().store.rateLimit('a', options).take();
  expect(clock.monotonicMs() - takenAtMs).toBeGreaterThanOrEqual(MINUTE);
});

test('callers that block the event loop do not shorten the window of those that were served with them', async () => {
  const { store, clock } = startVirtualStore();
  const limit = store.rateLimit('a', { limit: 3, per: '1m' });
  const useTimesMs: number[] = [];
  const call = async (): Promise<void> => {
    await limit.take();
    if (useTimesMs.push(clock.monotonicMs()) <= 2) clock.jump(5 * SECOND);
  };
  await Promise.all(Array.from({ length: 6 }, call));
  expect(useTimesMs[2], 'unused permits are returned').toBeLessThan(MINUTE);
  const spansMs = useTimesMs.slice(3).map((ms, index) => ms - Number(useTimesMs[index]));
  expect(Math.min(...spansMs)).toBeGreaterThanOrEqual(MINUTE);
});

test('a timeout during the reservation returns the permit, and does not claim that all are in use', async () => {
  const { store, client, connect } = startVirtualStore();
  client.minLatencyMs = 200;
  const error = await store
    .rateLimit('a', HOURLY)
    .take({ timeout: 1_100 })
    .catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'Timeout', message: expect.stringContaining('Check the connection') });
  expect(error).not.toHaveProperty('isContended');
  await expect(connect().store.rateLimit('a', HOURLY).take({ timeout: '5s' })).resolves.toBeUndefined();
});

test('a rate-limited worker starts jobs over a slow link', async () => {
  const { store, client, clock } = startVirtualStore();
  const queue = store.queue('mail', { rateLimit: { limit: 100, per: '1s' } });
  await queue.add(1);
  client.minLatencyMs = 750;
  let startCount = 0;
  void queue.work(() => void startCount++);
  await clock.sleep(MINUTE);
  expect(startCount).toBe(1);
});

test('jobs that block the event loop do not shorten the window of those that were claimed with them', async () => {
  const { store, clock } = startVirtualStore();
  const queue = store.queue('mail', { rateLimit: { limit: 3, per: '1m' } });
  await queue.addAll(Array.from({ length: 6 }, (_, value) => ({ value })));
  const startTimesMs: number[] = [];
  const compute = (): void => {
    if (startTimesMs.push(clock.monotonicMs()) <= 2) clock.jump(200);
  };
  void queue.work(compute, { concurrency: 3 });
  await clock.sleep(5 * MINUTE);
  expect(startTimesMs).toHaveLength(6);
  const spansMs = startTimesMs.slice(3).map((ms, index) => ms - Number(startTimesMs[index]));
  expect(Math.min(...spansMs)).toBeGreaterThanOrEqual(MINUTE);
});

test('a single try gets a free permit, and otherwise says when one will be free', async () => {
  const { store, clock } = startVirtualStore();
  const tryOnce = () => store.rateLimit('a', { limit: 2, per: '1m' }).take({ timeout: 0 });
  await tryOnce();
  await clock.sleep(20 * SECOND);
  await tryOnce();
  const error = await tryOnce().catch((thrown) => thrown);
  expect(error).toMatchObject({ code: 'Timeout', outcome: 'notApplied', isContended: true });
  expect(clock.monotonicMs()).toBeLessThan(21 * SECOND);
  expect(error.retryAfterMs).toBeLessThan(43 * SECOND);
  await clock.sleep(error.retryAfterMs);
  await expect(tryOnce()).resolves.toBeUndefined();
});

test('a single try does not wait behind a caller that waits', async () => {
  const { store, clock } = startVirtualStore();
  const limit = store.rateLimit('a', HOURLY);
  await limit.take();
  const waiting = limit.take();
  await clock.sleep(SECOND);
  const triedAtMs = clock.monotonicMs();
  await expect(limit.take({ timeout: 0 })).rejects.toMatchObject({ isContended: true });
  expect(clock.monotonicMs()).toBe(triedAtMs);
  await waiting;
});

test('callers that each name the limit share one write', async () => {
  const { store } = startVirtualStore();
  await Promise.all(Array.from({ length: 60 }, () => store.rateLimit('a', { limit: 100, per: '1m' }).take()));
  expect((await store.range({ prefix: 'rates/a/' })).entries).toMatchObject([{ text: '60' }]);
});

test('processes that take permits one by one keep a high limit with few keys', async () => {
  const { store, connect, clock } = startVirtualStore();
  const limit = 200;
  const useTimesMs: number[] = [];
  const takeOneByOne = async (own: typeof store, pauseMs: number): Promise<void> => {
    while (clock.monotonicMs() < 3 * HOUR) {
      await own
        .rateLimit('a', { limit, per: '1h' })
        .take({ timeout: 0 })
        .then(
          () => useTimesMs.push(clock.monotonicMs()),
          (error) => expect(error.isContended).toBe(true),
        );
      await clock.sleep(pauseMs);
    }
  };
  const done = Promise.all([takeOneByOne(store, 10 * SECOND), takeOneByOne(connect().store, 20 * SECOND)]);
  await clock.sleep(HOUR);
  expect((await store.range({ prefix: 'rates/a/' })).entries.length).toBeLessThan(limit / 3);
  await done;
  expect(useTimesMs).toHaveLength(3 * limit);
  const spansMs = useTimesMs.slice(limit).map((ms, index) => ms - Number(useTimesMs[index]));
  expect(Math.min(...spansMs)).toBeGreaterThanOrEqual(HOUR);
});

test('limits with one name count together only if their windows are equal', async () => {
  const { store } = startVirtualStore();
  const take = (limit: number, per: string | number) => store.rateLimit('a', { limit, per }).take({ timeout: 0 });
  await take(1, '1s');
  await take(2, '1h');
  await take(2, HOUR);
  await take(1, '1m');
  await expect(take(1, '1m')).rejects.toMatchObject({ retryAfterMs: expect.closeTo(MINUTE, -4) });
  await expect(take(2, '60m')).rejects.toMatchObject({ retryAfterMs: expect.closeTo(HOUR, -4) });
});

test('a permit whose key names no window counts for every window', async () => {
  const { store } = startVirtualStore();
  await store.put('rates/a/5ea0+61000', '1', { lease: await store.lease({ ttl: '61s', keepAlive: false }) });
  for (const per of ['1s', '1h'])
    await expect(store.rateLimit('a', { limit: 1, per }).take({ timeout: 0 })).rejects.toThrow('in use');
});
