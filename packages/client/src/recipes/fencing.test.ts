/** Writes that are based on an outdated read, or come from a process that lost its claim, have no effect. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type Condition, put } from '../store/operations.ts';
import type { Store } from '../store/types.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { type VirtualProcess, VirtualServer } from '../testing/virtual-server.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { withRecipes } from './index.ts';

type Request = Parameters<VirtualProcess['propose']>[0];

let clock: VirtualClock;
let server: VirtualServer;
let stop: AbortController;
let staleProcess: VirtualProcess;
let stale: Store;
let healthy: Store;
let delayed: Request[];
let running: Promise<unknown>[];

const openStore = (process: VirtualProcess): Store =>
  withRecipes(embeddedStore(process, { clock: process.clock }), process.clock);

beforeEach(() => {
  clock = new VirtualClock(1);
  server = new VirtualServer(clock);
  stop = new AbortController();
  staleProcess = server.connect();
  [stale, healthy] = [openStore(staleProcess), openStore(server.connect())];
  [delayed, running] = [[], []];
});

afterEach(async () => {
  stop.abort();
  staleProcess.faultOf = () => 'none';
  staleProcess.heal();
  await Promise.all(running);
  clock.stop();
});

/** Holds back the next transaction of the stale process, and cuts the process off. */
function delayNextWrite(): void {
  staleProcess.faultOf = (request) => {
    if (request.type !== 'txn' || request.success.every(({ type }) => type === 'range')) return 'none';
    if (delayed.length === 0) delayed.push(request);
    staleProcess.cut();
    return 'refused';
  };
}

/** Delivers the delayed transaction, and returns whether it changed the store. */
async function hasDelayedWriteEffect(): Promise<boolean> {
  expect(delayed).toHaveLength(1);
  const before = server.revision;
  await server.connect().propose(delayed[0] as Request);
  return server.revision !== before;
}

async function waitUntil(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await clock.sleep(100);
}

/** Whether no job is waiting, delayed or claimed. */
async function isDrained(): Promise<boolean> {
  const { entries } = await healthy.range({ prefix: 'queues/mail/' });
  return !entries.some(({ key }) => /^queues\/mail\/\.v3\/(data|claims)\//.test(key));
}

function work(store: Store, handler: Parameters<ReturnType<Store['queue']>['work']>[0], options = {}): void {
  running.push(store.queue('mail').work(handler, { signal: stop.signal, ...options }));
}

function fail(): never {
  throw new Error('The attempt fails.');
}

describe('after another worker has rescued and completed a job', () => {
  const fences: Condition[] = [];

  beforeEach(async () => {
    await healthy.queue('mail').add('letter');
    work(stale, ({ held }) => {
      fences.splice(0, 1, held);
      delayNextWrite();
      fail();
    });
    await waitUntil(() => delayed.length > 0);
    work(healthy, () => undefined);
    await waitUntil(isDrained);
  });

  test('the late write of the failed attempt does not requeue it', async () => {
    expect(await hasDelayedWriteEffect()).toBe(false);
  });

  test('the condition `held` of the first attempt no longer holds', async () => {
    expect(await healthy.txn(fences, [put('result', 'stale')])).toMatchObject({ succeeded: false });
  });
});

test('a job that has committed `done` is not retried, even if its handler then throws', async () => {
  let attempts = 0;
  await healthy.queue('mail').add('letter');
  work(healthy, async ({ held, done }) => {
    attempts++;
    await healthy.txn([held], [done]);
    fail();
  });
  await waitUntil(isDrained);
  expect(attempts).toBe(1);
});

test('a job that completes while a rescue is in flight is not requeued', async () => {
  const deadProcess = server.connect();
  const completions: (() => Promise<unknown>)[] = [];
  const hanging = Promise.withResolvers<void>();
  await healthy.queue('mail').add('letter');
  work(openStore(deadProcess), ({ held, done }) => {
    completions.push(() => healthy.txn([held], [done]));
    return hanging.promise;
  });
  await waitUntil(() => completions.length > 0);
  work(stale, () => undefined);
  await clock.sleep(1_000);
  delayNextWrite();
  deadProcess.cut();
  await waitUntil(() => delayed.length > 0);
  const completion = await completions[0]?.();
  await hasDelayedWriteEffect();
  const index = await healthy.range({ prefix: 'queues/mail/.v3/index/' });
  hanging.resolve();
  deadProcess.heal();
  expect([completion, index.count, await isDrained()]).toEqual([expect.objectContaining({ succeeded: true }), 0, true]);
});

test('a process that has lost a schedule cannot record a run', async () => {
  let runs = 0;
  const options = { every: '1h', signal: stop.signal } as const;
  running.push(stale.schedule('report', delayNextWrite, options));
  await waitUntil(() => delayed.length > 0);
  running.push(healthy.schedule('report', () => void runs++, options));
  await waitUntil(() => runs > 0);
  expect(await hasDelayedWriteEffect()).toBe(false);
});

test('exactly one of two concurrent cancellations of a waiting job succeeds', async () => {
  await healthy.queue('mail').add('letter', { id: 'job' });
  const results = await Promise.all([stale, healthy].map((store) => store.queue('mail').cancel('job')));
  expect(results.filter(Boolean)).toHaveLength(1);
});

test('exactly one of two concurrent retries of a failed job succeeds', async () => {
  await healthy.queue('mail').add('letter', { id: 'job' });
  const failed = new AbortController();
  work(healthy, fail, { attempts: 1, signal: failed.signal });
  await waitUntil(isDrained);
  failed.abort();
  await Promise.all(running);
  const results = await Promise.all([stale, healthy].map((store) => store.queue('mail').retry('job')));
  expect(results.filter(Boolean)).toHaveLength(1);
});
