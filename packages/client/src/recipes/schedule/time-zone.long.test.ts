import { expect, test } from 'vitest';
import { cronTimetable } from './cron.ts';

const MINUTE_MS = 60_000;
const STEP_MS = 15 * MINUTE_MS;

/** Cron patterns, each with a predicate for the local times that it matches. All their minutes are multiples of 15. */
const PATTERNS: readonly [string, (hour: number, minute: number) => boolean][] = [
  ['30 2 * * *', (hour, minute) => hour === 2 && minute === 30],
  ['30 2,14 * * *', (hour, minute) => hour % 12 === 2 && minute === 30],
  ['0 0 * * *', (hour, minute) => hour === 0 && minute === 0],
  ['15,45 1-3,23 * * *', (hour, minute) => [1, 2, 3, 23].includes(hour) && minute % 30 === 15],
  ['0 * * * *', (_, minute) => minute === 0],
  ['*/15 * * * *', () => true],
];

test.each([
  ['Europe/Amsterdam', '2030-03-30'],
  ['Europe/Amsterdam', '2030-10-26'],
  ['America/New_York', '2030-11-02'],
  ['America/Santiago', '2024-04-06'],
  ['America/Santiago', '2024-09-07'],
  ['Australia/Lord_Howe', '2030-04-05'],
  ['Australia/Lord_Howe', '2030-10-04'],
  ['Antarctica/Troll', '2030-10-26'],
  ['Pacific/Apia', '2011-12-29'],
  ['Asia/Kathmandu', '2030-01-01'],
])('%s from %s: a named hour is due once, and any hour whenever the local clock shows it', (timeZone, day) => {
  const format = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });
  const startMs = Date.parse(day);
  const instants = Array.from({ length: 3 * 96 }, (_, step) => startMs + step * STEP_MS);
  const localTimes = instants.map((ms) => Date.parse(`${format.format(ms)}Z`));
  for (const [pattern, matches] of PATTERNS) {
    let maxLocalMs = localTimes[0] ?? 0;
    const dueTimes = instants.filter((_, index) => {
      const local = new Date(localTimes[index] ?? 0);
      if (pattern.split(' ')[1] === '*') return matches(local.getUTCHours(), local.getUTCMinutes());
      let isDue = false;
      while (maxLocalMs < (localTimes[index] ?? 0)) {
        maxLocalMs += STEP_MS;
        isDue ||= matches(new Date(maxLocalMs).getUTCHours(), new Date(maxLocalMs).getUTCMinutes());
      }
      return isDue;
    });
    const { msUntilNextRun } = cronTimetable(pattern, timeZone);
    const queryTimes = instants.flatMap((ms) => [ms, ms + STEP_MS - 1]).filter((ms) => ms < (dueTimes.at(-1) ?? 0));
    expect(
      queryTimes.map((ms) => ms + msUntilNextRun(ms)),
      pattern,
    ).toEqual(queryTimes.map((ms) => dueTimes.find((dueMs) => dueMs > ms)));
  }
});
