import { readExpected } from '@polder/test-support/release-archives';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { Catalogue } from '../../queue-page/catalogue.ts';
import type { Job, Queue, Store } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';
import { formatTime } from '../layout/sort-keys.ts';

/**
 * The store entries of a queue, and when they were read. The queue has waiting jobs with and without group keys and
 * priorities, as well as delayed, retrying and failed jobs. One job was running when its worker died.
 */
const SECOND_LAYOUT = readExpected<{ entries: [key: string, value: string][]; capturedAtMs: number }>(
  'ed9b8186',
  'second-queue-layout',
);

const SECOND = 1_000;
const HOUR = 3_600 * SECOND;

let clock: VirtualClock;
let server: VirtualServer;
let skewMs: number;
let store: Store;
let queue: Queue<string>;

function connect(): Store {
  const member = server.connect();
  member.skewMs = skewMs;
  return withRecipes(embeddedStore(member, { clock: member.clock }), member.clock);
}

async function listKeysUnder(subPrefix: string): Promise<string[]> {
  const prefix = `queues/mail/${subPrefix}`;
  return (await store.range({ prefix })).entries.map(({ key }) => key.slice(prefix.length));
}

beforeEach(async () => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
  skewMs = SECOND_LAYOUT.capturedAtMs - clock.wallMs();
  store = connect();
  queue = store.queue('mail');
  for (const [key, value] of SECOND_LAYOUT.entries) await store.put(key, value);
});
afterEach(() => clock.stop());

test('jobs in storage layout 2 can be counted, found and changed before any worker runs (Q11)', async () => {
  expect(await queue.status()).toEqual({ waiting: 13, running: 0, isPaused: false });
  expect((await queue.waiting({ limit: 3 })).map(({ value }) => value)).toEqual(['high', 'running', 'first']);
  expect(await queue.get('A/1')).toMatchObject({ state: 'waiting', value: 'first' });
  expect(await queue.get('retried')).toMatchObject({ state: 'delayed', attempt: 1, error: 'no such address' });
  expect(await queue.get('running')).toMatchObject({ state: 'waiting', key: 'ann', attempt: 1 });
  expect(await queue.get('given up')).toMatchObject({ state: 'failed', failedMs: undefined });
  expect([await queue.cancel('cy 2'), await queue.cancel('cy 2'), await queue.cancel('retried')]).toEqual([
    true,
    false,
    true,
  ]);
  expect(await queue.reschedule('later', { after: 0 })).toBe(true);
  expect(await queue.add('first, replaced', { id: 'A/1', replace: true })).toEqual({ id: 'A/1', isNew: false });
  expect([await queue.discardAll({ olderThan: 0 }), await queue.retryAll()]).toEqual([0, 1]);
  const startedJobs: string[] = [];
  void queue.work(({ value }) => void startedJobs.push(value));
  await clock.sleep(5 * SECOND);
  expect(startedJobs.toSorted()).toEqual(
    [
      'ann 2',
      'ann 3',
      'bob 2',
      'cy 1',
      'first, replaced',
      'given up',
      'high',
      'in an hour',
      'low',
      'running',
      'second',
    ].toSorted(),
  );
});

test.each([1, 4])(
  '%i workers run old jobs in order, before newer jobs, and leave nothing behind (Q5, Q12)',
  async (workers) => {
    await queue.addAll([
      { value: 'third' },
      { value: 'ann 4', key: 'ann' },
      { value: 'bob 3', key: 'bob' },
      { value: 'cy 3', key: 'cy' },
    ]);
    const startedJobs: string[] = [];
    const handler = async ({ value, attempt }: Job<string>): Promise<void> => {
      startedJobs.push(attempt === 1 ? value : `${value}, again`);
      await clock.sleep(SECOND);
      if (value === 'ann 2' && attempt === 1) throw new Error('once');
    };
    const stop = new AbortController();
    const workerRuns = Array.from({ length: workers }, () =>
      connect().queue<string>('mail').work(handler, { signal: stop.signal }),
    );
    await clock.sleep(HOUR - 10 * SECOND);
    const filterStartedJobs = (pattern: RegExp): string[] => startedJobs.filter((value) => pattern.test(value));
    expect(filterStartedJobs(/ann|running/)).toEqual(['running, again', 'ann 2', 'ann 2, again', 'ann 3', 'ann 4']);
    expect(filterStartedJobs(/bob|retried/)).toEqual(['retried, again', 'bob 2', 'bob 3']);
    expect(filterStartedJobs(/cy/)).toEqual(['cy 1', 'cy 2', 'cy 3', 'cy later']);
    const ungrouped = filterStartedJobs(/high|first|second|third|low|hour/);
    const expected = ['high', 'first', 'second', 'third', 'low'];
    expect(workers === 1 ? ungrouped : ungrouped.toSorted()).toEqual(workers === 1 ? expected : expected.toSorted());
    await clock.sleep(15 * SECOND);
    expect(startedJobs.at(-1)).toBe('in an hour');
    stop.abort();
    await Promise.all(workerRuns);
    expect((await listKeysUnder('')).filter((key) => !key.startsWith('ids/'))).toEqual(['failed/given%20up']);
  },
);

test('the queue’s page counts the old jobs, and converts none (Q11)', async () => {
  const { revision } = server;
  expect(await new Catalogue('test', store, undefined).countAll()).toMatchObject([
    { name: 'mail', waiting: 12, running: 1, failed: 1 },
  ]);
  expect(server.revision).toBe(revision);
});

/** Adds a job to a group's old backlog, as a producer does that has not been upgraded. */
async function addOldJob(value: string, key: string, fields = {}): Promise<void> {
  const sortKey = `${formatTime(clock.wallMs() + skewMs)}-${formatTime(server.revision)}`;
  await store.put(`queues/mail/lines/${key}/${sortKey}`, JSON.stringify({ id: value, key, value, ...fields }));
}

test.each<[string, () => Promise<unknown>]>([
  ['add', () => queue.add('dee 2', { key: 'dee' })],
  ['replace', () => queue.add('dee 2', { id: 'dee 2', key: 'dee', replace: true })],
  ['a transaction', () => store.transact((transaction) => queue.add('dee 2', { key: 'dee', transaction }))],
  ['retry', () => store.put('queues/mail/failed/x', '{"key":"dee","value":"dee 2"}').then(() => queue.retry('x'))],
])('a job by %s does not overtake one that was stored in the old layout after the migration (Q5)', async (_, add) => {
  await queue.cancelAll();
  await addOldJob('dee 1', 'dee');
  await clock.sleep(10);
  await add();
  expect((await queue.waiting()).map(({ value }) => value)).toEqual(['dee 1', 'dee 2']);
});

test('a group whose long name is hashed today keeps its limit and its order (Q5, Q6)', async () => {
  await queue.cancelAll();
  const [key, turn] = ['k'.repeat(600), `${formatTime(1)}-a`];
  await store.put(`queues/mail/turns/${key}`, turn);
  const dueAt = `${formatTime(clock.wallMs() + skewMs + 5 * SECOND)}_a`;
  await store.put(`queues/mail/next/${dueAt}`, JSON.stringify({ id: '1', key, turn, value: '1' }));
  await addOldJob('2', key);
  await clock.sleep(10);
  await queue.add('3', { key });
  const startedJobs: string[] = [];
  void queue.work(({ value }) => void startedJobs.push(value), { concurrency: 4 });
  await clock.sleep(10 * SECOND);
  expect([startedJobs, await listKeysUnder('turns/')]).toEqual([['1', '2', '3'], []]);
});

test('an aborted migration stops, and an add waits for the rest beyond its default timeout', async () => {
  for (let number = 0; number < 3_000; number++) await addOldJob(`dee ${number}`, 'dee');
  const slowStore = embeddedStore(server.connect(), { clock });
  const txn = slowStore.txn.bind(slowStore);
  slowStore.txn = (...input) => clock.sleep(SECOND).then(() => txn(...input));
  const slowQueue = withRecipes(slowStore, clock).queue('mail');
  const controller = new AbortController();
  void clock.sleep(12 * SECOND).then(() => controller.abort());
  await expect(slowQueue.status({ signal: controller.signal })).rejects.toMatchObject({ code: 'Aborted' });
  await clock.sleep(HOUR / 2);
  expect((await listKeysUnder('lines/dee/')).length).toBeGreaterThan(2_000);
  await slowQueue.add('last', { key: 'dee' });
  expect([await listKeysUnder('lines/'), (await queue.status()).waiting]).toEqual([[], 3_014]);
});

test("a completed job's group slot is freed if the worker died before releasing the slot", async () => {
  const [claimListKey] = (await listKeysUnder('taken/')).filter((key) => key.endsWith('/'));
  await store.put(`queues/mail/taken/${claimListKey}1`, '');
  const startedJobs: string[] = [];
  void queue.work(({ value }) => void startedJobs.push(value));
  await clock.sleep(5 * SECOND);
  expect(startedJobs.filter((value) => /ann|running|bob/.test(value))).toEqual(['ann 2', 'ann 3']);
});

test('an old job whose backoff is cut short stays first in its group (Q5)', async () => {
  expect(await queue.reschedule('retried', { after: 0 })).toBe(true);
  const startedJobs: string[] = [];
  void queue.work(({ value }) => void startedJobs.push(value));
  await clock.sleep(5 * SECOND);
  expect(startedJobs.filter((value) => /bob|retried/.test(value))).toEqual(['retried', 'bob 2']);
});

test.each([
  ['cancel', () => queue.cancel('cy 2'), []],
  ['replace', () => queue.add('cy 4', { id: 'cy 2', key: 'cy', replace: true }), ['cy 4']],
])('%s removes all waiting jobs with the given id from both layouts (Q11)', async (_, change, remainingValues) => {
  await store.delete('queues/mail/ids/cy%202');
  await queue.add('cy 3', { id: 'cy 2' });
  await change();
  expect((await queue.waiting()).filter(({ id }) => id === 'cy 2').map(({ value }) => value)).toEqual(remainingValues);
});
