import { mock } from 'node:test';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { breaker } from '../breaker/breaker.ts';
import { retry } from '../retry/retry.ts';
import { refusedError, watch } from '../testing/support.test-support.ts';
import { timeout } from '../timeout/timeout.ts';
import { SystemClock } from './system.ts';

interface FakeTimers {
  readonly install: () => void;
  readonly tick: (ms: number) => void;
}

const vitestTimers = (toFake?: ('setTimeout' | 'clearTimeout' | 'Date' | 'performance')[]): FakeTimers => ({
  install: () => void vi.useFakeTimers(toFake === undefined ? {} : { toFake }),
  tick: (ms) => void vi.advanceTimersByTime(ms),
});
const nodeTimers = (apis: ('setTimeout' | 'Date')[]): FakeTimers => ({
  install: () => mock.timers.enable({ apis }),
  tick: (ms) => mock.timers.tick(ms),
});

// Vitest, Jest and Sinon have the same fake timers.
const WITH_CLOCK: [string, FakeTimers][] = [
  ['Vitest, Jest and Sinon', vitestTimers()],
  ['Vitest, with the real performance.now', vitestTimers(['setTimeout', 'clearTimeout', 'Date'])],
  ['Vitest, with the real Date', vitestTimers(['setTimeout', 'clearTimeout', 'performance'])],
  ['node:test', nodeTimers(['setTimeout', 'Date'])],
];
const WITHOUT_CLOCK: [string, FakeTimers][] = [
  ['Vitest, Jest and Sinon, faking only setTimeout', vitestTimers(['setTimeout'])],
  ['node:test, faking only setTimeout', nodeTimers(['setTimeout'])],
];

function reset(): void {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
  vi.useRealTimers();
  mock.timers.reset();
}

async function settle(): Promise<void> {
  for (let round = 0; round < 64; round++) await undefined;
}

const hang = () => new Promise<never>(() => {});
const fail = () => Promise.reject(refusedError());

afterEach(reset);

describe('policies that use the system runtime', () => {
  test.each([...WITH_CLOCK, ...WITHOUT_CLOCK])('work before, during and after fake timers: %s', async (_, fake) => {
    const policy = timeout(5);
    const before = policy.tryRun(hang);
    fake.install();
    const during = watch(policy.tryRun(hang));
    let calls = 0;
    const retried = watch(retry({ baseDelay: 5_000, jitter: 'none' }).run(() => (++calls === 1 ? fail() : 'good')));
    await settle();
    expect([during.state, retried.state]).toEqual(['pending', 'pending']);
    fake.tick(5_000);
    await settle();
    expect(during).toMatchObject({ state: 'ok', value: { error: { code: 'TIMEOUT' } } });
    expect(retried).toMatchObject({ state: 'ok', value: 'good' });
    reset();
    expect(await before).toMatchObject({ error: { code: 'TIMEOUT' } });
    expect(await policy.tryRun(hang)).toMatchObject({ error: { code: 'TIMEOUT' } });
  });

  test.each([...WITH_CLOCK, ...WITHOUT_CLOCK])('clear their timer under fake timers too: %s', async (_, fake) => {
    const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
    const before = timers();
    let end = (): void => {};
    const call = timeout('1h').run(() => new Promise<void>((resolve) => void (end = resolve)));
    expect(timers()).toBe(before + 1);
    fake.install();
    end();
    await call;
    expect(timers()).toBe(before);
  });

  test.each(WITH_CLOCK)('a breaker follows the time of fake timers: %s', async (_, fake) => {
    const guard = breaker({ consecutiveFailures: 1, openFor: '30s', jitter: 0 });
    await guard.tryRun(fail);
    fake.install();
    expect(await guard.tryRun(() => 1)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
    fake.tick(30_000);
    expect(await guard.run(() => 1)).toBe(1);
  });

  test('a retry continues when a test makes timers fire synchronously', async () => {
    vi.stubGlobal('setTimeout', (callback: () => void) => callback());
    let calls = 0;
    const call = watch(retry({ baseDelay: '10s' }).run(() => (++calls === 1 ? fail() : 'good')));
    await settle();
    expect(call).toMatchObject({ state: 'ok', value: 'good' });
  });
});

describe('the system clock', () => {
  test.each(WITH_CLOCK)('does not jump when fake timers are installed and removed: %s', (_, fake) => {
    const clock = new SystemClock();
    const start = clock.now();
    fake.install();
    expect(clock.now() - start).toBeLessThan(1_000);
    fake.tick(3_600_000);
    const later = clock.now();
    expect(later - start).toBeGreaterThanOrEqual(3_600_000);
    reset();
    expect(clock.now() - later).toBeGreaterThanOrEqual(0);
    expect(clock.now() - later).toBeLessThan(1_000);
  });

  test('ignores a system date that a test sets back or freezes', () => {
    const clock = new SystemClock();
    const start = clock.now();
    vi.setSystemTime(0);
    expect(clock.now()).toBeGreaterThanOrEqual(start);
    expect(clock.now() - start).toBeLessThan(1_000);
  });

  test('runs no faster when a program wraps Date.now', () => {
    const { now } = Date;
    vi.spyOn(Date, 'now').mockImplementation(() => now());
    const clock = new SystemClock();
    const realStart = performance.now();
    const start = clock.now();
    for (const end = realStart + 80; performance.now() < end; ) clock.now();
    const elapsedMs = clock.now() - start;
    // A clock at double speed would be 80 ms ahead.
    expect(elapsedMs).toBeLessThan(performance.now() - realStart + 50);
  });
});
