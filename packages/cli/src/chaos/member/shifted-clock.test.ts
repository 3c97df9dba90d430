import { afterEach, expect, test } from 'vitest';
import { ShiftedClock } from './shifted-clock.ts';

const { hrtime } = process;
const [wall, monotonic] = [Date.now, performance.now];

afterEach(() => {
  process.hrtime = hrtime;
  Date.now = wall;
  performance.now = monotonic;
});

test('the wall clock jumps, and the monotonic clocks never go back', () => {
  const clock = new ShiftedClock();
  clock.install();
  const [hour, before, beforeMs] = [3_600_000, process.hrtime(), performance.now()];
  expect(Math.abs(Date.now() - wall())).toBeLessThan(hour / 2);
  clock.conditions = { driftPpm: 0, aheadMs: -hour };
  expect(wall() - Date.now()).toBeGreaterThan(hour / 2);
  const [seconds, nanoseconds] = process.hrtime(before);
  expect(seconds * 1e9 + nanoseconds).toBeGreaterThanOrEqual(0);
  expect(performance.now()).toBeGreaterThanOrEqual(beforeMs);
});

test('a clock with positive drift gains on the real one', () => {
  const clock = new ShiftedClock();
  clock.install();
  clock.conditions = { driftPpm: 100_000, aheadMs: 0 };
  const [fast, real] = [process.hrtime.bigint(), hrtime.bigint()];
  // Busy-waits, because a timer would read the clock under test.
  while (hrtime.bigint() < real + 20_000_000n);
  const elapsedNs = process.hrtime.bigint() - fast;
  expect(Number(elapsedNs)).toBeGreaterThan(20_000_000 * 1.09);
});
