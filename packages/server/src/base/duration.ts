import { parseDuration } from '@polder/resilience/duration';
import { createValidator } from './arguments.ts';

/** Returns NaN for an invalid text. */
export function toMs(duration: number | string): number {
  return typeof duration === 'number' ? duration : parseDuration(duration);
}

export const DURATION = createValidator(
  (value) => toMs(value as string) >= 0,
  "milliseconds, or a duration such as '5s'",
);
