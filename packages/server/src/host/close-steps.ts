import { PolderError } from '@polder/core/internal';
import { type Clock } from '../base/clock.ts';
import { asError } from '../base/errors.ts';
import { raceDeadline } from '../base/waiting.ts';

/** Timeout for closing one component. */
const STEP_TIMEOUT_MS = 10_000;
/**
 * The shorter timeout once the disk has stalled. Otherwise every component that writes would wait for the full timeout.
 */
const STALLED_STEP_TIMEOUT_MS = 1_000;

/**
 * Runs every step in order, even if some fail or hang. Throws the first error, or `CloseTimeout`. If a step hangs, its
 * files stay open and the directory stays locked, because its pending write may still complete.
 */
export async function runCloseSteps(
  clock: Clock,
  steps: readonly (() => Promise<void> | undefined)[],
  isDiskStalled: boolean,
): Promise<void> {
  const failures: Error[] = [];
  let timeoutMs = isDiskStalled ? STALLED_STEP_TIMEOUT_MS : STEP_TIMEOUT_MS;
  for (const step of steps) {
    try {
      const closed = Promise.resolve(step()).then(() => true);
      if (await raceDeadline(clock, { timeoutMs }, closed, () => false)) continue;
      failures.push(closeTimeoutError(timeoutMs));
      timeoutMs = STALLED_STEP_TIMEOUT_MS;
    } catch (error) {
      failures.push(asError(error));
    }
  }
  if (failures[0] !== undefined) throw failures[0];
}

function closeTimeoutError(timeoutMs: number): PolderError {
  const message =
    `The member has stopped, but did not release its files within ${timeoutMs} ms. No acknowledged write is lost. ` +
    'Check the disk, and end this process before you start the member again.';
  return new PolderError('CloseTimeout', message);
}
