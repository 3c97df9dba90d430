/**
 * Starts timers with the global functions of the moment, so that a test's fake timers drive a member. Fake timers drop
 * their callbacks when the test removes them, which would stop a member that other tests share. So a timer that was
 * started with a replaced function is started again once that function is gone.
 */
import type { Cancel } from './clock.ts';

type TimerFunction = 'setTimeout' | 'setInterval' | 'setImmediate';

const ORIGINALS = { setTimeout, setInterval, setImmediate };
const { setInterval: setRealInterval, clearInterval: clearRealInterval } = globalThis;
const CHECK_INTERVAL_MS = 100;

/** For each pending timer of a replaced function, a function that restarts it if necessary. */
const checks = new Set<() => void>();
let checkTimer: NodeJS.Timeout | undefined;

/** `start` must pass its argument to the global function `name`. */
export function startTimer(name: TimerFunction, callback: () => void, start: (callback: () => void) => Cancel): Cancel {
  const startedWith = globalThis[name];
  if (startedWith === ORIGINALS[name]) return start(callback);
  let cancel = start(() => {
    if (name === 'setInterval' ? checks.has(check) : checks.delete(check)) callback();
  });
  const check = (): void => {
    if (globalThis[name] === startedWith) return;
    checks.delete(check);
    cancel = startTimer(name, callback, start);
  };
  checks.add(check);
  checkTimer ??= setRealInterval(runChecks, CHECK_INTERVAL_MS).unref();
  return () => {
    checks.delete(check);
    cancel();
  };
}

function runChecks(): void {
  for (const check of checks) check();
  if (checks.size > 0) return;
  clearRealInterval(checkTimer);
  checkTimer = undefined;
}
