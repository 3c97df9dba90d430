/** Contract tests of job options: priorities, limits, delays, progress and batches. */

import type { AttemptResult, Job } from '@polder/client';
import { expect } from 'vitest';
import { hasNoJob, runWorkerUntil } from './queue-contract.ts';
import { createTestFunction, SkippingClock, type StartFixture } from './world.ts';

export function jobContract(start: StartFixture): void {
  const it = createTestFunction(start);

  it('jobs start in priority order, oldest first within a priority', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.add('x', { id: 'later', priority: 'high', after: '1h' });
    for (const index of [1, 2]) {
      for (const priority of ['low', 'normal', 'high'] as const)
        await queue.add('x', { id: `${priority} ${index}`, priority });
    }
    const order = ['high 1', 'high 2', 'normal 1', 'normal 2', 'low 1', 'low 2'];
    expect((await queue.waiting()).map(({ id }) => id)).toEqual([...order, 'later']);
    expect([await queue.cancel('later'), (await queue.status()).waiting]).toEqual([true, 6]);
    expect(
      await runWorkerUntil(
        context,
        store,
        () => undefined,
        () => hasNoJob(store),
      ),
    ).toEqual(order);
  });

  it("a high-priority job overtakes a busy worker's long backlog", async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.addAll(Array.from({ length: 400 }, () => ({ value: 'x' })));
    let isUrgentDone = false;
    let isUrgentAdded = false;
    const handler = async ({ id }: Job<unknown>): Promise<void> => {
      isUrgentDone ||= id === 'urgent';
      if (!isUrgentAdded) isUrgentAdded = (await queue.add('x', { id: 'urgent', key: 'ann', priority: 'high' })).isNew;
      await context.world.clock.sleep(20);
    };
    expect((await runWorkerUntil(context, store, handler, () => isUrgentDone)).indexOf('urgent')).toBeLessThan(200);
  });

  it('a job keeps its priority after a failed attempt, and after failing permanently', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.add('x', { id: 'A', priority: 'low' });
    const fail = (): Promise<never> => Promise.reject(new Error('no'));
    await runWorkerUntil(context, store, fail, async () => (await queue.waiting())[0]?.attempt === 1, {
      retry: () => '1h',
    });
    expect(await queue.waiting()).toMatchObject([{ id: 'A', priority: 'low' }]);
    await queue.reschedule('A', { after: 0 });
    await runWorkerUntil(context, store, fail, async () => (await queue.failed()).length === 1, { attempts: 2 });
    await queue.retry('A');
    expect(await queue.waiting()).toMatchObject([{ id: 'A', priority: 'low', attempt: 0 }]);
  });

  it('jobs that share a key run up to their concurrency limit, and a slow job blocks no others', async (context) => {
    const [a, b] = [await context.open(), await context.open()];
    const queue = a.queue<number>('mail');
    await queue.addAll(Array.from({ length: 12 }, (_, value) => ({ value, key: 'ann', concurrency: 3 })));
    let [active, maxActive] = [0, 0];
    const finishedValues: unknown[] = [];
    const handler = async ({ value }: Job<unknown>): Promise<void> => {
      maxActive = Math.max(maxActive, ++active);
      await context.waitUntil(() => maxActive >= 3 && (value !== 0 || finishedValues.length === 11));
      await context.world.clock.sleep(10);
      active--;
      finishedValues.push(value);
    };
    await Promise.all(
      [a, b].map((store) => runWorkerUntil(context, store, handler, () => hasNoJob(a), { concurrency: 8 })),
    );
    expect([maxActive, new Set(finishedValues).size, finishedValues.length, finishedValues.at(-1)]).toEqual([
      3, 12, 12, 0,
    ]);
  });

  it('adding to a closed store fails, and leaves no unhandled error behind', async (context) => {
    const store = await context.open();
    await store.close();
    for (const options of [{}, { id: 'A' }]) {
      await expect(store.queue('mail').add('x', options)).rejects.toMatchObject({ code: 'Closed' });
    }
  });

  it("jobs added by one process stay in order when that process's clock is set back", async (context) => {
    const clock = new SkippingClock(context.world.clock);
    const store = await context.open({ clock });
    const queue = store.queue<string>('mail');
    clock.skip(20_000);
    await queue.add('x', { id: 'first', key: 'ann' });
    clock.skip(-20_000);
    await queue.add('x', { id: 'second', key: 'ann' });
    expect(
      await runWorkerUntil(
        context,
        store,
        () => undefined,
        () => hasNoJob(store),
      ),
    ).toEqual(['first', 'second']);
  });

  it('invalid job options are rejected', async (context) => {
    const queue = (await context.open()).queue<string>('mail');
    for (const options of [{ concurrency: 2 }, { key: 'ann', concurrency: 101 }, { priority: 1 as never }]) {
      await expect(queue.add('x', options)).rejects.toMatchObject({ code: 'Misused' });
    }
  });

  it('the `retry` callback sets the backoff and decides which errors are not retried', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.addAll(['invalid', 'busy'].map((id) => ({ value: id, id })));
    const fail = ({ id }: Job<unknown>): never => {
      throw new Error(id, { cause: new RangeError('the reason') });
    };
    const retry = (error: unknown) => ((error as Error).message === 'invalid' ? null : '2h');
    const haveBothFailed = async () => (await queue.failed()).length === 1 && (await queue.waiting())[0]?.attempt === 1;
    const startedMs = context.world.clock.wallMs();
    expect(await runWorkerUntil(context, store, fail, haveBothFailed, { retry })).toEqual(['invalid', 'busy']);
    const details = expect.stringMatching(/^Error: invalid\n +at [^]*\nCaused by: RangeError: the reason/);
    expect(await queue.failed()).toMatchObject([{ id: 'invalid', error: 'invalid', attempts: 1, details }]);
    expect((await queue.waiting())[0]?.dueMs).toBeGreaterThanOrEqual(startedMs + 7_200_000);
  });

  it('a job that takes too long is aborted, and can no longer complete itself', async (context) => {
    const store = await context.open();
    const queue = store.queue<string>('mail');
    await queue.add('x');
    const jobs: Job<unknown>[] = [];
    const hang = (job: Job<unknown>) => new Promise(() => void jobs.push(job));
    const options = { timeout: '50ms', attempts: 2, retry: () => 0 };
    await runWorkerUntil(context, store, hang, async () => (await queue.failed()).length === 1, options);
    expect(jobs.map(({ signal }) => signal.reason)).toMatchObject([{ code: 'Timeout' }, { code: 'Timeout' }]);
    expect(await queue.failed()).toMatchObject([{ error: expect.stringContaining('did not finish within 50 ms') }]);
    for (const { held, done } of jobs) expect((await store.txn([held], [done])).succeeded).toBe(false);
  });

  it('other processes see the progress of a job until it ends', async (context) => {
    const [worker, observer] = [await context.open(), await context.open()];
    const queue = observer.queue<string>('mail');
    await queue.add('x', { id: 'A' });
    const observedProgress: unknown[] = [];
    const handler = async ({ report }: Job<unknown>): Promise<void> => {
      for (const progress of [{ rows: 1 }, 0.5]) {
        await report(progress);
        observedProgress.push((await queue.running())[0]?.progress);
      }
    };
    await runWorkerUntil(context, worker, handler, () => hasNoJob(observer));
    expect(observedProgress).toEqual([{ rows: 1 }, 0.5]);
  });

  it('`onEnd` is called after each attempt with its outcome', async (context) => {
    const store = await context.open();
    await store.queue<number>('mail').addAll([2, 3].map((value) => ({ value, id: `needs ${value}` })));
    const endEvents: AttemptResult<unknown>[] = [];
    const handler = ({ value, attempt }: Job<unknown>): void => {
      if (value !== attempt) throw new Error('no');
    };
    const options = { attempts: 2, retry: () => 0, onEnd: (end: AttemptResult<unknown>) => void endEvents.push(end) };
    await runWorkerUntil(context, store, handler, () => hasNoJob(store), options);
    expect(
      endEvents.map(({ id, attempt, outcome, error }) => `${id}: ${attempt} ${outcome} ${error}`).toSorted(),
    ).toEqual([
      'needs 2: 1 again Error: no',
      'needs 2: 2 done undefined',
      'needs 3: 1 again Error: no',
      'needs 3: 2 failed Error: no',
    ]);
  });

  it('`addAll` takes jobs from a generator, in order, and counts the new ones', async (context) => {
    const queue = (await context.open()).queue<number>('mail');
    await queue.add(-1, { id: 'known' });
    async function* jobs() {
      for (let value = 0; value < 1_200; value++) yield { value };
      yield { value: -1, id: 'known' };
    }
    expect(await queue.addAll(jobs())).toBe(1_200);
    const values = (await queue.waiting({ limit: 2_000 })).map(({ value }) => value);
    expect(values).toEqual(Array.from({ length: 1_201 }, (_, index) => index - 1));
  });

  it('`addAll` stops reading jobs after an error, and says that some may have been added', async (context) => {
    const queue = (await context.open()).queue<number>('mail');
    const abortController = new AbortController();
    function* generateJobs(onJob: (index: number) => object | undefined) {
      for (let index = 0; ; index++) yield { value: index, ...onJob(index) };
    }
    const invalidAdd = queue.addAll(generateJobs((index) => (index === 1 ? { id: '' } : undefined)));
    await expect(invalidAdd).rejects.toMatchObject({ code: 'Misused', outcome: 'unknown' });
    const abortedAdd = queue.addAll(
      generateJobs((index) => void (index === 3 && abortController.abort())),
      { signal: abortController.signal },
    );
    await expect(abortedAdd).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
  });
}
