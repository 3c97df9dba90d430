import { afterEach, expect, test } from 'vitest';
import { ShiftedClock } from './shifted-clock.ts';

const { hrtime } = process;
const [realDateNow, realPerformanceNow] = [Date.now, performance.now];

afterEach(() => {
  process.hrtime = hrtime;
  Date.now = realDateNow;
  performance.now = realPerformanceNow;
});

test('the wall clock jumps, and the monotonic clocks never go back', () => {
  const clock = new ShiftedClock();
  clock.install();
  const [hourMs, startHrtime, startMs] = [3_600_000, process.hrtime(), performance.now()];
  expect(Math.abs(Date.now() - realDateNow())).toBeLessThan(hourMs / 2);
  clock.conditions = { driftPpm: 0, aheadMs: -hourMs };
  expect(realDateNow() - Date.now()).toBeGreaterThan(hourMs / 2);
  const [seconds, nanoseconds] = process.hrtime(startHrtime);
  expect(seconds * 1e9 + nanoseconds).toBeGreaterThanOrEqual(0);
  expect(performance.now()).toBeGreaterThanOrEqual(startMs);
});

test('a clock with positive drift runs faster than the real clock', () => {
  const clock = new ShiftedClock();
  clock.install();
  clock.conditions = { driftPpm: 100_000, aheadMs: 0 };
  const [shiftedStartNs, realStartNs] = [process.hrtime.bigint(), hrtime.bigint()];
  // Busy-waits, because a timer would read the clock under test.
  while (hrtime.bigint() < realStartNs + 20_000_000n);
  const elapsedNs = process.hrtime.bigint() - shiftedStartNs;
  expect(Number(elapsedNs)).toBeGreaterThan(20_000_000 * 1.09);
});
