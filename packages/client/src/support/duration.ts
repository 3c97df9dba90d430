import type { Duration } from '../store/types.ts';
import { misused, typeOf } from './error.ts';

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** The longest time that a timer supports, 24 days. Longer ones would fire at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** For the time limit of a call. */
export function timeLimit(timeout: Duration, name: string): number {
  return Math.min(MAX_TIMER_MS, milliseconds(timeout, name));
}

/** `name`: of the option, for the error. */
export function milliseconds(duration: Duration, name: string): number {
  const [, amount, unit = ''] =
    typeof duration === 'string' ? (/^(\d+(?:\.\d+)?)(ms|[smhd])$/.exec(duration) ?? []) : [];
  const ms = typeof duration === 'number' ? duration : Number(amount) * (UNITS_MS[unit] ?? Number.NaN);
  if (Number.isFinite(ms) && ms >= 0) return ms;
  throw misused(
    `${name} is ${typeof duration === 'string' || typeof duration === 'number' ? duration : typeOf(duration)}, which is no duration. Give milliseconds, or a text such as '5s' or '200ms'.`,
  );
}
