import { expect, test } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

function startSchedules(cron: string) {
  const { connect, clock } = startVirtualStore();
  const dueTimesMs: number[] = [];
  const start = (skewMs: number) => {
    const { store, client } = connect();
    client.skewMs = skewMs;
    void store.schedule('a', ({ dueMs }) => void dueTimesMs.push(dueMs), { cron });
    return store;
  };
  return { clock, start, dueTimesMs };
}

test.each([30 * MINUTE, 3 * HOUR])('a process that is %i ms behind leaves a schedule to the others', async (ms) => {
  const { clock, start, dueTimesMs } = startSchedules('* * * * *');
  const first = start(0);
  await clock.sleep(MINUTE / 2);
  start(-ms);
  await clock.sleep(MINUTE);
  start(0);
  await clock.sleep(MINUTE);
  await first.close();
  await clock.sleep(3 * MINUTE);
  expect(dueTimesMs.map((dueMs) => (dueMs % HOUR) / MINUTE)).toEqual([1, 2, 3, 4, 5]);
  expect(dueTimesMs).toEqual(dueTimesMs.toSorted());
});

test('a sole successor whose clock is hours behind does not repeat a daily run', async () => {
  const { clock, start, dueTimesMs } = startSchedules('0 1 * * *');
  const first = start(0);
  await clock.sleep(1.5 * HOUR);
  await first.close();
  start(-3 * HOUR);
  await clock.sleep(27 * HOUR);
  expect(dueTimesMs.map((dueMs) => (dueMs - Number(dueTimesMs[0])) / HOUR)).toEqual([0, 24]);
});
