import { parseDuration } from '@polder/resilience/duration';
import type { Duration } from '../store/types.ts';
import { misused, typeOf } from './error.ts';

/** The longest delay that a timer supports, 24 days. A longer one would fire immediately. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Converts a timeout to milliseconds, capped at what a timer supports. */
export function toTimeoutMs(timeout: Duration, option: string): number {
  return Math.min(MAX_TIMER_MS, milliseconds(timeout, option));
}

/** Converts a duration to milliseconds, or throws an error that names the option. */
export function milliseconds(duration: Duration, option: string): number {
  const ms = typeof duration === 'number' ? duration : parseDuration(duration);
  if (Number.isFinite(ms) && ms >= 0) return ms;
  const value =
    typeof duration === 'string' || typeof duration === 'number' ? `"${duration}"` : `(${typeOf(duration)})`;
  throw misused(`Invalid duration ${value} for option ${option}. Use milliseconds or a string such as "5s".`);
}
