import { afterEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { ScheduledRun, ScheduleTimes } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';
import { cronTimetable } from './cron.ts';

const HOUR = 3_600_000;
let clock = new VirtualClock();

afterEach(() => clock.stop());

/**
 * Sets the virtual clock to `now`. The returned `start` launches a process that is scheduled according to `times`. Each
 * run's actual time is appended to `runs`, and its due time to `dueTimes`.
 */
function scheduleAt(now: string, times: ScheduleTimes) {
  clock = new VirtualClock();
  clock.jumpWallClock(Date.parse(now) - clock.wallMs());
  const server = new VirtualServer(clock);
  const runs: string[] = [];
  const dueTimes: string[] = [];
  const start = (clockSkewMs = 0, processTimes = times, failures = 0) => {
    const process = server.connect();
    const skewedClock = Object.create(null, {
      wallMs: { value: () => process.clock.wallMs() + clockSkewMs },
      monotonicMs: { value: () => process.clock.monotonicMs() },
      sleep: { value: (ms: number, signal?: AbortSignal) => process.clock.sleep(ms, signal) },
      random: { value: () => process.clock.random() },
    });
    const store = withRecipes(embeddedStore(process, { clock: skewedClock }), skewedClock);
    const run = ({ dueMs }: ScheduledRun): void => {
      dueTimes.push(new Date(dueMs).toISOString().slice(5, 19));
      if (runs.push(new Date(clock.wallMs()).toISOString().slice(5, 16)) <= failures) throw new Error('unavailable');
    };
    return {
      store,
      completion: store.schedule('report', run, { ...processTimes, ttl: '1h', onError: () => undefined }),
    };
  };
  return { start, runs, dueTimes };
}

test('a cron schedule runs at its local times, even when daylight saving time skips or repeats them', async () => {
  const times = { cron: '30 2 * * *', timeZone: 'Europe/Amsterdam' };
  const spring = scheduleAt('2030-03-29T12:00Z', times);
  spring.start();
  await clock.sleep(72 * HOUR);
  expect(spring.runs).toEqual(['03-30T01:30', '03-31T01:00', '04-01T00:30']);
  clock.stop();
  const autumn = scheduleAt('2030-10-25T12:00Z', times);
  autumn.start();
  await clock.sleep(72 * HOUR);
  expect(autumn.runs).toEqual(['10-26T00:30', '10-27T00:30', '10-28T01:30']);
});

test('missed cron runs coalesce into one catch-up run, even if the schedule has never run', async () => {
  const { start, runs } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8 * * *' });
  const first = start();
  await clock.sleep(HOUR / 2);
  await first.store.close();
  await clock.sleep(50 * HOUR);
  start();
  await clock.sleep(24 * HOUR);
  expect(runs).toEqual(['01-03T09:30', '01-04T08:00']);
});

test.each<ScheduleTimes>([
  { cron: '0 20 * * *' },
  { cron: '0 8 * * *', timeZone: 'Pacific/Honolulu' },
  { every: '1d' },
])('changing a schedule from %j triggers no run, but later misses still get a catch-up run', async (oldTimes) => {
  const { start, runs } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8 * * *' });
  const oldProcess = start(0, oldTimes);
  await clock.sleep(5 * HOUR);
  await oldProcess.store.close();
  runs.length = 0;
  const newProcess = start();
  await clock.sleep(HOUR);
  await newProcess.store.close();
  await clock.sleep(24 * HOUR);
  start();
  await clock.sleep(HOUR);
  expect(runs).toEqual(['01-02T13:00']);
});

test.each<[ScheduleTimes, ScheduleTimes & { missed?: 'each' }, string[]]>([
  [{ cron: '0 8 * * *' }, { cron: '0 8,20 * * *' }, ['01-01T08:00:00']],
  [{ cron: '0 8,9,10,11 * * *' }, { cron: '30 7 * * *' }, ['01-01T08:00:00']],
  [{ cron: '0 8,10,11 * * *' }, { cron: '0 9,10,11 * * *' }, ['01-01T08:00:00']],
  [{ cron: '0 8 * * *' }, { cron: '0 9 * * *' }, ['01-01T08:00:00']],
  [{ cron: '0 20 * * *' }, { cron: '0 9 * * *' }, []],
  [{ cron: '0 8 * * *' }, { cron: '0 9 * * *', timeZone: 'Europe/Amsterdam' }, ['01-01T08:00:00']],
  [{ cron: '0 9 * * *' }, { cron: '0 9 * * *', timeZone: 'Europe/Amsterdam' }, ['01-01T09:00:00']],
  [{ cron: '@hourly', timeZone: 'Asia/Tokyo' }, { cron: '0 * * * *' }, ['01-01T08:00:00']],
  [{ cron: '0 0 8 * * * 2029' }, { cron: '0 8 * * *' }, []],
  [{ every: '1h' }, { cron: '0 8 * * *' }, ['01-01T08:00:00']],
  [{ every: '1h' }, { cron: '0 20 * * *' }, ['01-01T08:00:00']],
  [{ every: '1h' }, { every: '4h' }, ['01-01T11:00:00']],
  [{ every: '1h' }, { every: '7d' }, []],
  [{ every: '2h' }, { every: '7d', missed: 'each' }, ['01-01T09:00:00', '01-01T11:00:00']],
  [{ cron: '0 8 * * *' }, { every: '4h' }, ['01-01T08:00:00']],
  [{ cron: '0 8 * * *' }, { every: '7d' }, ['01-01T08:00:00']],
  [{ every: '7d' }, { every: '4h' }, ['01-01T11:00:00']],
])('a change from %j to %j during an outage catches up on %j', async (oldTimes, newTimes, expected) => {
  const { start, dueTimes } = scheduleAt('2030-01-01T07:00Z', newTimes);
  const oldProcess = start(0, oldTimes);
  await clock.sleep(HOUR / 4);
  await oldProcess.store.close();
  dueTimes.length = 0;
  await clock.sleep(4 * HOUR);
  start();
  await clock.sleep(HOUR / 2);
  expect(dueTimes).toEqual(expected);
});

test('a changed pattern does not repeat a run in a process whose clock is behind', async () => {
  const { start, dueTimes } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8,20 * * *' });
  const oldProcess = start(0, { cron: '0 8 * * *' });
  await clock.sleep(1.1 * HOUR);
  await oldProcess.store.close();
  start(-HOUR / 2);
  await clock.sleep(13 * HOUR);
  expect(dueTimes).toEqual(['01-01T08:00:00', '01-01T20:00:00']);
});

test('a schedule stored by an older version catches up on its missed run', async () => {
  const { start, runs } = scheduleAt('2030-01-01T09:00Z', { cron: '0 8 * * *' });
  const { store, completion } = start(0, {} as ScheduleTimes);
  await completion.catch(() => store.put('schedules/report', String(Date.parse('2029-12-31T08:00Z'))));
  start();
  await clock.sleep(HOUR);
  expect(runs).toEqual(['01-01T09:00']);
  expect(Number((await store.get('schedules/report')).entry?.text)).toBeGreaterThanOrEqual(
    Date.parse('2030-01-01T09:00Z'),
  );
});

test('a run receives its due time, even when it is late or retried by another process', async () => {
  const { start, dueTimes } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8 * * *' });
  const first = start();
  await clock.sleep(HOUR / 2);
  await first.store.close();
  await clock.sleep(2 * HOUR);
  start(0, undefined, 2);
  start(0, undefined, 2);
  await clock.sleep(24 * HOUR);
  expect(dueTimes).toEqual(['01-01T08:00:00', '01-01T08:00:00', '01-01T08:00:00', '01-02T08:00:00']);
});

test('a process whose clock is behind does not repeat the run of its predecessor', async () => {
  const { start, runs } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8 * * *' });
  const first = start(HOUR / 6);
  await clock.sleep(0.9 * HOUR);
  await first.store.close();
  start();
  await clock.sleep(25 * HOUR);
  expect(runs).toEqual(['01-01T07:50', '01-02T08:00']);
});

test('a process whose clock was years ahead does not stop the schedule', async () => {
  const { start, runs } = scheduleAt('2030-01-01T07:00Z', { cron: '0 8 * * *' });
  const first = start(20_000 * HOUR);
  await clock.sleep(HOUR / 2);
  await first.store.close();
  start();
  await clock.sleep(HOUR);
  expect(runs).toEqual(['01-01T08:00']);
});

test.each([
  [{ cron: '61 * * * *' }, /Invalid value for minute: 61\. Use a pattern/],
  [{ cron: '0 0 31 2 *' }, /has no recurring time/],
  [{ cron: '2031-01-01T10:00:00' }, /has no recurring time/],
  [{ cron: '* * * * *', timeZone: 'Amsterdam' }, /such as Europe\/Amsterdam/],
  [{ cron: '* * * * *', every: '1h' }, /either the option "every", or the option "cron"/],
  [{ every: '1h', timeZone: 'UTC' }, /either the option "every", or the option "cron"/],
  [{}, /either the option "every", or the option "cron"/],
])('a schedule with the times %j is rejected', async (times, message) => {
  const { completion } = scheduleAt('2030-01-01T07:00Z', times as ScheduleTimes).start();
  await expect(completion).rejects.toMatchObject({ code: 'Misused', message: expect.stringMatching(message) });
});

test.each([
  ['0 3 1,15,30 * *', '2031-02-16', '2031-03-01T03:00Z'],
  ['0 9 1-7 * 1', '2031-04-01', '2031-04-01T09:00Z'],
  ['0 9 1-7 * +1', '2031-04-01', '2031-04-07T09:00Z'],
])('the first run of "%s" from %s on is at %s', (pattern, start, expected) => {
  expect(cronTimetable(pattern).msUntilNextRun(Date.parse(start))).toBe(Date.parse(expected) - Date.parse(start));
});
