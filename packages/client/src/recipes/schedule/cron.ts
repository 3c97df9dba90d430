/** The times of a schedule with a cron pattern. Loaded only by programs that have one. */
import { Cron } from 'croner';
import { misused } from '../../support/error.ts';
import { errorText } from '../shared/error-text.ts';
import type { Timetable } from './schedule.ts';
import { TimeZone } from './time-zone.ts';

/** How soon a waiting schedule notices that its clock was set, or that its machine has slept. */
const CLOCK_CHECK_MS = 60_000;
/** A last run that lies further ahead was stored by a process with a wrong clock, and does not count. */
const MAX_CLOCK_SKEW_MS = 3_600_000;

export function cronTimetable(pattern: string, timeZone = 'UTC'): Timetable {
  const [zone, cron] = [parseZone(timeZone), parsePattern(pattern)];
  // The library's own time zones apply the rule for summer time only to patterns with one time a day.
  const timeAfter = (ms: number): number => {
    const localMs = localTimeAfter(cron, zone.latestLocalTime(ms));
    return Number.isFinite(localMs) ? zone.firstInstant(localMs) : localMs;
  };
  return {
    definition: `${pattern.trim().split(/\s+/).join(' ')} ${timeZone}`,
    startsImmediately: false,
    nextInMs: (nowMs) => timeAfter(nowMs) - nowMs,
    wait: async (lastMs, clock, signal) => {
      const dueMs = timeAfter(lastMs > clock.wallMs() + MAX_CLOCK_SKEW_MS ? clock.wallMs() : lastMs);
      // A run that began a moment early would be due again.
      while (!signal.aborted && clock.wallMs() < dueMs) {
        await clock.sleep(Math.min(CLOCK_CHECK_MS, dueMs - clock.wallMs()), signal);
      }
      return dueMs;
    },
  };
}

/** Returns infinity after the last time of a pattern with a year. */
function localTimeAfter(cron: Cron, ms: number): number {
  // oxlint-disable-next-line no-restricted-globals -- The library takes a Date. No clock is read.
  return cron.nextRun(new Date(ms))?.getTime() ?? Number.POSITIVE_INFINITY;
}

function parseZone(timeZone: string): TimeZone {
  try {
    return new TimeZone(timeZone);
  } catch {
    throw misused(`The option timeZone of schedule is "${timeZone}". Give a name such as Europe/Amsterdam.`);
  }
}

function parsePattern(pattern: string): Cron {
  let reason = 'It names no time that repeats.';
  try {
    const cron = new Cron(pattern, { utcOffset: 0 });
    // With a colon, the library would read a single date.
    if (!pattern.includes(':') && Number.isFinite(localTimeAfter(cron, 0))) return cron;
  } catch (error) {
    reason = `${errorText(error).replace(/^CronPattern: |\.$/g, '')}.`;
  }
  throw misused(`The option cron of schedule is "${pattern}". ${reason} Give a pattern such as "30 8 * * MON-FRI".`);
}
