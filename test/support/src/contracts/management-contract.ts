/**
 * Contract tests of job management: lookup, bulk actions, replacing, postponing, cancelling and rate limits. Q1, Q2 and
 * so on are the invariants of packages/client/src/queue/SPEC.md.
 */
import type { AttemptResult, Job, Queue, Store } from '@polder/client';
import { describe, expect } from 'vitest';
import { hasNoJob, runWorkerUntil } from './queue-contract.ts';
import {
  type ContractContext,
  createTestFunction,
  SkippingClock,
  type StartFixture,
  withLostResponses,
} from './world.ts';

const HOUR = 3_600_000;
const MISUSED = { code: 'Misused' };

type JobOptions = NonNullable<Parameters<Queue<unknown>['add']>[1]>;
type Test = ReturnType<typeof createTestFunction>;

const JOB_KINDS: readonly (readonly [name: string, options: JobOptions])[] = [
  ['plain', {}],
  ['keyed', { key: 'ann/1' }],
  ['prioritized', { priority: 'high' }],
  ['keyed, prioritized and delayed', { key: 'ann', priority: 'low', after: 1 }],
];

export function managementContract(start: StartFixture): void {
  const it = createTestFunction(start);
  for (const [kind, jobOptions] of JOB_KINDS) {
    describe(kind, () => {
      lookUpContract(it, jobOptions);
      bulkContract(it, jobOptions);
      replaceContract(it, jobOptions);
      postponeContract(it, jobOptions);
      cancelContract(it, jobOptions);
      rateLimitContract(it, jobOptions);
    });
  }
  largeBulkContract(it);
  groupContract(it);
  argumentContract(it);
}

/** Opens a client whose wall clock is `lagMs` behind. */
export function openStoreWithClockBehind(context: ContractContext, lagMs: number): Promise<Store> {
  const clock = new SkippingClock(context.world.clock);
  clock.wallMs = () => context.world.clock.wallMs() - lagMs;
  return context.open({ clock });
}

function failJob(): Promise<never> {
  return Promise.reject(new Error('no'));
}

/** Adds jobs, each with its id as its value, and runs a worker that fails them all. */
async function addFailedJobs(
  context: ContractContext,
  store: Store,
  ids: readonly string[],
  jobOptions: JobOptions = {},
): Promise<void> {
  const queue = store.queue('mail');
  await queue.addAll(ids.map((id) => ({ ...jobOptions, id, value: id })));
  await runWorkerUntil(context, store, failJob, () => hasNoJob(store), { attempts: 1, concurrency: 16 });
}

/** Runs a worker until the queue is empty, and returns the job values in start order. */
async function drain(context: ContractContext, store: Store): Promise<readonly unknown[]> {
  const values: unknown[] = [];
  await runWorkerUntil(
    context,
    store,
    ({ value }) => void values.push(value),
    () => hasNoJob(store),
  );
  return values;
}

function untilAborted({ signal }: Job<unknown>): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())));
}

function expectBetween(ms: number | undefined, fromMs: number, toMs: number): void {
  expect(ms).toBeGreaterThanOrEqual(Math.floor(fromMs));
  expect(ms).toBeLessThanOrEqual(Math.ceil(toMs));
}

function lookUpContract(it: Test, jobOptions: JobOptions): void {
  it('Q11: `get` reports each state of a job until it completes, and agrees with the list methods', async (context) => {
    const { clock } = context.world;
    const [store, observer] = [await context.open(), await context.open()];
    const queue = observer.queue('mail');
    expect(await queue.get('A/1')).toBeNull();
    const addedMs = clock.wallMs();
    await queue.add({ to: 'ann' }, { ...jobOptions, id: 'A/1', after: '1h' });
    const job = { id: 'A/1', value: { to: 'ann' }, key: jobOptions.key, priority: jobOptions.priority };
    expect(await queue.get('A/1')).toMatchObject({ ...job, state: 'delayed', attempt: 0 });
    expectBetween((await queue.get('A/1'))?.dueMs, addedMs + HOUR, clock.wallMs() + HOUR);
    await queue.reschedule('A/1', { after: 0 });
    expect(await queue.get('A/1')).toMatchObject({ ...job, state: 'waiting' });

    const snapshots: { fetchedJob: Awaited<ReturnType<typeof queue.get>>; listedStartMs: number | undefined }[] = [];
    const handler = async ({ report, attempt }: Job<unknown>): Promise<void> => {
      await report(attempt);
      snapshots.push({ fetchedJob: await queue.get('A/1'), listedStartMs: (await queue.running())[0]?.startedMs });
      throw new Error(`attempt ${attempt}`);
    };
    for (const [attempt, state] of [
      [1, 'delayed'],
      [2, 'failed'],
    ] as const) {
      const beforeMs = clock.wallMs();
      await runWorkerUntil(context, store, handler, () => snapshots.length === attempt, {
        attempts: 2,
        retry: () => '1h',
      });
      const { fetchedJob, listedStartMs } = snapshots.at(-1) ?? {};
      expect(fetchedJob).toMatchObject({
        ...job,
        state: 'running',
        attempt,
        progress: attempt,
        startedMs: listedStartMs,
      });
      expectBetween(listedStartMs, beforeMs, clock.wallMs());
      expect(await queue.get('A/1')).toMatchObject({ ...job, state, attempt, error: `attempt ${attempt}` });
      expect(await queue.reschedule('A/1', { after: 0 })).toBe(state === 'delayed');
    }
    const failedMs = (await queue.get('A/1'))?.failedMs;
    expectBetween(failedMs, snapshots.at(-1)?.listedStartMs ?? Number.NaN, clock.wallMs());
    expect(await queue.failed()).toMatchObject([{ id: 'A/1', failedMs }]);
    await queue.retry('A/1');
    expect(await queue.get('A/1')).toMatchObject({ ...job, state: 'waiting', attempt: 0 });
    await drain(context, store);
    expect(await queue.get('A/1')).toBeNull();
  });

  it('Q11: `get` finds a job by generated id, unless it is cancelled, done or in another queue', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    const [first, second] = [await queue.add(1, jobOptions), await queue.add(2, jobOptions)];
    expect([(await queue.get(first.id))?.value, (await queue.get(second.id))?.value]).toEqual([1, 2]);
    expect(await store.queue('mail/jobs').get(first.id)).toBeNull();
    await queue.cancel(first.id);
    expect(await queue.get(first.id)).toBeNull();
    const lookups: unknown[] = [];
    const handler = async ({ id, held, done }: Job<unknown>): Promise<void> => {
      await store.txn([held], [done]);
      lookups.push(await queue.get(id));
    };
    await runWorkerUntil(context, store, handler, () => lookups.length > 0);
    expect(lookups).toEqual([null]);
  });
}

function bulkContract(it: Test, jobOptions: JobOptions): void {
  it('`retryAll` requeues each failed job once, with its options, and `discardAll` frees the ids', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    const ids = ['A', 'B/2', 'Ç'];
    expect([await queue.retryAll(), await queue.discardAll()]).toEqual([0, 0]);
    await addFailedJobs(context, store, ids, jobOptions);
    for (let round = 0; round < 2; round++) {
      expect([await queue.retryAll(), await queue.retryAll(), await queue.discardAll()]).toEqual([3, 0, 0]);
      for (const id of ids) {
        expect(await queue.get(id)).toMatchObject({
          value: id,
          attempt: 0,
          key: jobOptions.key,
          priority: jobOptions.priority,
        });
      }
      expect(
        (await runWorkerUntil(context, store, failJob, () => hasNoJob(store), { attempts: 1 })).toSorted(),
      ).toEqual(ids);
    }
    expect([await queue.discardAll(), await queue.discardAll(), await queue.get('A')]).toEqual([3, 0, null]);
    expect((await queue.add('again', { ...jobOptions, id: 'A' })).isNew).toBe(true);
    expect(await drain(context, store)).toEqual(['again']);
  });
}

function largeBulkContract(it: Test): void {
  it('`olderThan` selects by failure time, and skips legacy jobs, which have no failure time', async (context) => {
    for (const [id, agoMs] of [
      ['week', 168 * HOUR],
      ['day', 24 * HOUR],
      ['now', 0],
    ] as const) {
      await addFailedJobs(context, await openStoreWithClockBehind(context, agoMs), [id]);
    }
    const store = await context.open();
    await store.put('queues/mail/failed/legacy', '{"value":1,"error":"no"}');
    const queue = store.queue('mail');
    expect(await queue.get('legacy')).toMatchObject({ state: 'failed', value: 1, error: 'no', failedMs: undefined });
    for (const count of [1, 0]) expect(await queue.discardAll({ olderThan: '2d' })).toBe(count);
    for (const count of [1, 0]) expect(await queue.retryAll({ olderThan: '1h' })).toBe(count);
    expect((await queue.failed()).map(({ id }) => id)).toEqual(['legacy', 'now']);
    expect(await queue.retryAll()).toBe(2);
    expect(await drain(context, store)).toEqual(['day', 'now', 1]);
  });

  it('Q1: concurrent bulk actions handle each failed job once, and do not touch other queues', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    await addFailedJobs(
      context,
      a,
      Array.from({ length: 300 }, (_, index) => `job ${index}`),
    );
    await a.put('queues/mail/failed/failed/other', '{"value":1,"error":"no"}');
    const queue = a.queue('mail');
    const [retriedByA, retriedByB, discarded] = await Promise.all([
      queue.retryAll(),
      b.queue('mail').retryAll(),
      queue.discardAll(),
    ]);
    expect([retriedByA + retriedByB + discarded, await queue.failed()]).toEqual([300, []]);
    const values = await drain(context, a);
    expect([values.length, new Set(values).size]).toEqual([retriedByA + retriedByB, retriedByA + retriedByB]);
    expect(await a.queue('mail/failed').failed()).toMatchObject([{ id: 'other' }]);
  });

  it('`retryAll` requeues jobs whose combined size exceeds the request limit', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    for (let index = 0; index < 8; index++) await queue.add('x'.repeat(600_000));
    await addFailedJobs(context, store, []);
    expect([await queue.retryAll(), (await queue.status()).waiting]).toEqual([8, 8]);
  });

  it('`retryAll` terminates even if a worker keeps failing the requeued jobs', async (context) => {
    const store = await context.open();
    await addFailedJobs(
      context,
      store,
      Array.from({ length: 150 }, (_, index) => `job ${index}`),
    );
    let hasEnded = false;
    const worker = runWorkerUntil(context, store, failJob, () => hasEnded, { attempts: 1, concurrency: 16 });
    const count = await store.queue('mail').retryAll();
    hasEnded = true;
    await worker;
    expect(count).toBe(150);
  });

  it('Q1: `retryAll` can be called again after a lost response, and requeues no job twice', async (context) => {
    const store = await context.open();
    await addFailedJobs(context, store, ['A', 'B'], { key: 'ann' });
    let dropsLeft = 1;
    const lossyStore = await context.open({ wrapStore: (basic) => withLostResponses(basic, () => dropsLeft-- > 0) });
    await Promise.allSettled([lossyStore.queue('mail').retryAll()]);
    await lossyStore.queue('mail').retryAll();
    expect(await drain(context, store)).toEqual(['A', 'B']);
  });
}

function replaceContract(it: Test, jobOptions: JobOptions): void {
  it('`replace` debounces: the job runs once, with the latest value and due time', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    const replace = async (value: number, extraOptions: JobOptions = {}): Promise<boolean> =>
      (await queue.add(value, { ...jobOptions, id: 'A', replace: true, ...extraOptions })).isNew;
    expect([await replace(1), await replace(2, { after: '1h' })]).toEqual([true, false]);
    const beforeMs = context.world.clock.wallMs();
    expect(await replace(3, { after: '2h' })).toBe(false);
    expect(await queue.waiting()).toMatchObject([{ id: 'A', value: 3 }]);
    expectBetween((await queue.get('A'))?.dueMs, beforeMs + 2 * HOUR, context.world.clock.wallMs() + 2 * HOUR);
    expect([await replace(4), await drain(context, store)]).toEqual([false, [4]]);
    expect([await replace(5), (await queue.add(6, { id: 'A' })).isNew]).toEqual([true, false]);
    expect(await drain(context, store)).toEqual([5]);
  });

  it('Q1: replacing a running job adds a new job, and later calls replace the new job', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    const options = { ...jobOptions, id: 'A', replace: true };
    await queue.add(1, options);
    const observations: unknown[] = [];
    const handler = async ({ value }: Job<unknown>): Promise<void> => {
      observations.push(value);
      if (value !== 1) return;
      observations.push((await queue.add(2, { ...options, after: '1h' })).isNew, (await queue.add(3, options)).isNew);
    };
    await runWorkerUntil(context, store, handler, () => hasNoJob(store));
    expect(observations).toEqual([1, true, false, 3]);
  });

  it('concurrent `replace` calls leave one job, even if responses are lost', async (context) => {
    let writes = 0;
    const [a, b] = [
      await context.open(),
      await context.open({ wrapStore: (basic) => withLostResponses(basic, () => ++writes === 2) }),
    ];
    const replace = (store: Store, value: number) =>
      store.queue('mail').add(value, { ...jobOptions, id: 'A', replace: true });
    await Promise.all([a, b, a, b, a, b].map(replace));
    expect((await a.queue('mail').status()).waiting).toBe(1);
    await b.queue('mail').addAll([7, 8, 9].map((value) => ({ ...jobOptions, value, id: 'A', replace: true })));
    expect(await drain(context, a)).toEqual([9]);
  });
}

function postponeContract(it: Test, jobOptions: JobOptions): void {
  it('Q3: a postponed job waits until it is due, and does not use up an attempt', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add(1, { ...jobOptions, id: 'A' });
    const endEvents: AttemptResult<unknown>[] = [];
    const options = { attempts: 1, onEnd: (end: AttemptResult<unknown>) => void endEvents.push(end) };
    const delays = [0, 20, HOUR];
    const beforeMs = context.world.clock.wallMs();
    await runWorkerUntil(
      context,
      store,
      (job) => job.postpone(delays.shift() ?? 0),
      () => endEvents.length === 3,
      options,
    );
    const job = await queue.get('A');
    expect(job).toMatchObject({
      state: 'delayed',
      attempt: 0,
      error: undefined,
      key: jobOptions.key,
      priority: jobOptions.priority,
    });
    expectBetween(job?.dueMs, beforeMs + HOUR, context.world.clock.wallMs() + HOUR);
    await queue.reschedule('A', { after: 0 });
    await runWorkerUntil(
      context,
      store,
      () => undefined,
      () => endEvents.length === 4,
      options,
    );
    expect(endEvents.map(({ attempt, outcome }) => `${attempt} ${outcome}`)).toEqual([
      ...Array(3).fill('1 interrupted'),
      '1 done',
    ]);
  });

  it('Q2: `postpone` neither hides an error, nor revives a job whose `done` was committed', async (context) => {
    const store = await context.open();
    await store.queue('mail').addAll(['throws', 'commits'].map((id) => ({ ...jobOptions, id, value: 1 })));
    const handler = async (job: Job<unknown>): Promise<void> => {
      job.postpone(0);
      await (job.id === 'throws' ? failJob() : store.txn([job.held], [job.done]));
    };
    expect(await runWorkerUntil(context, store, handler, () => hasNoJob(store), { attempts: 1 })).toEqual([
      'throws',
      'commits',
    ]);
    expect(await store.queue('mail').failed()).toMatchObject([{ id: 'throws' }]);
  });
}

function cancelContract(it: Test, jobOptions: JobOptions): void {
  it('cancelling a running job aborts and fences it; it is not retried, whatever its handler does', async (context) => {
    const [store, operator] = [await context.open(), await context.open()];
    const queue = operator.queue('mail');
    const ids = ['returns', 'throws', 'postpones'];
    const [outcomes, commits]: [string[], boolean[]] = [[], []];
    let runningId = '';
    const handler = async (job: Job<unknown>): Promise<void> => {
      runningId = job.id;
      if (job.id === 'last') return;
      await untilAborted(job);
      commits.push((await store.txn([job.held], [job.done])).succeeded);
      if (job.id === 'postpones') job.postpone(0);
      if (job.id === 'throws') job.signal.throwIfAborted();
    };
    await queue.addAll([...ids, 'last'].map((id) => ({ ...jobOptions, id, value: 1 })));
    const options = {
      retry: () => 0,
      onEnd: ({ id, outcome }: AttemptResult<unknown>) => void outcomes.push(`${id} ${outcome}`),
    };
    const worker = runWorkerUntil(context, store, handler, () => outcomes.length === 4, options);
    for (const id of ids) {
      await context.waitUntil(() => runningId === id);
      expect([await queue.cancel(id), await queue.cancel(id, { running: false })]).toEqual([false, false]);
      for (const isFound of [true, false]) expect(await queue.cancel(id, { running: true })).toBe(isFound);
      expect(await queue.get(id)).toBeNull();
    }
    await worker;
    expect(outcomes).toEqual([...ids.map((id) => `${id} interrupted`), 'last done']);
    expect([commits, await queue.failed(), await hasNoJob(store)]).toEqual([[false, false, false], [], true]);
  });

  it('`cancel` with `running` also removes a waiting job, but not a failed job', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await addFailedJobs(context, store, ['failed'], jobOptions);
    await queue.addAll(['A', 'B'].map((id) => ({ ...jobOptions, id, value: id })));
    for (const id of ['A', 'failed', 'unknown']) expect(await queue.cancel(id, { running: true })).toBe(id === 'A');
    expect([await drain(context, store), (await queue.failed()).length]).toEqual([['B'], 1]);
  });
}

function rateLimitContract(it: Test, jobOptions: JobOptions): void {
  it('the rate limit caps the attempts started by all workers combined, including retries', async (context) => {
    const stores = [await context.open(), await context.open(), await context.open()] as const;
    const queue = stores[0].queue('mail');
    await queue.addAll(Array.from({ length: 9 }, (_, value) => ({ ...jobOptions, value })));
    let starts = 0;
    const handler = ({ attempt }: Job<unknown>): void => {
      starts++;
      if (attempt === 1) throw new Error('no');
    };
    // The second round has new workers. Attempts started in the first round must still count against the limit.
    for (let round = 0; round < 2; round++) {
      const stop = new AbortController();
      const options = { concurrency: 4, retry: () => 0, signal: stop.signal };
      const workers = stores.map((store) =>
        store.queue('mail', { rateLimit: { limit: 5, per: '1h' } }).work(handler, options),
      );
      await context.waitUntil(() => starts >= 5);
      await context.world.clock.sleep(300);
      stop.abort();
      await Promise.all(workers);
      expect([starts, (await queue.status()).running]).toEqual([5, 0]);
    }
    expect((await drain(context, stores[0])).length).toBeGreaterThanOrEqual(7);
  });
}

function groupContract(it: Test): void {
  it("Q5: a postponed job keeps its group's slot until the job is cancelled", async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.addAll(['A', 'B', 'C'].map((id) => ({ id, value: 1, key: 'ann' })));
    const delays = [50, 50, null, HOUR];
    const handler = (job: Job<unknown>): void => {
      const delayMs = delays.shift() ?? null;
      if (delayMs !== null) job.postpone(delayMs);
    };
    const isBlocked = async () => (await queue.get('B'))?.state === 'delayed';
    expect(await runWorkerUntil(context, store, handler, isBlocked, { concurrency: 4 })).toEqual(['A', 'A', 'A', 'B']);
    await queue.cancel('B');
    expect(await runWorkerUntil(context, store, handler, () => hasNoJob(store))).toEqual(['C']);
  });

  it('`replace` can change the group and the priority, and frees the old group', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.addAll(['A', 'B'].map((id) => ({ id, value: id, key: 'ann' })));
    await queue.add('A2', { id: 'A', replace: true, key: 'bob', priority: 'low' });
    expect(await queue.get('A')).toMatchObject({ value: 'A2', key: 'bob', priority: 'low' });
    expect((await drain(context, store)).toSorted()).toEqual(['A2', 'B']);
  });
}

function argumentContract(it: Test): void {
  it('rejects invalid arguments, and changes nothing', async (context) => {
    const store = await context.open();
    await addFailedJobs(context, store, ['failed']);
    const queue = store.queue('mail');
    await queue.add(1, { id: 'A' });
    const bulkOptions = [
      null,
      '1d',
      { older: '1d' },
      { signal: true },
      ...['', '1 day', 30, -1, Number.NaN, null].map((olderThan) => ({ olderThan })),
    ];
    const calls = [
      ...['', undefined, 7].map((id) => () => queue.get(id as never)),
      ...bulkOptions.flatMap((options) => [
        () => queue.retryAll(options as never),
        () => queue.discardAll(options as never),
      ]),
      ...[true, { running: 'yes' }, { force: true }].map((options) => () => queue.cancel('A', options as never)),
      ...[{ replace: true }, { id: 'A', replace: 'yes' }].map((options) => () => queue.add(2, options as never)),
    ];
    for (const [index, call] of calls.entries()) await expect(call(), `call ${index}`).rejects.toMatchObject(MISUSED);
    const abortedOptions = { signal: AbortSignal.abort() };
    await expect(queue.retryAll(abortedOptions)).rejects.toMatchObject({ code: 'Aborted' });
    await expect(queue.discardAll(abortedOptions)).rejects.toMatchObject({ code: 'Aborted' });
    expect([await queue.waiting(), await queue.failed()]).toMatchObject([[{ id: 'A', value: 1 }], [{ id: 'failed' }]]);
  });

  it('rejects an invalid rate limit', async (context) => {
    const store = await context.open();
    const limits = [0, 1.5, '5', undefined].map((limit) => ({ limit, per: '1s' }));
    const periods = [0, -1, 'second', undefined].map((per) => ({ limit: 1, per }));
    for (const options of [
      null,
      { rate: 1 },
      ...[5, null, ...limits, ...periods].map((rateLimit) => ({ rateLimit })),
    ]) {
      expect(() => store.queue('mail', options as never), JSON.stringify(options)).toThrow(
        expect.objectContaining(MISUSED),
      );
    }
  });

  it('`postpone` throws for an invalid duration, which fails the attempt', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.addAll(['soon', -1, null].map((value) => ({ value })));
    await runWorkerUntil(
      context,
      store,
      (job) => job.postpone(job.value as never),
      () => hasNoJob(store),
      { attempts: 1 },
    );
    expect((await queue.failed()).map(({ error }) => error)).toEqual(
      Array(3).fill(expect.stringContaining('postpone')),
    );
  });
}
