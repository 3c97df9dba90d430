import type { Platform, TimerHandle } from './runtime.ts';

const STEPS = 4;

/**
 * A timer for judging a peer. It runs in steps, so that a blocked event loop, during which the request may not even have
 * left, uses up only one of them.
 */
export function scheduleInSteps(platform: Platform, delayMs: number, callback: () => void): TimerHandle {
  let timer: TimerHandle;
  const scheduleStep = (step: number): void => {
    // Whole milliseconds, so that the steps add up to the delay on clocks that round.
    const stepMs = Math.floor(delayMs / STEPS);
    if (step === STEPS) timer = platform.schedule(delayMs - (STEPS - 1) * stepMs, callback);
    else timer = platform.schedule(stepMs, () => scheduleStep(step + 1));
  };
  scheduleStep(1);
  return { cancel: () => timer.cancel() };
}
