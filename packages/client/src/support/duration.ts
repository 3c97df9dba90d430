import { parseDuration } from '@polder/resilience/duration/internal';
import { describeType, misuseError } from './error.ts';
import { warnOnce } from './warnings.ts';

/** '5s', '200ms', or milliseconds. */
export type Duration = number | string;

/** The longest delay that a timer supports, 24 days. A timer with a longer delay would fire immediately. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Converts a timeout to milliseconds, capped at what a timer supports. */
export function toTimeoutMs(timeout: Duration, subject: string): number {
  return Math.min(MAX_TIMER_MS, toMilliseconds(timeout, subject));
}

/** Converts a duration to milliseconds, or throws an error that begins with `subject`, such as "The option ttl". */
export function toMilliseconds(duration: Duration, subject: string): number {
  const ms = typeof duration === 'number' ? duration : parseDuration(duration);
  if (Number.isFinite(ms) && ms >= 0) return ms;
  const value =
    typeof duration === 'string' || typeof duration === 'number' ? `"${duration}"` : `(${describeType(duration)})`;
  throw misuseError(
    `${subject} has the invalid duration ${value}. Use milliseconds (0 or more), or a string in ms, s, m, h or d, such as "1h30m".`,
  );
}

/** Servers count a lease's TTL in whole seconds. */
export const MIN_TTL_MS = 1_000;

/** Converts the TTL of a lease to milliseconds. Warns once if a bare number was probably meant as seconds. */
export function toTtlMs(ttl: Duration, functionName: string): number {
  const subject = `The option ttl of ${functionName}`;
  const ms = toMilliseconds(ttl, subject);
  if (typeof ttl === 'number' && ms < MIN_TTL_MS) {
    const message = `${subject} is ${ms} ms, which is less than any lease lasts. For seconds, write "${ms}s".`;
    warnOnce('TtlTooShort', functionName, message);
  }
  return ms;
}
