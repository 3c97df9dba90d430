import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from './clock.ts';
import { PeriodicChecks } from './periodic-checks.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function startBackedOff() {
  const checks = new PeriodicChecks(SYSTEM_CLOCK);
  const fast = vi.fn(() => false);
  const slow = vi.fn();
  const cancels = [checks.every(250, fast), checks.every(1_000, slow)];
  const countRuns = (durationMs: number): number[] => {
    vi.clearAllMocks();
    vi.advanceTimersByTime(durationMs);
    return [fast.mock.calls.length, slow.mock.calls.length];
  };
  countRuns(12_000);
  return { checks, fast, cancels, countRuns };
}

it('quiet checks run rarely, on one timer', () => {
  expect(startBackedOff().countRuns(16_000)).toEqual([4, 2]);
  expect(vi.getTimerCount()).toBe(1);
});

it('activity restores the intervals for as long as it lasts', () => {
  const { checks, countRuns } = startBackedOff();
  for (let i = 0; i < 10; i++) {
    checks.onActivity();
    expect(countRuns(7_000)).toEqual([28, 7]);
  }
});

it('a check that finds work restores the intervals', () => {
  const { fast, countRuns } = startBackedOff();
  fast.mockReturnValue(true);
  countRuns(4_000);
  expect(countRuns(60_000)).toEqual([240, 60]);
});

it('cancelled checks leave no timer, even after later activity', () => {
  const { checks, cancels } = startBackedOff();
  for (const cancel of cancels) cancel();
  checks.onActivity();
  expect(vi.getTimerCount()).toBe(0);
});
