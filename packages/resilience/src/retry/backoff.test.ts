import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { retry } from './retry.ts';
import { type BackoffGrowth, backoffMs, type Jitter } from './retry-core.ts';

describe('P19, S13: backoff', () => {
  test('P19: jitter spreads out the retries of 100 simultaneous failures', async () => {
    const clock = new VirtualPlatform();
    const policy = retry({ runtime: clock.runtime, baseDelay: '1s', maxRetries: 1, budget: null });
    const retryTimes: number[] = [];
    for (let client = 0; client < 100; client++) {
      track(
        policy.run((context) => {
          if (context.attempt > 1) retryTimes.push(clock.now());
          throw refusedError();
        }),
      );
    }
    await clock.advance(10_000);
    const countsPer100Ms = Array.from(
      { length: 10 },
      (_, bucket) => retryTimes.filter((timeMs) => Math.floor(timeMs / 100) === bucket).length,
    );
    expect(retryTimes).toHaveLength(100);
    expect(Math.max(...countsPer100Ms)).toBeLessThanOrEqual(25);
    expect(Math.min(...countsPer100Ms)).toBeGreaterThan(0);
  });

  const growths: readonly BackoffGrowth[] = ['constant', 'linear', 'exponential'];
  const jitters: readonly Jitter[] = ['full', 'equal', 'decorrelated', 'none'];

  test('delays stay within their bounds for every growth and jitter', async () => {
    await fc.assert(
      fc.property(
        fc.record({
          growth: fc.constantFrom(...growths),
          jitter: fc.constantFrom(...jitters),
          baseMs: fc.integer({ min: 0, max: 1_000 }),
          maxMs: fc.integer({ min: 1_000, max: 60_000 }),
        }),
        fc.integer({ min: 1, max: 5_000 }),
        fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
        fc.integer({ min: 0, max: 60_000 }),
        (backoff, failures, randomValue, previous) => {
          const delayMs = backoffMs(backoff, failures, Math.min(previous, backoff.maxMs), () => randomValue);
          const minDelays = { full: 0, none: backoff.baseMs, decorrelated: backoff.baseMs, equal: backoff.baseMs / 2 };
          expect(delayMs).toBeGreaterThanOrEqual(minDelays[backoff.jitter]);
          expect(delayMs).toBeLessThanOrEqual(backoff.maxMs);
        },
      ),
    );
  });

  test('is constant, linear or exponential, as configured', () => {
    const delays = (growth: BackoffGrowth) =>
      [1, 2, 3, 4, 9].map((failures) =>
        backoffMs({ growth, jitter: 'none', baseMs: 100, maxMs: 5_000 }, failures, 0, () => 0.5),
      );
    expect(delays('constant')).toEqual([100, 100, 100, 100, 100]);
    expect(delays('linear')).toEqual([100, 200, 300, 400, 900]);
    expect(delays('exponential')).toEqual([100, 200, 400, 800, 5_000]);
  });
});
