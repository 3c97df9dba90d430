/** Tests fencing. A write must have no effect if it is based on a stale read, or if its process has lost its claim. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { type VirtualProcess, VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { type Condition, put } from '../store/operations.ts';
import type { Store } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';

type Request = Parameters<VirtualProcess['propose']>[0];

let clock: VirtualClock;
let server: VirtualServer;
let stopController: AbortController;
let staleProcess: VirtualProcess;
let staleStore: Store;
let healthyStore: Store;
let delayedRequests: Request[];
let backgroundTasks: Promise<unknown>[];

const openStore = (process: VirtualProcess): Store =>
  withRecipes(embeddedStore(process, { clock: process.clock }), process.clock);

beforeEach(() => {
  clock = new VirtualClock(1);
  server = new VirtualServer(clock);
  stopController = new AbortController();
  staleProcess = server.connect();
  [staleStore, healthyStore] = [openStore(staleProcess), openStore(server.connect())];
  [delayedRequests, backgroundTasks] = [[], []];
});

afterEach(async () => {
  stopController.abort();
  staleProcess.chooseFault = () => 'none';
  staleProcess.heal();
  await Promise.all(backgroundTasks);
  clock.stop();
});

/** Holds back the next transaction of the stale process, and cuts the process off. */
function delayNextWrite(): void {
  staleProcess.chooseFault = (request) => {
    if (request.type !== 'txn' || request.success.every(({ type }) => type === 'range')) return 'none';
    if (delayedRequests.length === 0) delayedRequests.push(request);
    staleProcess.partition();
    return 'refused';
  };
}

/** Delivers the delayed transaction, and returns whether it changed the store. */
async function deliverDelayedWrite(): Promise<boolean> {
  expect(delayedRequests).toHaveLength(1);
  const revisionBefore = server.revision;
  await server.connect().propose(delayedRequests[0] as Request);
  return server.revision !== revisionBefore;
}

async function waitUntil(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await clock.sleep(100);
}

/** Whether no job is waiting, delayed or claimed. */
async function isDrained(): Promise<boolean> {
  const { entries } = await healthyStore.range({ prefix: 'queues/mail/' });
  return !entries.some(({ key }) => /^queues\/mail\/\.v3\/(data|claims)\//.test(key));
}

function startWorker(store: Store, handler: Parameters<ReturnType<Store['queue']>['work']>[0], options = {}): void {
  backgroundTasks.push(store.queue('mail').work(handler, { signal: stopController.signal, ...options }));
}

function failAttempt(): never {
  throw new Error('The attempt fails.');
}

describe('after another worker has rescued and completed a job', () => {
  const fences: Condition[] = [];

  beforeEach(async () => {
    await healthyStore.queue('mail').add('letter');
    startWorker(staleStore, ({ held }) => {
      fences.splice(0, 1, held);
      delayNextWrite();
      failAttempt();
    });
    await waitUntil(() => delayedRequests.length > 0);
    startWorker(healthyStore, () => undefined);
    await waitUntil(isDrained);
  });

  test('the late write of a failed attempt does not requeue a job that was completed meanwhile', async () => {
    expect(await deliverDelayedWrite()).toBe(false);
  });

  test('the first attempt’s fencing condition (`held`) is false', async () => {
    expect(await healthyStore.txn(fences, [put('result', 'stale')])).toMatchObject({ succeeded: false });
  });
});

test('a job is not retried if its handler commits the `done` operation and then throws', async () => {
  let attempts = 0;
  await healthyStore.queue('mail').add('letter');
  startWorker(healthyStore, async ({ held, done }) => {
    attempts++;
    await healthyStore.txn([held], [done]);
    failAttempt();
  });
  await waitUntil(isDrained);
  expect(attempts).toBe(1);
});

test('a job that completes while a rescue is in flight is not requeued', async () => {
  const deadProcess = server.connect();
  const completions: (() => Promise<unknown>)[] = [];
  const hangingJob = Promise.withResolvers<void>();
  await healthyStore.queue('mail').add('letter');
  startWorker(openStore(deadProcess), ({ held, done }) => {
    completions.push(() => healthyStore.txn([held], [done]));
    return hangingJob.promise;
  });
  await waitUntil(() => completions.length > 0);
  startWorker(staleStore, () => undefined);
  await clock.sleep(1_000);
  delayNextWrite();
  deadProcess.partition();
  await waitUntil(() => delayedRequests.length > 0);
  const completion = await completions[0]?.();
  await deliverDelayedWrite();
  const index = await healthyStore.range({ prefix: 'queues/mail/.v3/index/' });
  hangingJob.resolve();
  deadProcess.heal();
  expect([completion, index.count, await isDrained()]).toEqual([expect.objectContaining({ succeeded: true }), 0, true]);
});

test('a process that is no longer the schedule’s leader cannot record a run', async () => {
  let runs = 0;
  const errors: unknown[] = [];
  const options = {
    every: '1h',
    signal: stopController.signal,
    onError: (error: unknown) => errors.push(error),
  } as const;
  backgroundTasks.push(staleStore.schedule('report', delayNextWrite, options));
  await waitUntil(() => delayedRequests.length > 0);
  backgroundTasks.push(healthyStore.schedule('report', () => void runs++, options));
  await waitUntil(() => runs > 0);
  expect(await deliverDelayedWrite()).toBe(false);
  expect(errors).toMatchObject([{ code: 'LeaseLost' }]);
});

test('exactly one of two concurrent cancellations of a waiting job succeeds', async () => {
  await healthyStore.queue('mail').add('letter', { id: 'job' });
  const results = await Promise.all([staleStore, healthyStore].map((store) => store.queue('mail').cancel('job')));
  expect(results.filter(Boolean)).toHaveLength(1);
});

test('exactly one of two concurrent retries of a failed job succeeds', async () => {
  await healthyStore.queue('mail').add('letter', { id: 'job' });
  const workerController = new AbortController();
  startWorker(healthyStore, failAttempt, { attempts: 1, signal: workerController.signal, onEnd: () => undefined });
  await waitUntil(isDrained);
  workerController.abort();
  await Promise.all(backgroundTasks);
  const results = await Promise.all([staleStore, healthyStore].map((store) => store.queue('mail').retry('job')));
  expect(results.filter(Boolean)).toHaveLength(1);
});
