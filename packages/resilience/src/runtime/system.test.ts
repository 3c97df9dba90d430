import { mock } from 'node:test';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { refusedError, track } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { retry } from '../retry/retry.ts';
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
const FAKES_WITH_CLOCK: [string, FakeTimers][] = [
  ['Vitest, Jest and Sinon', vitestTimers()],
  ['Vitest, with the real performance.now', vitestTimers(['setTimeout', 'clearTimeout', 'Date'])],
  ['Vitest, with the real Date', vitestTimers(['setTimeout', 'clearTimeout', 'performance'])],
  ['node:test', nodeTimers(['setTimeout', 'Date'])],
];
const FAKES_WITHOUT_CLOCK: [string, FakeTimers][] = [
  ['Vitest, Jest and Sinon, faking only setTimeout', vitestTimers(['setTimeout'])],
  ['node:test, faking only setTimeout', nodeTimers(['setTimeout'])],
];

function restoreRealTimers(): void {
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
  vi.useRealTimers();
  mock.timers.reset();
}

async function flushMicrotasks(): Promise<void> {
  for (let round = 0; round < 64; round++) await undefined;
}

const hang = () => new Promise<never>(() => {});
const fail = () => Promise.reject(refusedError());

afterEach(restoreRealTimers);

describe('policies that use the system runtime', () => {
  test.each([...FAKES_WITH_CLOCK, ...FAKES_WITHOUT_CLOCK])(
    'keep working when fake timers are installed and removed: %s',
    async (_, fake) => {
      const policy = timeout(5);
      const callBeforeFakes = policy.tryRun(hang);
      fake.install();
      const callUnderFakes = track(policy.tryRun(hang));
      let calls = 0;
      const retriedCall = track(
        retry({ baseDelay: 5_000, jitter: 'none' }).run(() => (++calls === 1 ? fail() : 'good')),
      );
      await flushMicrotasks();
      expect([callUnderFakes.state, retriedCall.state]).toEqual(['pending', 'pending']);
      fake.tick(5_000);
      await flushMicrotasks();
      expect(callUnderFakes).toMatchObject({ state: 'ok', value: { error: { code: 'TIMEOUT' } } });
      expect(retriedCall).toMatchObject({ state: 'ok', value: 'good' });
      restoreRealTimers();
      expect(await callBeforeFakes).toMatchObject({ error: { code: 'TIMEOUT' } });
      expect(await policy.tryRun(hang)).toMatchObject({ error: { code: 'TIMEOUT' } });
    },
  );

  test.each([...FAKES_WITH_CLOCK, ...FAKES_WITHOUT_CLOCK])(
    'clear a real timer even if fake timers were installed after it was set: %s',
    async (_, fake) => {
      const countTimers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
      const initialCount = countTimers();
      let finishWork = (): void => {};
      const call = timeout('1h').run(() => new Promise<void>((resolve) => void (finishWork = resolve)));
      expect(countTimers()).toBe(initialCount + 1);
      fake.install();
      finishWork();
      await call;
      expect(countTimers()).toBe(initialCount);
    },
  );

  test.each(FAKES_WITH_CLOCK)('a breaker uses the fake clock: %s', async (_, fake) => {
    const circuit = breaker({ consecutiveFailures: 1, openFor: '30s', jitter: 0 });
    await circuit.tryRun(fail);
    fake.install();
    expect(await circuit.tryRun(() => 1)).toMatchObject({ error: { code: 'CIRCUIT_OPEN' } });
    fake.tick(30_000);
    expect(await circuit.run(() => 1)).toBe(1);
  });

  test('a retry continues when a test makes timers fire synchronously', async () => {
    vi.stubGlobal('setTimeout', (callback: () => void) => callback());
    let calls = 0;
    const call = track(retry({ baseDelay: '10s' }).run(() => (++calls === 1 ? fail() : 'good')));
    await flushMicrotasks();
    expect(call).toMatchObject({ state: 'ok', value: 'good' });
  });
});

describe('the system clock', () => {
  test.each(FAKES_WITH_CLOCK)('does not jump when fake timers are installed and removed: %s', (_, fake) => {
    const clock = new SystemClock();
    const start = clock.now();
    fake.install();
    expect(clock.now() - start).toBeLessThan(1_000);
    fake.tick(3_600_000);
    const afterTickMs = clock.now();
    expect(afterTickMs - start).toBeGreaterThanOrEqual(3_600_000);
    restoreRealTimers();
    expect(clock.now() - afterTickMs).toBeGreaterThanOrEqual(0);
    expect(clock.now() - afterTickMs).toBeLessThan(1_000);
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
    for (const end = realStart + 80; performance.now() < end;) clock.now();
    const elapsedMs = clock.now() - start;
    // A clock at double speed would be 80 ms ahead.
    expect(elapsedMs).toBeLessThan(performance.now() - realStart + 50);
  });
});
