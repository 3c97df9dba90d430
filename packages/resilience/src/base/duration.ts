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
