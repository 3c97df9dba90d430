import { expect, test, vi } from 'vitest';
import type { VirtualProcess } from '../../test/virtual-server.ts';
import { startVirtualStore } from '../../test/virtual-store.ts';

const SECOND = 1_000;

/** Registers one instance, and follows its service from another process. */
async function startService(options = {}) {
  const { store, client: caller, connect, ...world } = startVirtualStore();
  const instance = connect();
  const registration = await instance.store.register('api', 'a', '', options);
  const seen: { services: ReadonlyMap<string, unknown> & { isOld?: boolean } } = { services: new Map() };
  void (async () => {
    for await (const services of store.follow({ prefix: 'services/api/' })) seen.services = services;
  })();
  await world.clock.sleep(SECOND);
  expect(seen.services.size).toBe(1);
  return { ...world, caller, instance: instance.client, registration, seen };
}

test.each<[string, (caller: VirtualProcess) => unknown]>([
  ['a round trip of 700 ms', (caller) => Object.assign(caller, { minLatencyMs: 350 })],
  ['a round trip of 1.5 s', (caller) => Object.assign(caller, { minLatencyMs: 750 })],
  ['an event loop that blocks for 2 s', (caller) => void caller.blockRepeatedly(2 * SECOND, () => 300)],
])('a caller with %s drops a closed instance without a grace period', async (_, impair) => {
  const { clock, caller, registration, seen } = await startService();
  impair(caller);
  await clock.sleep(60 * SECOND);
  await registration.close();
  await clock.sleep(3 * SECOND);
  expect(seen.services.size).toBe(0);
});

test('the map of a distant caller that is nearly always blocked is not marked as old', async () => {
  const { clock, caller, seen } = await startService();
  caller.minLatencyMs = 1_400;
  void caller.blockRepeatedly(2 * SECOND, () => 100);
  await clock.sleep(60 * SECOND);
  for (let check = 0; check < 200; check++) {
    await clock.sleep(SECOND / 10);
    expect(seen.services.isOld).toBe(false);
  }
});

test('repeated outages of a caller do not keep a dead instance listed', async () => {
  const { clock, caller, instance, seen } = await startService();
  instance.kill();
  for (let outage = 0; outage < 6; outage++) {
    caller.partition();
    await clock.sleep(12 * SECOND);
    caller.heal();
    await clock.sleep(6 * SECOND);
  }
  expect(seen.services.size).toBe(0);
});

test.each([4, 5, 6, 8, 20])('outages of 5 s that are %i s apart never drop a live instance', async (gapSeconds) => {
  const { clock, caller, instance, seen } = await startService({ ttl: '2s' });
  for (let outage = 0; outage < 10; outage++) {
    caller.partition();
    instance.partition();
    await clock.sleep(5 * SECOND);
    caller.heal();
    for (let tenths = 0; tenths < 10 * gapSeconds; tenths++) {
      if (tenths === 10) instance.heal();
      await clock.sleep(SECOND / 10);
      expect(seen.services.size, `after outage ${outage}`).toBe(1);
    }
  }
});

test('an instance that alone loses the cluster is dropped after its ttl, and returns when it reconnects', async () => {
  const { clock, instance, seen } = await startService();
  instance.partition();
  await clock.sleep(11 * SECOND);
  expect([seen.services.size, seen.services.isOld]).toEqual([0, false]);
  instance.heal();
  await clock.sleep(5 * SECOND);
  expect(seen.services.size).toBe(1);
});

test('a change of leader keeps a dead instance listed for another ttl', async () => {
  const { clock, server, instance, seen } = await startService();
  instance.kill();
  await clock.sleep(8 * SECOND);
  server.changeLeader();
  await clock.sleep(9 * SECOND);
  expect(seen.services.size).toBe(1);
  await clock.sleep(2 * SECOND);
  expect(seen.services.size).toBe(0);
});

test('consecutive updates of a registration succeed with a round trip of 2 s', async () => {
  const { instance, registration } = await startService();
  instance.minLatencyMs = SECOND;
  for (const value of [1, 2, 3]) await expect(registration.update(value)).resolves.toBeUndefined();
});

test('a program may give a registration a key of its own, which changes no entry', async () => {
  const { registration, seen, clock } = await startService();
  Object.assign(registration, { key: 'label' });
  await registration.update('changed');
  await clock.sleep(SECOND);
  expect([JSON.stringify(registration), [...seen.services.values()].length]).toEqual(['{"key":"label"}', 1]);
});

test('a caller that is aborted while it keeps a missing instance listed waits for its watch to end', async () => {
  const { store, client, connect, clock } = startVirtualStore();
  const registration = await connect().store.register('api', 'a', '');
  const watch = client.watch.bind(client);
  vi.spyOn(client, 'watch').mockImplementation(async function* (...input) {
    try {
      yield* watch(...input);
    } finally {
      await clock.sleep(1);
    }
  });
  const stop = new AbortController();
  let isOld: boolean | undefined;
  const following = (async () => {
    for await (const services of store.follow({ prefix: 'services/api/' }, { signal: stop.signal }))
      isOld = services.isOld;
  })();
  await clock.sleep(SECOND);
  client.partition();
  await clock.sleep(30 * SECOND);
  await registration.close();
  client.heal();
  await clock.sleep(3 * SECOND);
  expect(isOld).toBe(true);
  const sleep = client.clock.sleep.bind(client.clock);
  let sleepCount = 0;
  vi.spyOn(client.clock, 'sleep').mockImplementation((...input) => {
    if (++sleepCount === 100) throw new Error('The loop spins.');
    return sleep(...input);
  });
  stop.abort();
  await following;
});
