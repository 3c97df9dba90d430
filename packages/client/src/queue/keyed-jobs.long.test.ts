/** Tests jobs that are added with a `key`. Jobs with the same key form a group, and run in order. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import type { BasicStore, Store } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { QueueControl } from './control/control.ts';
import { QueueKeys } from './layout/keys.ts';
import { SortKeyGenerator } from './layout/sort-keys.ts';

const SECOND = 1_000;

let clock: VirtualClock;
let server: VirtualServer;

beforeEach(() => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
});
afterEach(() => clock.stop());

/** Opens a store. `beforeTxn` runs before each transaction, and receives the total size of the values to write. */
function connect(beforeTxn?: (bytes: number) => Promise<void>): Store {
  const member = server.connect();
  const store = embeddedStore(member, { clock: member.clock });
  const txn = store.txn.bind(store);
  if (beforeTxn !== undefined) {
    store.txn = async (...input: Parameters<BasicStore['txn']>) => {
      const steps = input[1] as readonly { readonly value?: Uint8Array }[];
      await beforeTxn(steps.reduce((sum, { value }) => sum + (value?.length ?? 0), 0));
      return txn(...input);
    };
  }
  return withRecipes(store, member.clock);
}

const randomLatency = (): Promise<void> => clock.sleep(1 + 20 * clock.random());

test.each(['normal', 'high', 'low'] as const)(
  'an old job with %s priority starts although newer jobs were claimed first',
  async (priority) => {
    const queue = connect().queue<string>('a');
    await queue.pause();
    await queue.addAll(['ann', 'ann', 'bob', 'cy'].map((key) => ({ value: key, key, priority })));
    await clock.sleep(3_600 * SECOND);
    const startedValues: string[] = [];
    void queue.work(({ value }) => clock.sleep(startedValues.push(value) * 100));
    await clock.sleep(SECOND);
    await queue.resume();
    await clock.sleep(5 * SECOND);
    expect(startedValues.toSorted()).toEqual(['ann', 'ann', 'bob', 'cy']);
  },
);

test.each([0, 1])('keyed jobs still run while stopping worker %i finishes a long job', async (stoppingIndex) => {
  const queue = connect().queue<string>('a');
  const stop = new AbortController();
  const started: string[] = [];
  const stores = [connect(), connect()];
  await queue.add('long');
  void stores[stoppingIndex]?.queue('a').work(() => clock.sleep(600 * SECOND), { signal: stop.signal });
  await clock.sleep(SECOND);
  // The worker with the lowest lease ID is responsible for admitting grouped jobs. Run several rounds, so that this
  // role sometimes falls to the stopping worker.
  for (let round = 0; round < 8; round++) {
    const stopOther = new AbortController();
    void stores[1 - stoppingIndex]
      ?.queue<string>('a')
      .work(({ value }) => void started.push(value), { signal: stopOther.signal });
    await clock.sleep(SECOND);
    stop.abort();
    await queue.add('keyed', { key: 'ann' });
    await clock.sleep(2 * SECOND);
    expect(started).toHaveLength(round + 1);
    stopOther.abort();
  }
});

test('a key that sorts last is not starved by the backlogs of other keys', async () => {
  const queue = connect().queue<string>('a');
  await queue.add('zoe', { key: 'zoe' });
  await queue.addAll(Array.from({ length: 1_500 }, (_, index) => ({ value: 'other', key: `customer-${index % 300}` })));
  const started: string[] = [];
  void connect(randomLatency)
    .queue<string>('a')
    .work(({ value }) => void started.push(value), { concurrency: 64 });
  await clock.sleep(60 * SECOND);
  expect(started).toHaveLength(1_501);
  expect(started.indexOf('zoe')).toBeLessThan(400);
});

test('jobs with the same key start in order, even if the first write is lost', async () => {
  let writes = 0;
  const producer = connect(async () => {
    if (++writes > 1) return;
    await clock.sleep(2 * SECOND);
    throw new ClientError('Timeout', 'unknown', 'The request was lost.');
  });
  const started: number[] = [];
  void connect()
    .queue<number>('a')
    .work(({ value }) => void started.push(value));
  await clock.sleep(SECOND);
  const first = producer.queue('a').add(1, { key: 'ann' });
  await clock.sleep(SECOND);
  await Promise.all([first, producer.queue('a').add(2, { key: 'ann' })]);
  await clock.sleep(SECOND);
  expect(started).toEqual([1, 2]);
});

test('addAll skips duplicate ids without needing a write per job', async () => {
  let writes = 0;
  const queue = connect(async () => void writes++).queue<number>('a');
  const jobs = Array.from({ length: 300 }, (_, value) => ({ value, id: String(value), key: 'ann' }));
  expect(await queue.addAll(jobs.filter(({ value }) => value % 3 === 0))).toBe(100);
  expect(await queue.addAll(jobs)).toBe(200);
  expect(writes).toBeLessThan(60);
  expect((await queue.status()).waiting).toBe(300);
});

test('addAll succeeds with large jobs over a slow link', async () => {
  let linkFreeAtMs = 0;
  const queue = connect((bytes) => {
    linkFreeAtMs = Math.max(linkFreeAtMs, clock.monotonicMs()) + bytes / 1_000;
    return clock.sleep(linkFreeAtMs - clock.monotonicMs());
  }).queue('a');
  expect(await queue.addAll(Array.from({ length: 120 }, () => ({ value: 'x'.repeat(100_000) })))).toBe(120);
});

test('oldestReadyAgeMs includes a keyed job not yet seen by a worker, unless its key is busy', async () => {
  const store = connect();
  const control = new QueueControl({ store, clock }, new QueueKeys('a'), new SortKeyGenerator(clock));
  await store.queue('a').addAll([1, 2].map((value) => ({ value, key: 'ann' })));
  await clock.sleep(60 * SECOND);
  expect((await control.counts()).oldestReadyAgeMs).toBeGreaterThanOrEqual(60 * SECOND);
  const stop = new AbortController();
  void store.queue('a').work(() => clock.sleep(60 * SECOND), { signal: stop.signal });
  await clock.sleep(SECOND);
  expect((await control.counts()).oldestReadyAgeMs).toBeNull();
  stop.abort();
  await clock.sleep(120 * SECOND);
  expect((await control.counts()).oldestReadyAgeMs).toBeGreaterThanOrEqual(60 * SECOND);
});

test('concurrent add() calls with replace keep the last value, and only one reports isNew', async () => {
  const queue = connect(randomLatency).queue<number>('a');
  const added = await Promise.all(
    Array.from({ length: 1_000 }, (_, index) => queue.add(index, { id: 'draft', replace: true })),
  );
  expect(added.filter(({ isNew }) => isNew)).toHaveLength(1);
  expect(await queue.waiting()).toMatchObject([{ id: 'draft', value: 999 }]);
});

test('addAll keeps the order of a group when only some of its jobs use replace (Q5)', async () => {
  const queue = connect(randomLatency).queue<number>('a');
  const values = Array.from({ length: 300 }, (_, index) => index);
  await queue.addAll(values.map((value) => ({ value, id: `${value}`, key: 'ann', replace: value % 3 !== 1 })));
  expect((await queue.waiting({ limit: 300 })).map(({ value }) => value)).toEqual(values);
});

test.each([2, 3, 10, 100])(
  'addAll batches the jobs of %i alternating keys, even from a slow generator',
  async (keyCount) => {
    const queue = connect(randomLatency).queue<number>('a');
    async function* jobs() {
      for (let value = 0; value < 2_000; value++) {
        if (value < 2) await clock.sleep(1);
        yield { value, key: `${value % keyCount}` };
      }
    }
    const revisionBefore = server.revision;
    expect(await queue.addAll(jobs())).toBe(2_000);
    expect(server.revision - revisionBefore).toBeLessThan(40);
    const listedValues = (await queue.waiting({ limit: 2_000 }))
      .filter(({ key }) => key === '1')
      .map(({ value }) => value);
    expect(listedValues).toEqual(listedValues.toSorted((a, b) => a - b));
  },
);

test('the age of a ready job includes its time in the backlog of its group (Q11)', async () => {
  const store = connect();
  const queue = store.queue<number>('a');
  await queue.addAll(Array.from({ length: 200 }, (_, value) => ({ value, key: `${value % 2}` })));
  const waitedMs: number[] = [];
  void queue.work(() => clock.sleep(SECOND), { onEnd: (end) => void waitedMs.push(end.waitedMs) });
  await clock.sleep(60.5 * SECOND);
  const { oldestReadyAgeMs } = await new QueueControl(
    { store, clock },
    new QueueKeys('a'),
    new SortKeyGenerator(clock),
  ).counts();
  expect(oldestReadyAgeMs).toBeGreaterThanOrEqual(60 * SECOND);
  expect(waitedMs.at(-1)).toBeGreaterThanOrEqual(58 * SECOND);
});

test.each([
  ['an earlier time keeps', 0, 'aabc'],
  ['a later time forfeits', '2h', 'abca'],
])('during backoff, rescheduling a job to %s its position in the group (Q5)', async (_, after, expected) => {
  const queue = connect().queue<string>('a');
  await queue.addAll(['a', 'b', 'c'].map((id) => ({ id, value: id, key: 'ann' })));
  const started: string[] = [];
  const handler = ({ id }: { readonly id: string }): void => {
    if (started.push(id) === 1) throw new Error('once');
  };
  void queue.work(handler, { retry: () => '1h' });
  await clock.sleep(SECOND);
  expect(await queue.reschedule('a', { after })).toBe(true);
  await clock.sleep(3 * 3_600 * SECOND);
  expect(started.join('')).toBe(expected);
});

test.each([false, true])(
  'jobs with the same key start in transaction commit order (backlog: %s) (Q5)',
  async (hasBacklog) => {
    const store = connect();
    const queue = store.queue<string>('a');
    if (hasBacklog) await queue.add('earlier', { key: 'doc' });
    await store.transact(async (transaction) => {
      await queue.add('committed second', { key: 'doc', transaction });
      await clock.sleep(10);
      await store.transact((other) => queue.add('committed first', { key: 'doc', transaction: other }));
    });
    const started: string[] = [];
    void queue.work(({ value }) => started.push(value));
    await clock.sleep(SECOND);
    expect(started.slice(-2)).toEqual(['committed first', 'committed second']);
  },
);

test('a burst of overdue jobs with one key stays in order and does not delay other jobs (Q5, Q8)', async () => {
  const queue = connect().queue<string | number>('a');
  await queue.addAll(Array.from({ length: 5_000 }, (_, value) => ({ value, key: 'hot', after: SECOND })));
  await queue.add('other key', { key: 'cold', after: SECOND });
  await queue.add('no key', { after: SECOND });
  await queue.add('high', { priority: 'high', after: SECOND });
  await clock.sleep(2 * SECOND);
  const started: (string | number)[] = [];
  const slowQueue = connect(() => clock.sleep(25)).queue<string | number>('a');
  void slowQueue.work(({ value }) => started.push(value), { concurrency: 4 });
  await clock.sleep(2 * SECOND);
  expect(started).toEqual(expect.arrayContaining(['other key', 'no key', 'high']));
  const hotValues = started.filter((value) => typeof value === 'number');
  expect(hotValues).toEqual(hotValues.map((_, index) => index));
});

test('a job that falls due before its transaction commits runs after earlier jobs of its key (Q5)', async () => {
  const store = connect();
  const queue = store.queue<string>('a');
  const started: string[] = [];
  void queue.work(({ value }) => clock.sleep(200).then(() => started.push(value)));
  await store.transact(async (transaction) => {
    for (const value of ['first', 'second']) await queue.add(value, { key: 'doc', transaction });
    await queue.add('delayed', { key: 'doc', after: 10, transaction });
    await clock.sleep(100);
  });
  await clock.sleep(2 * SECOND);
  expect(started).toEqual(['first', 'second', 'delayed']);
});
