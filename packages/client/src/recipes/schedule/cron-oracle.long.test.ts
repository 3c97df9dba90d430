import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cronTimetable } from './cron.ts';

const MINUTE = 60_000;
const DAY = 86_400_000;

/** One field of a cron pattern, with the values that it matches. */
interface Field {
  readonly text: string;
  readonly matches: (value: number) => boolean;
}

const WILDCARD: Field = { text: '*', matches: () => true };

function arbitraryField(min: number, max: number, wildcardWeight: number): fc.Arbitrary<Field> {
  const value = fc.integer({ min, max });
  const single = value.map(
    (singleValue): Field => ({ text: `${singleValue}`, matches: (each) => each === singleValue }),
  );
  const range = fc.tuple(value, value, fc.integer({ min: 1, max: 7 })).map(([a, b, step]): Field => {
    const [from, to] = [Math.min(a, b), Math.max(a, b)];
    return {
      text: `${from}-${to}/${step}`,
      matches: (each) => each >= from && each <= to && (each - from) % step === 0,
    };
  });
  const list = fc.array(fc.oneof(single, range), { minLength: 1, maxLength: 3 }).map(
    (parts): Field => ({
      text: parts.map(({ text }) => text).join(),
      matches: (each) => parts.some(({ matches }) => matches(each)),
    }),
  );
  return fc.oneof({ arbitrary: fc.constant(WILDCARD), weight: wildcardWeight }, { arbitrary: list, weight: 4 });
}

/** Daylight saving transitions happen at night, so half of the patterns use only hours 0 to 3. */
const hours = fc.oneof(arbitraryField(0, 23, 2), arbitraryField(0, 3, 0));
const patterns = fc
  .tuple(arbitraryField(0, 59, 1), hours, arbitraryField(1, 31, 8), arbitraryField(0, 6, 8))
  .map(([minute, hour, day, weekday]) => ({
    text: `${minute.text} ${hour.text} ${day.text} * ${weekday.text}`,
    matches: (local: Date): boolean => {
      const [matchesDay, matchesWeekday] = [day.matches(local.getUTCDate()), weekday.matches(local.getUTCDay())];
      // As in POSIX: if both the day and the weekday are restricted, a match on either is enough.
      const matchesDate =
        day === WILDCARD || weekday === WILDCARD ? matchesDay && matchesWeekday : matchesDay || matchesWeekday;
      return matchesDate && hour.matches(local.getUTCHours()) && minute.matches(local.getUTCMinutes());
    },
  }));

/**
 * Returns the local time of each minute in the three days around one of the zone's UTC offset transitions. For a zone
 * without transitions, uses three arbitrary days.
 */
function minutesAroundTransition(timeZone: string, year: number, transitionIndex: number) {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const localTimeAt = (ms: number): number => Date.parse(`${format.format(ms)}Z`);
  const days = Array.from({ length: 365 }, (_, day) => Date.UTC(year, 0, 1 + day));
  const transitionDays = days.filter((ms) => localTimeAt(ms + DAY) - localTimeAt(ms) !== DAY);
  const candidates = transitionDays.length > 0 ? transitionDays : days;
  const startMs = (candidates[transitionIndex % candidates.length] ?? 0) - DAY;
  return Array.from({ length: 3 * 1_440 }, (_, minute) => startMs + minute * MINUTE).map((ms) => ({
    ms,
    localMs: localTimeAt(ms),
  }));
}

test('the due times of random patterns in random zones match a minute-by-minute oracle', async () => {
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
      let maxLocalMs = minutes[0]?.localMs ?? 0;
      const dueMinutes = minutes.filter(({ localMs }) => {
        if (text.split(' ')[1] === '*') return matches(new Date(localMs));
        let isDue = false;
        for (; maxLocalMs < localMs; maxLocalMs += MINUTE) isDue ||= matches(new Date(maxLocalMs + MINUTE));
        return isDue;
      });
      const { msUntilNextRun } = cronTimetable(text, timeZone);
      const times = queryTimes.flatMap((ms) => [ms - 1, ms]);
      const actual = times.map((ms) => ms + msUntilNextRun(ms)).map((ms) => (ms > endMs ? undefined : ms));
      expect(actual, text).toEqual(times.map((ms) => dueMinutes.find((each) => each.ms > ms)?.ms));
    }
  });
  await fc.assert(property, { numRuns: 30, endOnFailure: true });
});

test('finds every due day of a random pattern in four whole years', async () => {
  const days = Array.from({ length: 4 * 365 + 1 }, (_, day) => new Date(Date.UTC(2027, 0, 1 + day)));
  const endMs = Date.UTC(2031, 0, 1);
  const fields = fc.tuple(arbitraryField(1, 31, 2), arbitraryField(1, 12, 2), arbitraryField(0, 6, 6));
  const property = fc.property(fields, ([day, month, weekday]) => {
    const dueDays = days.filter((date) => {
      const [matchesDay, matchesWeekday] = [day.matches(date.getUTCDate()), weekday.matches(date.getUTCDay())];
      const matchesDate =
        day === WILDCARD || weekday === WILDCARD ? matchesDay && matchesWeekday : matchesDay || matchesWeekday;
      return matchesDate && month.matches(date.getUTCMonth() + 1);
    });
    fc.pre(dueDays.length > 0);
    const text = `0 0 ${day.text} ${month.text} ${weekday.text}`;
    const { msUntilNextRun } = cronTimetable(text);
    // A process may ask on any day, and not only after a run.
    const actual = days.map((date) => date.getTime() - 1).map((ms) => Math.min(ms + msUntilNextRun(ms), endMs));
    let next = 0;
    const expected = days.map((date) => (dueDays[next] === date ? dueDays[next++] : dueDays[next])?.getTime() ?? endMs);
    expect(actual, text).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 200, endOnFailure: true });
});
