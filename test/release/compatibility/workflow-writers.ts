/** Writes the parts with workflows in flight. See `part-writers.ts`. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AddOptions, connect, type Job, type RemoteStore } from '@polder/client';
import { waitFor } from '@polder/test-support/waiting';
import type { ExpectedWorkflows, StoreSetup } from './expected.ts';
import { mapToRecord, startStore } from './store-cluster.ts';
import {
  createHandler,
  openQueues,
  type WorkflowEnvironment,
  type WorkflowQueue,
  withWorker,
} from './workflow-program.ts';

const SETUP = { options: { cluster: 'workflows' }, names: ['m1'] };
/**
 * The writer's clock is set back to this date. So whenever the archive is opened, a deadline after `NEAR_MS` has
 * passed, and a deadline after `FAR_MS`, which is over 3,000 years, has not.
 */
const WRITTEN_AT_MS = Date.UTC(2020, 0, 1);
const NEAR_MS = 3_600_000;
const FAR_MS = 10 ** 14;

/** The jobs that begin in the queue `orders`. Most have no `keepResult`, without which steps are stored without times. */
const ORDERS: Readonly<Record<string, AddOptions>> = {
  'overdue sleep': {},
  'long sleep': {},
  'no timeout': {},
  'open timeout': { keepResult: `${FAR_MS}ms` },
  'overdue timeout': {},
  'timely message': {},
  'overdue race': {},
  'open race': {},
  'decided race': {},
  'unread message': {},
  parent: { keepResult: `${FAR_MS}ms` },
  'joined parent': {},
  keyed: { key: 'ann' },
  follower: { key: 'ann' },
  urgent: { priority: 'high' },
  'dormant wait': {},
  retrying: {},
  'dead letter': {},
  'kept result': { keepResult: `${FAR_MS}ms` },
  'expired result': { keepResult: `${NEAR_MS}ms` },
};

async function startEmptyStore(directory: string): Promise<RemoteStore> {
  const [{ clientUrl }] = await startStore(directory, SETUP);
  return connect([`${clientUrl}`], { timeout: '60s' });
}

/** Runs a worker until `count` attempts have ended. The job `retrying` is retried, and other failures are final. */
function runAttempts(queue: WorkflowQueue, handler: (job: Job<string>) => unknown, count: number): Promise<void> {
  let endedCount = 0;
  return withWorker(queue, handler, () => waitFor(`${count} attempts`, () => endedCount === count), {
    retry: (error) => ((error as { path?: string }).path === 'retrying/flaky' ? NEAR_MS : null),
    onEnd: () => void endedCount++,
  });
}

/** Leaves the member and the worker of `exports` running, so that the worker dies in the middle of a step. */
export async function writeWorkflows(directory: string): Promise<ExpectedWorkflows> {
  const readRealClock = Date.now;
  const offsetMs = readRealClock() - WRITTEN_AT_MS;
  const earlyClock = mock.method(Date, 'now', () => readRealClock() - offsetMs);
  const store = await startEmptyStore(directory);
  const queues = openQueues(store);
  const { orders, parts, exports } = queues;
  const idempotencyKeys: Record<string, string> = {};
  const environment: WorkflowEnvironment = {
    nearMs: NEAR_MS,
    farMs: FAR_MS,
    callsDormantWait: true,
    runStep(path, idempotencyKey) {
      idempotencyKeys[path] = idempotencyKey;
      // The queue stores the stack, which must not name the paths of this machine.
      if (path.endsWith('/flaky')) throw Object.assign(new Error('out of stock'), { stack: '', path });
      return path.endsWith('/slow') ? new Promise(() => undefined) : 'old';
    },
  };
  const handler = createHandler(parts, environment);

  for (const [id, options] of Object.entries(ORDERS)) await orders.add(id, { ...options, id });
  for (const id of ['decided race', 'unread message', 'dead letter']) assert(await orders.send(id, 'early', 'early'));
  // Every job but `follower` runs once.
  await runAttempts(orders, handler, Object.keys(ORDERS).length - 1);
  environment.callsDormantWait = false;
  assert(await orders.reschedule('dormant wait', { after: 0 }));
  await runAttempts(orders, handler, 1);

  // From here on `orders` has no worker, so nothing wakes `timely message` and `joined parent`.
  assert(await orders.send('timely message', 'answer', 'in time'));
  await orders.add('not begun', { id: 'not begun', keepResult: `${FAR_MS}ms` });
  await runAttempts(parts, handler, 4);
  const children = [...(await parts.waiting()), ...(await parts.failed())];
  const childIds = Object.fromEntries(children.map(({ value, id }) => [value, id]));
  assert(await parts.reschedule(`${childIds['waiting child']}`, { after: 0 }));

  await exports.add('dead worker', { id: 'dead worker' });
  void exports.work(handler, { ttl: '5s' });
  await waitFor('the slow step', () => 'dead worker/slow' in idempotencyKeys);
  await waitFor('the wait beside that step', async () => (await exports.get('dead worker'))?.waits !== undefined);
  const { entries } = await store.range({ prefix: 'queues/orders/.v3/data/dormant' });
  assert(entries[0]?.text.includes('isDormant'), 'The wait is not dormant.');

  earlyClock.mock.restore();
  const describe = (queue: WorkflowQueue, ids: readonly string[]) =>
    mapToRecord(ids, async (id) => {
      const job = await queue.get(id);
      return job && { ...job, handle: undefined };
    });
  const jobs = {
    orders: await describe(orders, [...Object.keys(ORDERS), 'not begun']),
    parts: await describe(parts, Object.values(childIds)),
    exports: await describe(exports, ['dead worker']),
  };
  return { ...SETUP, jobs, childIds, idempotencyKeys };
}

/** The handler awaits a timer outside a step and beside an open wait, from which 0.10.0 learns a `patienceMs`. */
export async function writeJobPatience(directory: string): Promise<StoreSetup> {
  const store = await startEmptyStore(directory);
  const { orders } = openQueues(store);
  await orders.add('patient', { id: 'patient', keepResult: `${FAR_MS}ms` });
  const handler = async (job: Job<string>) => {
    const answer = job.receive('answer');
    await sleep(500);
    await job.step('ask', () => 'old');
    await answer;
  };
  const isSuspendedAfterStep = async () => {
    const job = await orders.get('patient');
    return job?.state === 'delayed' && job.steps?.length === 1;
  };
  await withWorker(orders, handler, () => waitFor('the suspension after the step', isSuspendedAfterStep));
  const { entries } = await store.range({ prefix: 'queues/orders/.v3/data/' });
  assert(entries[0]?.text.includes('patienceMs'), 'The job has no patienceMs.');
  return SETUP;
}
