import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;

let clock: VirtualClock;
let server: VirtualServer;

beforeEach(() => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
});
afterEach(() => clock.stop());

function connect() {
  const member = server.connect();
  return {
    member,
    queue: withRecipes(embeddedStore(member, { clock: member.clock }), member.clock).queue<string>('a'),
  };
}

/**
 * Lets a first worker start one job per value in `rescuedValues`, and partitions that worker. Then starts a second
 * worker, which rescues the jobs. On the second worker, a job runs for an hour unless its value is `short`.
 */
async function failOverToNewWorker(rescuedValues: readonly string[]) {
  const [doomedWorker, { queue }] = [connect(), connect()];
  await queue.addAll(rescuedValues.map((value) => ({ value })));
  void doomedWorker.queue.work(() => new Promise(() => undefined), { concurrency: 10, attempts: 2, ttl: '2s' });
  await clock.sleep(SECOND);
  doomedWorker.member.partition();
  const started: string[] = [];
  await queue.add('long');
  // With `attempts: 2`, each rescued job is now on its last attempt, which is the one that is quarantined.
  void queue.work(({ value }) => clock.sleep(started.push(value) && value === 'short' ? 0 : HOUR), {
    concurrency: 10,
    attempts: 2,
  });
  return { queue, started };
}

test('the last attempt of a rescued job neither waits for a long job nor holds up others (Q8)', async () => {
  const { queue, started } = await failOverToNewWorker(['rescued']);
  for (let round = 0; round < 5; round++) {
    await queue.add('short');
    await clock.sleep(2 * SECOND);
    expect(started.filter((value) => value === 'short')).toHaveLength(round + 1);
  }
  expect(started).toContain('rescued');
});

test('two rescued jobs never run their last attempts concurrently on one worker', async () => {
  const { started } = await failOverToNewWorker(['first', 'second']);
  await clock.sleep(HOUR - SECOND);
  expect(started).toEqual(['long', 'first']);
  await clock.sleep(10 * SECOND);
  expect(started).toEqual(['long', 'first', 'second']);
});
