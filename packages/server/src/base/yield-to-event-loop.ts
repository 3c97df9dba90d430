import { setImmediate } from 'node:timers/promises';

let lastYield: Promise<void> = Promise.resolve();

/**
 * Yields to the event loop. Long-running work awaits this after each step, so that pending requests, messages and disk
 * operations run first. Only one caller resumes per iteration, so concurrent long jobs add no more latency than a
 * single job does.
 */
export function yieldToEventLoop(): Promise<void> {
  lastYield = lastYield.then(() => setImmediate());
  return lastYield;
}
