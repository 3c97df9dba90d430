import { expect, test } from 'vitest';
import { START_WALL_MS } from '../../../test/virtual-clock.ts';
import { startVirtualStore } from '../../../test/virtual-store.ts';

const MINUTE = 60_000;
const MINUTELY = [{ every: '1m' }, { cron: '* * * * *' }];

function startSchedules() {
  const { connect, clock } = startVirtualStore();
  const dueTimesMs: number[] = [];
  const errors: unknown[] = [];
  const runFor = async (ms: number, times: (typeof MINUTELY)[number], workMs = 0) => {
    const { store } = connect();
    const work = async ({ dueMs }: { dueMs: number }) => {
      await clock.sleep(workMs);
      dueTimesMs.push(dueMs);
    };
    const signal = new AbortController();
    const onError = (error: unknown) => errors.push(error);
    const done = store.schedule('a', work, {
      ...times,
      missed: 'each',
      graceful: true,
      signal: signal.signal,
      onError,
    });
    await clock.sleep(ms);
    signal.abort();
    await done;
  };
  const getGaps = () => dueTimesMs.slice(1).map((dueMs, index) => (dueMs - Number(dueTimesMs[index])) / MINUTE);
  return { clock, runFor, getGaps, errors, dueTimesMs };
}

test.each(MINUTELY)('%o runs each tick of an outage, in order and with its own time', async (times) => {
  const { clock, runFor, getGaps, errors } = startSchedules();
  await runFor(2.5 * MINUTE, times, 7_000);
  await clock.sleep(30 * MINUTE);
  await runFor(10 * MINUTE, times, 7_000);
  expect(new Set(getGaps())).toEqual(new Set([1]));
  expect(getGaps().length).toBeGreaterThanOrEqual(41);
  expect(errors).toEqual([]);
});

test.each(MINUTELY)('%o makes up for an outage of any length', async (times) => {
  const { clock, runFor, getGaps, errors } = startSchedules();
  await runFor(1.5 * MINUTE, times);
  await clock.sleep(1_500 * MINUTE);
  await runFor(3 * MINUTE, times);
  expect(new Set(getGaps())).toEqual(new Set([1]));
  expect(getGaps().length).toBeGreaterThan(1_500);
  expect(errors).toEqual([]);
});

test('an interval that replaces a pattern makes up for the time since the last run', async () => {
  const { clock, runFor, getGaps } = startSchedules();
  await runFor(2.5 * MINUTE, { cron: '* * * * *' });
  await clock.sleep(5 * MINUTE);
  await runFor(MINUTE, { every: '1m' });
  expect(getGaps()).toEqual([1, 1, 1, 1, 1, 1, 1]);
});

test('each overdue tick of a former pattern runs, and the new pattern applies from the change on', async () => {
  const { clock, runFor, errors, dueTimesMs } = startSchedules();
  await runFor(2.5 * MINUTE, { cron: '* * * * *' });
  await clock.sleep(3 * MINUTE);
  await runFor(1.4 * MINUTE, { cron: '15 * * * * *' });
  const minutes = dueTimesMs.map((ms) => (ms - START_WALL_MS) / MINUTE);
  expect([minutes, errors]).toEqual([[1, 2, 3, 4, 5, 6.25], []]);
});

test('a new pattern applies from its first takeover, although an overdue run of the former one fails for long', async () => {
  const { store, clock } = startVirtualStore();
  const minutes: number[] = [];
  const runFor = async (ms: number, cron: string) => {
    const stop = new AbortController();
    const work = ({ dueMs }: { dueMs: number }) => {
      if (clock.wallMs() < START_WALL_MS + 8.2 * MINUTE) throw new Error('503');
      minutes.push((dueMs - START_WALL_MS) / MINUTE);
    };
    const done = store.schedule('a', work, { cron, missed: 'each', signal: stop.signal, onError() {} });
    await clock.sleep(ms);
    stop.abort();
    await done;
  };
  await runFor(5.5 * MINUTE, '5 * * * *');
  await runFor(5 * MINUTE, '* * * * *');
  expect(minutes).toEqual([5, 6, 7, 8, 9, 10]);
});
