/** The duration syntax of all Polder packages: Go's syntax, which etcd's flags use, plus `d` for days. */

export type DurationUnit = 'ms' | 's' | 'm' | 'h' | 'd';

const MS_PER_UNIT: Readonly<Record<DurationUnit, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * Parses `250ms`, `1.5m`, `1d` or `1h30m` to milliseconds. Returns NaN if the syntax is invalid or the result exceeds
 * `Number.MAX_SAFE_INTEGER`.
 */
export function parseDuration(text: string): number {
  if (typeof text !== 'string') return Number.NaN;
  const componentPattern = /(\d+(?:\.\d+)?)(ms|[smhd])/y;
  let totalMs = 0;
  do {
    const [, amount, unit] = componentPattern.exec(text) ?? [];
    if (amount === undefined) return Number.NaN;
    totalMs += Number(amount) * MS_PER_UNIT[unit as DurationUnit];
  } while (componentPattern.lastIndex < text.length);
  return totalMs <= Number.MAX_SAFE_INTEGER ? totalMs : Number.NaN;
}

/**
 * The duration of an option for which other products count seconds, such as `ttl`. It is a string with a unit, 0, or a
 * `Temporal.Duration`, which is recognized by its tag, so that a program needs no types for `Temporal`.
 */
export type DurationWithUnit = string | 0 | { readonly [Symbol.toStringTag]: 'Temporal.Duration' };

interface TemporalDuration extends Readonly<Record<'years' | 'months' | 'weeks' | 'days' | 'sign', number>> {
  with(fields: object): TemporalDuration;
  total(unit: string): number;
}

/** Returns milliseconds, or NaN for any other number, and for months and years, which have no fixed length. */
export function parseDurationWithUnit(duration: unknown): number {
  if (duration === 0) return 0;
  if (Object.prototype.toString.call(duration) !== '[object Temporal.Duration]')
    return parseDuration(duration as string);
  const { years, months, weeks, days, sign } = duration as TemporalDuration;
  if (years !== 0 || months !== 0 || sign < 0) return Number.NaN;
  return (duration as TemporalDuration).with({ weeks: 0, days: days + 7 * weeks }).total('milliseconds');
}
