/** The server's time. Components get a clock, so that tests can run them under virtual time. */

export type Cancel = () => void;

export interface Clock {
  /** Monotonic time. */
  nowMs(): number;
  wallMs(): number;
  /** A `background` timer does not keep the process alive. */
  after(delayMs: number, callback: () => void, kind?: 'background'): Cancel;
  /** Runs a periodic task, which does not keep the process alive. */
  every(intervalMs: number, task: () => void): Cancel;
  /** Calls back in the next iteration of the event loop. */
  soon(callback: () => void): void;
}

/** Node's maximum timer delay, 24 days. Longer timers would fire immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export function clampTimerMs(timeoutMs: number): number {
  return Math.max(0, Math.min(Math.ceil(timeoutMs), MAX_TIMER_MS));
}

export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback, kind) {
    const timer = setTimeout(callback, clampTimerMs(delayMs));
    if (kind === 'background') timer.unref();
    // Only the function that belongs to this `setTimeout` can clear its timer, and a test may replace both meanwhile.
    return clearTimeout.bind(undefined, timer);
  },
  every(intervalMs, task) {
    const timer = setInterval(task, intervalMs).unref();
    return clearInterval.bind(undefined, timer);
  },
  soon: (callback) => void setImmediate(callback),
};
