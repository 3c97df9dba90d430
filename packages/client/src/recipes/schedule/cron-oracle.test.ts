import fc from 'fast-check';
import { expect, test } from 'vitest';
import { cronTimetable } from './cron.ts';

const MINUTE = 60_000;
const DAY = 86_400_000;

/** One field of a cron pattern, with the values that it matches. */
interface Field {
  readonly text: string;
  readonly has: (value: number) => boolean;
}

const ANY: Field = { text: '*', has: () => true };

function field(min: number, max: number, anyWeight: number): fc.Arbitrary<Field> {
  const value = fc.integer({ min, max });
  const single = value.map((singleValue): Field => ({ text: `${singleValue}`, has: (each) => each === singleValue }));
  const range = fc.tuple(value, value, fc.integer({ min: 1, max: 7 })).map(([a, b, step]): Field => {
    const [from, to] = [Math.min(a, b), Math.max(a, b)];
    return { text: `${from}-${to}/${step}`, has: (each) => each >= from && each <= to && (each - from) % step === 0 };
  });
  const list = fc.array(fc.oneof(single, range), { minLength: 1, maxLength: 3 }).map(
    (parts): Field => ({
      text: parts.map(({ text }) => text).join(),
      has: (each) => parts.some(({ has }) => has(each)),
    }),
  );
  return fc.oneof({ arbitrary: fc.constant(ANY), weight: anyWeight }, { arbitrary: list, weight: 4 });
}

/** Daylight saving transitions happen at night, so half of the patterns use only those hours. */
const hours = fc.oneof(field(0, 23, 2), field(0, 3, 0));
const patterns = fc
  .tuple(field(0, 59, 1), hours, field(1, 31, 8), field(0, 6, 8))
  .map(([minute, hour, day, weekday]) => ({
    text: `${minute.text} ${hour.text} ${day.text} * ${weekday.text}`,
    matches: (local: Date): boolean => {
      const [isDay, isWeekday] = [day.has(local.getUTCDate()), weekday.has(local.getUTCDay())];
      // As in POSIX: if both are restricted, either may match.
      const isDate = day === ANY || weekday === ANY ? isDay && isWeekday : isDay || isWeekday;
      return isDate && hour.has(local.getUTCHours()) && minute.has(local.getUTCMinutes());
    },
  }));

/**
 * Returns the local time of each minute in the three days around one of the zone's transitions. For a zone without
 * transitions, uses three arbitrary days.
 */
function minutesAroundTransition(timeZone: string, year: number, transitionIndex: number) {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const localAt = (ms: number): number => Date.parse(`${format.format(ms)}Z`);
  const days = Array.from({ length: 365 }, (_, day) => Date.UTC(year, 0, 1 + day));
  const transitionDays = days.filter((ms) => localAt(ms + DAY) - localAt(ms) !== DAY);
  const candidates = transitionDays.length > 0 ? transitionDays : days;
  const startMs = (candidates[transitionIndex % candidates.length] ?? 0) - DAY;
  return Array.from({ length: 3 * 1_440 }, (_, minute) => startMs + minute * MINUTE).map((ms) => ({
    ms,
    localMs: localAt(ms),
  }));
}

test('the due times of random patterns in random zones match a minute-by-minute oracle', () => {
  const zones = fc.constantFrom(...Intl.supportedValuesOf('timeZone'));
  const cases = fc.record({
    timeZone: zones,
    year: fc.integer({ min: 1990, max: 2035 }),
    transitionIndex: fc.nat(364),
    patterns: fc.array(patterns, { minLength: 8, maxLength: 8 }),
    queryMinutes: fc.array(fc.integer({ min: 1_440, max: 2 * 1_440 }), { minLength: 5, maxLength: 5 }),
  });
  const property = fc.property(cases, ({ timeZone, year, transitionIndex, patterns, queryMinutes }) => {
    const minutes = minutesAroundTransition(timeZone, year, transitionIndex);
    const [startMs, endMs] = [minutes[0]?.ms ?? 0, minutes.at(-1)?.ms ?? 0];
    const jumps = minutes.filter(
      ({ localMs }, index) => index > 0 && localMs - (minutes[index - 1]?.localMs ?? 0) !== MINUTE,
    );
    const queryTimes = [
      ...queryMinutes.map((minute) => startMs + minute * MINUTE),
      ...jumps.flatMap(({ ms }) => [-61, -30, -1, 0, 1, 29, 59, 60].map((minute) => ms + minute * MINUTE)),
    ].filter((ms) => ms > startMs);
    for (const { text, matches } of patterns) {
      let reachedMs = minutes[0]?.localMs ?? 0;
      const dueMinutes = minutes.filter(({ localMs }) => {
        let isDue = false;
        for (; reachedMs < localMs; reachedMs += MINUTE) isDue ||= matches(new Date(reachedMs + MINUTE));
        return isDue;
      });
      const { nextInMs } = cronTimetable(text, timeZone);
      const times = queryTimes.flatMap((ms) => [ms - 1, ms]);
      const actual = times.map((ms) => ms + nextInMs(ms)).map((ms) => (ms > endMs ? undefined : ms));
      expect(actual, text).toEqual(times.map((ms) => dueMinutes.find((each) => each.ms > ms)?.ms));
    }
  });
  fc.assert(property, { numRuns: 30, endOnFailure: true });
});

test('the next day of a random pattern is found across the ends of months and years', () => {
  const fields = fc.tuple(field(1, 31, 2), field(1, 12, 2), field(0, 6, 6));
  const property = fc.property(fields, fc.noBias(fc.nat(3_000)), ([day, month, weekday], startDay) => {
    const startMs = Date.UTC(2027, 0, 1 + startDay);
    const matches = (date: Date): boolean => {
      const [isDay, isWeekday] = [day.has(date.getUTCDate()), weekday.has(date.getUTCDay())];
      const isDate = day === ANY || weekday === ANY ? isDay && isWeekday : isDay || isWeekday;
      return isDate && month.has(date.getUTCMonth() + 1);
    };
    let days = 1;
    while (days < 1_500 && !matches(new Date(startMs + days * DAY))) days++;
    fc.pre(days < 1_500);
    const text = `0 0 ${day.text} ${month.text} ${weekday.text}`;
    expect(cronTimetable(text).nextInMs(startMs) / DAY, `${text} after ${new Date(startMs).toISOString()}`).toBe(days);
  });
  fc.assert(property, { numRuns: 1_000 });
});
