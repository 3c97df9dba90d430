/**
 * A member's clock uses the global timer functions of the moment, so that a test's fake timers drive it. Fake timers
 * drop their callbacks when the test removes them, which would stop a member that other tests share. So a timer is
 * started again if its function is gone, unless the clock was created under that function: such a member ends with it.
 */
import { type Cancel, type Clock, SYSTEM_CLOCK } from './clock.ts';

type TimerFunction = 'setTimeout' | 'setInterval' | 'setImmediate';

const CHECK_INTERVAL_MS = 100;

export function createMemberClock(): Clock {
  const originals = { setTimeout, setInterval, setImmediate };
  const { setInterval: startInterval, clearInterval: stopInterval } = globalThis;
  /** For each pending timer of a replaced function, a function that starts it again if necessary. */
  const checks = new Set<() => void>();
  let stopChecking: Cancel | null = null;
  /** The `setTimeout` under which the checks last ran. */
  let checkedUnder: unknown = null;
  const runChecks = (): void => {
    checkedUnder = setTimeout;
    for (const check of checks) check();
    if (checks.size > 0) return;
    stopChecking?.();
    stopChecking = null;
  };
  const startTimer = (name: TimerFunction, callback: () => void, start: (callback: () => void) => Cancel): Cancel => {
    // The next test may have fake timers of its own, before the interval has fired.
    if (checks.size > 0 && checkedUnder !== setTimeout) runChecks();
    const startedWith = globalThis[name];
    if (startedWith === originals[name]) return start(callback);
    let cancel = start(() => {
      if (name === 'setInterval' ? checks.has(check) : checks.delete(check)) callback();
    });
    const check = (): void => {
      if (globalThis[name] === startedWith) return;
      checks.delete(check);
      cancel = startTimer(name, callback, start);
    };
    checks.add(check);
    stopChecking ??= stopInterval.bind(undefined, startInterval(runChecks, CHECK_INTERVAL_MS).unref());
    return () => {
      checks.delete(check);
      cancel();
    };
  };
  return {
    ...SYSTEM_CLOCK,
    after: (delayMs, callback, kind) =>
      startTimer('setTimeout', callback, (onTime) => SYSTEM_CLOCK.after(delayMs, onTime, kind)),
    every: (intervalMs, task) => startTimer('setInterval', task, (onTime) => SYSTEM_CLOCK.every(intervalMs, onTime)),
    soon: (callback) => void startTimer('setImmediate', callback, startImmediate),
  };
}

function startImmediate(callback: () => void): Cancel {
  SYSTEM_CLOCK.soon(callback);
  return () => {};
}
