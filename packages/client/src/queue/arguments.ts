/** Converts the due times that programs pass to a queue. */
import type { Duration } from '../store/types.ts';
import type { Clock } from '../support/clock.ts';
import { toMilliseconds } from '../support/duration.ts';
import { misuseError } from '../support/error.ts';

/** A date in the past means no delay. */
export function toDelayMs(after: Duration | Date, clock: Clock, name: string): number {
  if (!isDate(after)) return toMilliseconds(after, name);
  if (Number.isNaN(after.getTime())) throw misuseError(`${name} is an invalid Date. Check how it was parsed.`);
  return Math.max(0, after.getTime() - clock.wallMs());
}

/** Also recognizes a date from another realm, such as a test runner's. */
function isDate(value: unknown): value is Date {
  return Object.prototype.toString.call(value) === '[object Date]';
}
