import { VirtualPlatform } from '@polder/resilience/testing';
import { afterEach, expect, test } from 'vitest';
import type { PickedBackend } from './backend-call.ts';
import { Picker } from './picker.ts';

const seed = Number(process.env['SEED'] ?? 1);
afterEach(({ task }) => {
  if (task.result?.state === 'fail') console.error(`Reproduce with SEED=${seed}`);
});

const addresses = (count: number) => Array.from({ length: count }, (_, index) => `b${index}`);

function setUp(count: number): { platform: VirtualPlatform; picker: Picker } {
  const platform = new VirtualPlatform(seed);
  const picker = new Picker(platform);
  picker.setBackends(addresses(count));
  return { platform, picker };
}

interface Behaviour {
  readonly latencyMs: number;
  readonly fails?: boolean;
}

/** Makes one call every `intervalMs`, and returns the number of calls per backend. */
function simulateCalls(
  { platform, picker }: ReturnType<typeof setUp>,
  calls: number,
  intervalMs: number,
  behaviour: (address: string) => Behaviour,
): Map<string, number> {
  const counts = new Map<string, number>();
  for (let call = 0; call < calls; call++) {
    const picked = picker.pick() as PickedBackend;
    counts.set(picked.address, (counts.get(picked.address) ?? 0) + 1);
    const { latencyMs, fails = false } = behaviour(picked.address);
    platform.schedule(latencyMs * (0.5 + platform.random()), () => picked.end(fails ? 'failed' : 'succeeded'));
    platform.advanceSynchronously(intervalMs);
  }
  return counts;
}

/** Records `times` failed calls for the backend at `address`. */
function failCalls(picker: Picker, address: string, times = 5): void {
  for (let i = 0; i < times; i++) picker.pick((each) => each === address)?.end('failed');
}

const ejectedAddresses = (picker: Picker) =>
  picker.status().flatMap(({ address, isEjected }) => (isEjected ? [address] : []));

test('calls spread evenly over equal backends', () => {
  const counts = simulateCalls(setUp(10), 10_000, 1, () => ({ latencyMs: 20 }));
  expect([...counts.values()].every((count) => count > 700 && count < 1_300)).toBe(true);
});

test('sequential calls also reach every backend', () => {
  const counts = simulateCalls(setUp(2), 2_000, 5, () => ({ latencyMs: 2 }));
  expect([...counts.values()].every((count) => count > 700)).toBe(true);
  expect(counts.size).toBe(2);
});

test('among 100 backends, a slow backend and a failing backend get almost no calls', () => {
  const behaviours = new Map([
    ['b3', { latencyMs: 500 }],
    ['b7', { latencyMs: 0.1, fails: true }],
  ]);
  const counts = simulateCalls(setUp(100), 50_000, 1, (address) => behaviours.get(address) ?? { latencyMs: 10 });
  // An even split would give each of them 500 calls.
  expect(counts.get('b3') ?? 0).toBeLessThan(50);
  expect(counts.get('b7') ?? 0).toBeLessThan(50);
});

test('an unresponsive backend stops getting calls once it has more in flight than the others', () => {
  const counts = simulateCalls(setUp(10), 5_000, 1, (address) => ({ latencyMs: address === 'b0' ? 1e9 : 10 }));
  expect(counts.get('b0') ?? 0).toBeLessThan(10);
});

test('a backend that was slow is tried again, and gets its share once it is fast', () => {
  const service = setUp(10);
  simulateCalls(service, 5_000, 1, (address) => ({ latencyMs: address === 'b0' ? 500 : 10 }));
  simulateCalls(service, 60_000, 1, () => ({ latencyMs: 10 }));
  const counts = simulateCalls(service, 10_000, 1, () => ({ latencyMs: 10 }));
  expect(counts.get('b0') ?? 0).toBeGreaterThan(500);
});

test('slow start gives a new backend a tenth of its share at first, and its full share later', () => {
  const service = setUp(10);
  simulateCalls(service, 1_000, 1, () => ({ latencyMs: 10 }));
  service.picker.setBackends(addresses(11));
  const earlyCounts = simulateCalls(service, 2_000, 1, () => ({ latencyMs: 10 }));
  expect(earlyCounts.get('b10') ?? 0).toBeLessThan(100);
  simulateCalls(service, 30_000, 1, () => ({ latencyMs: 10 }));
  const laterCounts = simulateCalls(service, 10_000, 1, () => ({ latencyMs: 10 }));
  expect(laterCounts.get('b10') ?? 0).toBeGreaterThan(600);
});

test('ejects a backend after five consecutive failures, or after one failure once reinstated', () => {
  const { platform, picker } = setUp(9);
  for (const address of addresses(9)) picker.pick((each) => each === address)?.end('succeeded');
  failCalls(picker, 'b1', 4);
  expect(ejectedAddresses(picker)).toEqual([]);
  failCalls(picker, 'b1', 1);
  expect(ejectedAddresses(picker)).toEqual(['b1']);
  for (let call = 0; call < 100; call++) expect(picker.pick()?.address).not.toBe('b1');
  platform.advanceSynchronously(12_000);
  expect(ejectedAddresses(picker)).toEqual([]);
  failCalls(picker, 'b1', 1);
  platform.advanceSynchronously(19_000);
  expect(ejectedAddresses(picker)).toEqual(['b1']);
});

test('at most a third of the backends are ejected at any time', () => {
  const { platform, picker } = setUp(30);
  const randomBelow = (limit: number) => Math.floor(platform.random() * limit);
  const inFlight: PickedBackend[] = [];
  let maxEjected = 0;
  for (let step = 0; step < 20_000; step++) {
    if (randomBelow(500) === 0) picker.setBackends(addresses(1 + randomBelow(30)));
    const picked = picker.pick();
    if (picked !== null) inFlight.push(picked);
    // Calls to the first half of the backends usually fail. Calls to the other half must succeed, or the failing
    // backends would not count as outliers.
    const finishedCall = inFlight.splice(randomBelow(inFlight.length), 1)[0];
    finishedCall?.end(Number(finishedCall.address.slice(1)) < 15 && randomBelow(10) > 0 ? 'failed' : 'succeeded');
    platform.advanceSynchronously(randomBelow(20));
    maxEjected = Math.max(maxEjected, ejectedAddresses(picker).length);
    const status = picker.status();
    expect(ejectedAddresses(picker).length).toBeLessThanOrEqual(Math.floor(status.length / 3));
  }
  expect(maxEjected).toBeGreaterThan(0);
});

test('if all backends fail, none is an outlier', () => {
  const service = setUp(9);
  simulateCalls(service, 1_000, 1, () => ({ latencyMs: 1, fails: true }));
  expect(ejectedAddresses(service.picker)).toEqual([]);
});

test('a backend whose calls are always aborted is avoided, even if that happens as early as the others answer', () => {
  const { platform, picker } = setUp(3);
  let hungCount = 0;
  for (let call = 0; call < 1_000; call++) {
    const picked = picker.pick() as PickedBackend;
    platform.advanceSynchronously(25);
    if (picked.address === 'b0') hungCount++;
    picked.end(picked.address === 'b0' ? 'ignored' : 'succeeded');
  }
  expect(hungCount).toBeLessThan(100);
});

test.each([
  ['refuse', { latencyMs: 0.1, fails: true }],
  ['hang', { latencyMs: 1e9 }],
])('a backend in slow start takes the calls of ten busy ones that %s', (_, death) => {
  const service = setUp(10);
  simulateCalls(service, 5_000, 1, () => ({ latencyMs: 5 }));
  service.picker.setBackends(addresses(11));
  const counts = simulateCalls(service, 2_000, 1, (address) => (address === 'b10' ? { latencyMs: 5 } : death));
  expect(counts.get('b10') ?? 0).toBeGreaterThan(1_800);
});

test('backends share the calls again after all of them have failed for a while', () => {
  const service = setUp(4);
  simulateCalls(service, 5_000, 1, () => ({ latencyMs: 1, fails: true }));
  simulateCalls(service, 60_000, 1, () => ({ latencyMs: 5 }));
  const counts = simulateCalls(service, 4_000, 1, () => ({ latencyMs: 5 }));
  expect(addresses(4).map((address) => (counts.get(address) ?? 0) > 600)).toEqual([true, true, true, true]);
});

test('aborted calls eject no backend', () => {
  const { picker } = setUp(9);
  for (let call = 0; call < 20; call++) picker.pick((each) => each === 'b1')?.end('ignored');
  expect(ejectedAddresses(picker)).toEqual([]);
  expect(picker.status().every(({ calls }) => calls === 0)).toBe(true);
});

test('ejected backends are the last resort', () => {
  const { picker } = setUp(3);
  for (const address of addresses(3))
    for (let call = 0; call < 9; call++) picker.pick((each) => each === address)?.end('succeeded');
  failCalls(picker, 'b0');
  expect(ejectedAddresses(picker)).toEqual(['b0']);
  expect(picker.pick((address) => address === 'b0')?.address).toBe('b0');
  expect(picker.pick(() => false)).toBeNull();
});
