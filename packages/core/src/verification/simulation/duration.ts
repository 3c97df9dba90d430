import { checkArgument, createValidator } from '../../base/argument-checks.ts';

/** A text such as `'250ms'`, `'5s'` or `'1m30s'`, or a number of microseconds. */
export type SimulatedDuration = number | string;

const US_PER_UNIT: Readonly<Record<string, number>> = { ms: 1e3, s: 1e6, m: 6e7, h: 36e8, d: 864e8 };
const PART = /(\d+(?:\.\d+)?)(ms|[smhd])/gy;
const DURATION = createValidator(
  (value) =>
    typeof value === 'string'
      ? value !== '' && value.replace(PART, '') === ''
      : typeof value === 'number' && value >= 0,
  "a duration such as '5s', or a number of microseconds",
);

/** Throws `InvalidArgument`. */
export function toMicroseconds(duration: SimulatedDuration, name: string, usage: string): number {
  checkArgument(DURATION, duration, name, usage);
  if (typeof duration === 'number') return duration;
  let totalUs = 0;
  for (const [, amount, unit = ''] of duration.matchAll(PART)) totalUs += Number(amount) * Number(US_PER_UNIT[unit]);
  return Math.round(totalUs);
}
