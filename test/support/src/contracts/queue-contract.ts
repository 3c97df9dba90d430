import { type Job, put, type Store, type Transaction } from '@polder/client';
import { expect } from 'vitest';
import {
  type ContractContext,
  createTestFunction,
  SkippingClock,
  type StartFixture,
  withLostResponses,
} from './world.ts';

/** Runs a worker until `isDone` returns true, and returns the job ids in start order. */
export async function runWorkerUntil(
  context: ContractContext,
  store: Store,
  handler: (job: Job<unknown>) => unknown,
  isDone: () => boolean | Promise<boolean>,
  options: object = {},
): Promise<readonly string[]> {
  const stop = new AbortController();
  const startedIds: string[] = [];
  const worker = store.queue('mail').work(
    (job) => {
      startedIds.push(job.id);
      return handler(job);
    },
    { signal: stop.signal, ...options },
  );
  await Promise.race([context.waitUntil(isDone), worker]);
  stop.abort();
  await worker;
  return startedIds;
}

/** Whether the queue `mail` has no waiting or running jobs. */
export async function hasNoJob(store: Pick<Store, 'range'>): Promise<boolean> {
  const { entries } = await store.range({ prefix: 'queues/mail/' });
  return !entries.some(({ key }) =>
    /^queues\/mail\/(\.v3\/(data|claims)|due|next|high|low|lines|taken|jobs)\//.test(key),
  );
}

async function expireDedupKeys(context: ContractContext, store: Store): Promise<void> {
  const { entries } = await store.range({ prefix: 'queues/mail/ids/' });
  for (const lease of new Set(entries.map((entry) => entry.lease))) await context.world.revoke(lease);
}

export function queueContract(start: StartFixture): void {
  const it = createTestFunction(start);

  it('each job is processed by exactly one worker', async (context) => {
    const stores = [await context.open(), await context.open(), await context.open()];
    const queue = stores[0]?.queue<number>('mail');
    for (let i = 0; i < 20; i++) await queue?.add(i);
    const doneValues: unknown[] = [];
    const handler = (job: Job<unknown>) => void doneValues.push(job.value);
    await Promise.all(
      stores.map((store) => runWorkerUntil(context, store, handler, () => hasNoJob(store), { concurrency: 2 })),
    );
    expect(doneValues.toSorted((x, y) => Number(x) - Number(y))).toEqual(Array.from({ length: 20 }, (_, i) => i));
  });

  it('a job id is deduplicated even after its job has finished', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    expect(await queue.add('x', { id: 'A/17' })).toEqual({ id: 'A/17', isNew: true });
    expect(await queue.add('x', { id: 'A/17' })).toEqual({ id: 'A/17', isNew: false });
    expect(
      await runWorkerUntil(
        context,
        store,
        () => undefined,
        () => hasNoJob(store),
      ),
    ).toEqual(['A/17']);
    expect(await queue.add('x', { id: 'A/17' })).toEqual({ id: 'A/17', isNew: false });
    expect(await hasNoJob(store)).toBe(true);
  });

  it('a job that fails is retried, and is listed with its error after the last attempt', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.add('x', { id: 'bad' });
    const attempts: number[] = [];
    const tokens: number[] = [];
    const handler = ({ attempt, token }: Job<unknown>) => {
      attempts.push(attempt);
      tokens.push(token);
      throw new Error(`no. ${attempt}`);
    };
    await runWorkerUntil(context, store, handler, async () => (await queue.failed()).length > 0, { attempts: 2 });
    expect(attempts).toEqual([1, 2]);
    expect(tokens[1]).toBeGreaterThan(tokens[0] ?? 0);
    expect(await queue.failed()).toEqual([
      {
        id: 'bad',
        handle: expect.any(String),
        value: 'x',
        error: 'no. 2',
        details: expect.any(String),
        attempts: 2,
        failedMs: expect.any(Number),
      },
    ]);
    expect([await queue.retry('bad'), await queue.retry('bad')]).toEqual([true, false]);
    expect(
      await runWorkerUntil(
        context,
        store,
        () => undefined,
        () => hasNoJob(store),
      ),
    ).toEqual(['bad']);
    expect(await queue.failed()).toEqual([]);
  });

  it("when a worker loses its lease, its job's signal is aborted and its result is ignored", async (context) => {
    const clock = new SkippingClock(context.world.clock);
    const [stalledStore, otherStore] = [await context.open({ clock }), await context.open()];
    await otherStore.queue('mail').add('x', { id: '1' });
    const events: string[] = [];
    let isTakenOver = false;
    const stalledWorker = runWorkerUntil(
      context,
      stalledStore,
      async ({ signal }) => {
        const workers = (await otherStore.range({ prefix: 'queues/mail/workers.v3/' })).entries;
        clock.skip(60_000);
        events.push(`lost ${signal.aborted}`);
        // The worker may already have revoked the lease itself.
        await context.world.revoke(workers[0]?.lease ?? 0n).catch(() => undefined);
        await context.waitUntil(() => isTakenOver);
        throw new Error('ignored');
      },
      () => isTakenOver,
    );
    await context.waitUntil(() => events.length > 0);
    const rescuingWorker = runWorkerUntil(
      context,
      otherStore,
      ({ attempt }) => {
        events.push(`attempt ${attempt}`);
        isTakenOver = true;
      },
      () => hasNoJob(otherStore),
    );
    await Promise.all([stalledWorker, rescuingWorker]);
    expect(events).toEqual(['lost true', 'attempt 2']);
    expect(await otherStore.queue('mail').failed()).toEqual([]);
  });

  it('a txn with `job.held` and `job.done` completes the job atomically with its other writes', async (context) => {
    const store = await context.open();
    await store.queue('mail').add('x');
    const handler = async ({ held, done, signal }: Job<unknown>) => {
      expect(await store.txn([held], [put('sent', 'x'), done])).toMatchObject({ succeeded: true });
      expect(await store.txn([held], [put('sent', 'twice')])).toMatchObject({ succeeded: false });
      await context.world.clock.sleep(20);
      expect(signal.aborted).toBe(false);
    };
    expect(await runWorkerUntil(context, store, handler, () => hasNoJob(store))).toHaveLength(1);
    expect((await store.get('sent')).entry?.text).toBe('x');
    expect(await store.queue('mail').failed()).toEqual([]);
  });

  it('a transaction can add or complete a job atomically with its other writes', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    const placeOrder = (id: string, isPaid: boolean) =>
      store.transact(async (t) => {
        t.put(`orders/${id}`, 'taken');
        const addResult = await queue.add(id, { transaction: t });
        if (!isPaid) throw new Error('not paid');
        return addResult;
      });
    expect(await placeOrder('1', true)).toMatchObject({ isNew: true });
    await expect(placeOrder('2', false)).rejects.toThrow('not paid');
    const invalidAdd = queue.add('3', { id: '3', transaction: store as unknown as Transaction });
    await expect(invalidAdd).rejects.toMatchObject({ code: 'Misused' });
    const handler = ({ value, held, done }: Job<unknown>) =>
      store.transact(async (t) => {
        t.include(held, done);
        t.put(`orders/${value}`, `${(await t.get(`orders/${value}`))?.text}, sent`);
      });
    expect(await runWorkerUntil(context, store, handler, () => hasNoJob(store))).toHaveLength(1);
    const { entries } = await store.range({ prefix: 'orders/' });
    expect(entries.map(({ key, text }) => [key, text])).toEqual([['orders/1', 'taken, sent']]);
    expect(await queue.failed()).toEqual([]);
  });

  it('a transaction deduplicates ids, even if another caller adds the same id concurrently', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    const addAll = (...ids: readonly string[]) =>
      store.transact(async (t) => {
        const isNewFlags: boolean[] = [];
        for (const id of ids) isNewFlags.push((await queue.add('x', { id, transaction: t })).isNew);
        if (ids.includes('C')) await queue.add('x', { id: 'C' });
        return isNewFlags;
      });
    expect(await addAll('A', 'A')).toEqual([true, false]);
    expect(await addAll('A', 'B', 'C')).toEqual([false, true, false]);
    expect(await queue.add('x', { id: 'B' })).toEqual({ id: 'B', isNew: false });
    const startedIds = await runWorkerUntil(
      context,
      store,
      () => undefined,
      () => hasNoJob(store),
    );
    expect(startedIds.toSorted()).toEqual(['A', 'B', 'C']);
  });

  for (const once of [false, true]) {
    it(`a transaction${once ? ' with `once`' : ''} can add jobs after the deduplication lease was revoked`, async (context) => {
      const store = await context.open();
      const queue = store.queue<string>('mail');
      const add = (id: string) => store.transact((t) => queue.add('x', { id, transaction: t }), { once });
      await add('A');
      const [idEntry] = (await store.range({ prefix: 'queues/mail/ids/' })).entries;
      await context.world.revoke(idEntry?.lease ?? 0n);
      expect(await add('B')).toEqual({ id: 'B', isNew: true });
    });
  }

  it('a single worker starts jobs in order, to within its concurrency limit', async (context) => {
    const store = await context.open();
    const queue = store.queue<number>('mail');
    for (let index = 0; index < 100; index++) await queue.add(index);
    const startOrder: number[] = [];
    const handler = async ({ value }: Job<unknown>): Promise<void> => {
      startOrder.push(value as number);
      await context.world.clock.sleep(5);
    };
    await runWorkerUntil(context, store, handler, () => hasNoJob(store), { concurrency: 8 });
    const overtakeCounts = startOrder.map(
      (value, index) => startOrder.slice(0, index).filter((other) => other > value).length,
    );
    expect(startOrder).toHaveLength(100);
    expect(Math.max(...overtakeCounts)).toBeLessThan(8);
  });

  it('jobs with the same key run one after the other, in the order in which they were added', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const queue = a.queue<number>('mail');
    const keys = ['ann', 'ben/1', 'cat'];
    for (let index = 0; index < 12; index++) await queue.add(index, { key: keys[index % 3] });
    await Promise.all([12, 13].map((index) => queue.add(index)));
    expect(await queue.status()).toMatchObject({ waiting: 14 });
    const runningJobs = new Set<number>();
    const finishOrder: number[] = [];
    let maxRunning = 0;
    const handler = async ({ value, attempt, held, done }: Job<unknown>): Promise<void> => {
      const index = value as number;
      if (index < 12) expect([...runningJobs].filter((other) => other < 12 && other % 3 === index % 3)).toEqual([]);
      runningJobs.add(index);
      maxRunning = Math.max(maxRunning, runningJobs.size);
      await context.waitUntil(() => maxRunning > 2);
      await context.world.clock.sleep(20);
      runningJobs.delete(index);
      if (index === 1 && attempt === 1) throw new Error('again');
      if (index === 5) await a.txn([held], [done]);
      finishOrder.push(index);
    };
    const options = { concurrency: 8 };
    await Promise.all([a, b].map((store) => runWorkerUntil(context, store, handler, () => hasNoJob(a), options)));
    const finishOrderOfGroup = (group: number) => finishOrder.filter((index) => index < 12 && index % 3 === group);
    expect([0, 1, 2].map(finishOrderOfGroup)).toEqual(
      [0, 1, 2].map((group) => [group, group + 3, group + 6, group + 9]),
    );
    expect(finishOrder).toHaveLength(14);
    expect(maxRunning).toBeGreaterThan(2);
  });

  it('jobs waiting in a group can be listed, cancelled and rescheduled, and retried jobs go last', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    for (const id of ['1', '2', '3', '4', '5']) await queue.add('x', { id, key: 'ann' });
    await queue.add('x', { id: 'later', key: 'ann', after: '1h' });
    const finishGate = Promise.withResolvers<void>();
    const startedIds: string[] = [];
    const handler = async ({ id }: Job<unknown>): Promise<void> => {
      startedIds.push(id);
      if (id === '1') await finishGate.promise;
      if (id === '2' && startedIds.filter((other) => other === '2').length === 1) throw new Error('no');
    };
    const worker = runWorkerUntil(context, store, handler, () => hasNoJob(store), { concurrency: 2, attempts: 1 });
    await context.waitUntil(() => startedIds.length > 0);
    expect((await queue.waiting()).map(({ id, key }) => [id, key])).toContainEqual(['5', 'ann']);
    expect([await queue.cancel('3'), await queue.cancel('3')]).toEqual([true, false]);
    expect(await queue.reschedule('4', { after: 0 })).toBe(true);
    expect(await queue.reschedule('later', { after: '50ms' })).toBe(true);
    finishGate.resolve();
    await worker;
    expect(startedIds).toEqual(['1', '2', '5', '4', 'later']);
    expect(await queue.failed()).toMatchObject([{ id: '2', key: 'ann' }]);
    await queue.add('x', { id: 'last', key: 'ann' });
    await queue.retry('2');
    await runWorkerUntil(context, store, handler, () => hasNoJob(store));
    expect(startedIds.slice(5)).toEqual(['last', '2']);
  });

  it('a worker survives any value that a job throws', async (context) => {
    const store = await context.open();
    const errors: Readonly<Record<string, unknown>> = {
      long: new Error('x'.repeat(2_000_000)),
      none: Object.create(null),
      text: 'no',
    };
    for (const id of Object.keys(errors)) await store.queue('mail').add('', { id });
    const fail = ({ id }: Job<unknown>): never => {
      throw errors[id];
    };
    await runWorkerUntil(context, store, fail, async () => (await store.queue('mail').failed()).length === 3, {
      attempts: 1,
    });
    const failedJobs = await store.queue('mail').failed();
    expect(failedJobs.map(({ id, error }) => [id, error.slice(0, 9)])).toEqual([
      ['long', 'xxxxxxxxx'],
      ['none', 'an error '],
      ['text', 'no'],
    ]);
    expect(await store.queue('mail').failed({ fromId: 'none', limit: 1 })).toMatchObject([{ id: 'none' }]);
  });

  it('an id stays taken beyond the deduplication window until its job has completed', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    const doneValues: unknown[] = [];
    await queue.add('waits', { id: 'A' });
    await expireDedupKeys(context, store);
    expect(await queue.add('waits too', { id: 'A' })).toEqual({ id: 'A', isNew: false });
    const handler = async ({ value }: Job<unknown>): Promise<void> => {
      doneValues.push(value, await queue.add('added meanwhile', { id: 'A' }));
    };
    await runWorkerUntil(context, store, handler, () => hasNoJob(store));
    expect(doneValues).toEqual(['waits', { id: 'A', isNew: false }]);
    expect(await queue.add('added afterwards', { id: 'A' })).toEqual({ id: 'A', isNew: true });
  });

  it('a taken id rejects only its own job of a full batch', async (context) => {
    const store = await context.open();
    const queue = store.queue<number>('mail');
    const takenIndexes = [0, 14, 16, 98, 298];
    for (const index of takenIndexes) await queue.add(-1, { id: `${index}` });
    await expireDedupKeys(context, store);
    const indexes = Array.from({ length: 300 }, (_, index) => index);
    const results = await Promise.all(
      indexes.map((index) =>
        queue.add(index, { ...(index % 2 === 0 && { id: `${index}` }), ...(index % 25 === 0 && { key: 'ann' }) }),
      ),
    );
    expect(indexes.filter((index) => !results[index]?.isNew)).toEqual(takenIndexes);
    expect(await queue.status()).toMatchObject({ waiting: indexes.length });
  });

  it('waiting jobs can be listed, counted, cancelled and rescheduled', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await store.queue('mail/due').add('of another queue');
    const nowMs = context.world.clock.wallMs();
    const { id } = await queue.add('first');
    await queue.add('second', { id: 'A' });
    await queue.add('later', { id: 'B', after: '1h' });
    await queue.add('last', { id: 'C', after: '2h' });
    const waitingValues = async () => (await queue.waiting()).map(({ value }) => value);
    expect(await waitingValues()).toEqual(['first', 'second', 'later', 'last']);
    expect(await queue.status()).toEqual({ waiting: 4, running: 0, isPaused: false });
    const [first] = await queue.waiting({ limit: 1 });
    expect(first).toMatchObject({ id, value: 'first', attempt: 0 });
    expect((await queue.waiting())[2]?.dueMs).toBeGreaterThanOrEqual(nowMs + 3_600_000);
    expect([await queue.cancel(id), await queue.cancel(id), await queue.cancel('B')]).toEqual([true, false, true]);
    expect(await queue.reschedule('A', { after: '3h' })).toBe(true);
    expect(await waitingValues()).toEqual(['last', 'second']);
    expect(await queue.reschedule('C', { after: 0 })).toBe(true);
    expect(await queue.reschedule('B', { after: 0 })).toBe(false);
    const startedIds: string[] = [];
    await runWorkerUntil(
      context,
      store,
      (job) => void startedIds.push(job.id),
      () => startedIds.length > 0,
    );
    expect([startedIds, await waitingValues()]).toEqual([['C'], ['second']]);
    expect(await queue.cancel('A')).toBe(true);
    expect(await queue.status()).toEqual({ waiting: 0, running: 0, isPaused: false });
  });

  it('a job is found by id in a long queue, even after a failed attempt', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.add('x', { id: 'A' });
    const fail = (): never => {
      throw new Error('no');
    };
    await runWorkerUntil(context, store, fail, async () => (await queue.waiting())[0]?.attempt === 1);
    expect(await queue.waiting()).toMatchObject([{ id: 'A', attempt: 1, error: 'no' }]);
    await Promise.all(Array.from({ length: 300 }, () => queue.add('many')));
    await queue.reschedule('A', { after: '1h' });
    expect((await queue.waiting({ limit: 301 })).at(-1)).toMatchObject({ id: 'A', value: 'x' });
    expect(await queue.waiting()).toHaveLength(100);
    expect([await queue.cancel('A'), (await queue.status()).waiting]).toEqual([true, 300]);
  });

  it('running jobs are listed until they end', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    for (const id of ['short', 'long']) await queue.add('x', { id });
    const finishGate = Promise.withResolvers<void>();
    const handler = ({ id }: Job<unknown>) => (id === 'long' ? finishGate.promise : undefined);
    const isOneJobLeft = async () => (await queue.running()).length === 1 && (await queue.status()).waiting === 0;
    const worker = runWorkerUntil(context, store, handler, () => hasNoJob(store), { concurrency: 2 });
    await context.waitUntil(isOneJobLeft);
    expect(await queue.running()).toEqual([
      { id: 'long', handle: expect.any(String), value: 'x', attempt: 1, startedMs: expect.any(Number) },
    ]);
    expect(await queue.cancel('long')).toBe(false);
    finishGate.resolve();
    await worker;
    expect(await queue.running()).toEqual([]);
  });

  it('while a queue is paused, no process starts a job, but running jobs finish', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const queue = a.queue<string>('mail');
    const startedIds: string[] = [];
    const finishGate = Promise.withResolvers<void>();
    const handler = async ({ id }: Job<unknown>): Promise<void> => {
      startedIds.push(id);
      if (id === 'first') await finishGate.promise;
    };
    await queue.add('x', { id: 'first' });
    const workerBeforePause = runWorkerUntil(context, a, handler, () => hasNoJob(a));
    await context.waitUntil(() => startedIds.length === 1);
    await queue.pause();
    for (const id of ['2', '3', '4']) await queue.add('x', { id });
    const workerAfterPause = runWorkerUntil(context, b, handler, () => hasNoJob(b));
    finishGate.resolve();
    await context.waitUntil(async () => (await queue.running()).length === 0);
    await context.world.clock.sleep(100);
    expect(startedIds).toEqual(['first']);
    expect(await queue.status()).toEqual({ waiting: 3, running: 0, isPaused: true });
    await queue.resume();
    await Promise.all([workerBeforePause, workerAfterPause]);
    expect(startedIds.toSorted()).toEqual(['2', '3', '4', 'first']);
    expect(await queue.status()).toEqual({ waiting: 0, running: 0, isPaused: false });
  });

  it('concurrently added jobs are each stored exactly once', async (context) => {
    const store = await context.open();
    const queue = store.queue<number>('mail');
    const [first] = [await queue.add(0, { id: '0' })];
    const addResults = await Promise.all(
      Array.from({ length: 200 }, (_, index) => queue.add(index, index % 3 === 0 ? { id: String(index % 60) } : {})),
    );
    expect(first.isNew).toBe(true);
    // 133 jobs have no id. The other 67 share 20 distinct ids, one of which was added before.
    expect(addResults.filter(({ isNew }) => isNew)).toHaveLength(133 + 19);
    const doneValues: unknown[] = [];
    await runWorkerUntil(
      context,
      store,
      ({ value }) => void doneValues.push(value),
      () => hasNoJob(store),
      { concurrency: 64 },
    );
    expect(doneValues).toHaveLength(133 + 20);
    expect(new Set(doneValues).size).toBe(133 + 20);
  });

  it('a delayed job starts only after its delay', async (context) => {
    const store = await context.open();
    const startedMs = context.world.clock.monotonicMs();
    await store.queue('mail').add('later', { after: '1s' });
    await store.queue('mail').add('now', { id: 'now' });
    const isAddedInTime = context.world.clock.monotonicMs() - startedMs < 1_000;
    const startedIds = await runWorkerUntil(
      context,
      store,
      () => undefined,
      () => hasNoJob(store),
    );
    // On a busy machine, the delayed job may be due before the other one is added.
    expect(isAddedInTime ? startedIds.slice(0, 1) : startedIds).toContain('now');
    expect(startedIds).toHaveLength(2);
    expect(context.world.clock.monotonicMs() - startedMs).toBeGreaterThanOrEqual(1_000);
  });

  it('tolerates lost responses', async (context) => {
    let calls = 0;
    const store = await context.open({ wrapStore: (store) => withLostResponses(store, () => calls++ % 2 === 0) });
    const isNewFlags: boolean[] = [];
    for (const id of ['1', '2', '3', '4']) isNewFlags.push((await store.queue('mail').add(id, { id })).isNew);
    expect(isNewFlags).toEqual([true, true, true, true]);
    const startedIds = await runWorkerUntil(
      context,
      store,
      () => undefined,
      () => hasNoJob(store),
    );
    expect(startedIds.toSorted()).toEqual(['1', '2', '3', '4']);
  });

  it('closing the store interrupts jobs without counting the attempt', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    await a.queue('mail').add('x');
    const jobStarted = Promise.withResolvers<void>();
    const worker = a.queue('mail').work(async ({ signal }) => {
      jobStarted.resolve();
      await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
    });
    await jobStarted.promise;
    await a.close();
    await worker;
    const attempts: number[] = [];
    await runWorkerUntil(
      context,
      b,
      ({ attempt }) => void attempts.push(attempt),
      () => hasNoJob(b),
    );
    expect(attempts).toEqual([1]);
  });
}
