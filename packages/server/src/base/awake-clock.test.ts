import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { AwakeClock } from './awake-clock.ts';
import { SYSTEM_CLOCK } from './clock.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp() {
  const time = { ms: 0 };
  const immediates: (() => void)[] = [];
  const clock = new AwakeClock({ ...SYSTEM_CLOCK, nowMs: () => time.ms, soon: (each) => void immediates.push(each) });
  return { time, clock, runImmediates: () => immediates.splice(0).forEach((each) => each()) };
}

it('leaves out a pause once, however many timers it has delayed', () => {
  const { time, clock, runImmediates } = setUp();
  const readings: number[] = [];
  const read = () => void readings.push(clock.nowMs());
  clock.after(100, read);
  clock.after(500, read);
  time.ms = 60;
  read();
  time.ms = 60_000;
  read();
  vi.runAllTimers();
  runImmediates();
  time.ms += 7;
  read();
  expect(readings).toEqual([60, 100, 100, 100, 107]);
});

it('lets a timer that has fired be cancelled while the sockets are read', () => {
  const { time, clock, runImmediates } = setUp();
  const callback = vi.fn();
  const cancel = clock.after(100, callback);
  vi.runAllTimers();
  cancel();
  runImmediates();
  time.ms = 300;
  expect([callback.mock.calls, clock.nowMs()]).toEqual([[], 300]);
});
