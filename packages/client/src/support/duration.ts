import { type DurationWithUnit, parseDuration, parseDurationWithUnit } from '@polder/resilience/duration/internal';
import { describeType, misuseError } from './error.ts';

export type { DurationWithUnit };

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

/** Like `toMilliseconds`, for an option in which a bare number could be meant as seconds. */
export function withUnitToMs(duration: DurationWithUnit, subject: string): number {
  const ms = parseDurationWithUnit(duration);
  if (ms >= 0) return ms;
  const value = typeof duration === 'object' ? describeType(duration) : `"${duration}"`;
  const example = typeof duration === 'number' && duration < Infinity ? `"${duration}ms" or "${duration}s"` : '"1h30m"';
  throw misuseError(
    `${subject} is ${value}. Use a unit, as in ${example}, or a Temporal.Duration without months and years.`,
  );
}
