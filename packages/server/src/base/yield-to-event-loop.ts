import { setImmediate } from 'node:timers/promises';

let last: Promise<void> = Promise.resolve();

/**
 * Yields to the event loop. Long-running work awaits this after each step, so that pending requests, messages and disk
 * operations run first. Only one caller resumes per iteration, so several long jobs together add no more latency than
 * one.
 */
export function yieldToEventLoop(): Promise<void> {
  last = last.then(() => setImmediate());
  return last;
}
