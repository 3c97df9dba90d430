/** Contract tests of a job's steps. Q14 and Q15 are invariants of packages/client/src/queue/SPEC.md. */
import type { AttemptResult, Job, Store } from '@polder/client';
import { expect } from 'vitest';
import { hasNoJob, runWorkerUntil } from './queue-contract.ts';
import { type ContractContext, createTestFunction, type StartFixture } from './world.ts';

type Test = ReturnType<typeof createTestFunction>;

export function stepsContract(start: StartFixture): void {
  const it = createTestFunction(start);
  replayContract(it);
  failureContract(it);
  begunJobContract(it);
}

/** Runs one attempt of the job `A`, which is also its last, and resolves with how it ended. */
async function runOnce(
  context: ContractContext,
  store: Store,
  handler: (job: Job<unknown>) => unknown,
): Promise<AttemptResult<unknown> | undefined> {
  const ends: AttemptResult<unknown>[] = [];
  const options = { attempts: 1, onEnd: (end: AttemptResult<unknown>) => ends.push(end) };
  await runWorkerUntil(context, store, handler, () => ends.length > 0, options);
  return ends[0];
}

function replayContract(it: Test): void {
  it('Q14: a finished step never runs again, in a later attempt or after `retry`', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add({ items: [] }, { id: 'A', key: 'ann' });
    const runs: string[] = [];
    const results: unknown[] = [];
    const shippingKeys: string[] = [];
    const handler = async (job: Job<unknown>) => {
      const date = job.step('date', () => runs.push('date') && new Date(0));
      const count = job.transact('count', async (t) => {
        const next = Number((await t.get('count'))?.text ?? 0) + 1;
        t.put('count', String(next));
        return next;
      });
      results.push(await Promise.all([date, count]));
      Object.assign(job.value as object, { items: ['changed'] });
      await job.step('ship', ({ idempotencyKey }) => {
        if (shippingKeys.push(idempotencyKey) < 3) throw new Error('closed');
      });
    };
    await runWorkerUntil(context, store, handler, () => hasNoJob(store), { attempts: 2, retry: () => 0 });
    const failed = await queue.get('A');
    expect(failed).toMatchObject({ state: 'failed', error: 'closed', value: { items: [] } });
    expect(failed?.steps?.map(({ name }) => name).toSorted()).toEqual(['count', 'date']);
    await queue.retry('A');
    await runWorkerUntil(context, store, handler, () => hasNoJob(store));
    expect(results).toEqual(Array.from({ length: 3 }, () => ['1970-01-01T00:00:00.000Z', 1]));
    expect([runs, (await store.get('count')).entry?.text, await queue.get('A')]).toEqual([['date'], '1', null]);
    expect(new Set(shippingKeys).size).toBe(1);
  });

  it('Q14: three steps in sequence take four commits', async (context) => {
    const store = await context.open();
    await store.put('count', '');
    await store.queue('mail').add(0, { id: 'A' });
    let versions: number[] = [];
    await runOnce(context, store, async (job) => {
      await job.step('first', () => 1);
      await job.transact('second', (t) => t.put('count', '1'));
      await job.step('third', () => 3);
      versions = (await store.range({ prefix: 'queues/mail/.v3/data/' })).entries.map(({ version }) => version);
    });
    expect(versions).toEqual([1 + 4]);
  });
}

function failureContract(it: Test): void {
  it('Q14: a step that postpones its job is not stored as finished', async (context) => {
    const store = await context.open();
    await store.queue('mail').add(1, { id: 'A' });
    const end = await runOnce(context, store, async (job) => {
      await job.step('first', () => 1);
      await job.step('charge', () => job.postpone(50));
    });
    expect(end).toMatchObject({ outcome: 'failed', error: { code: 'Misused' } });
    expect((await store.queue('mail').get('A'))?.steps).toEqual([{ name: 'first', value: 1 }]);
  });

  it('Q14: a step that throws fails the attempt although the handler catches it, and says so', async (context) => {
    const store = await context.open();
    await store.queue('mail').add(0, { id: 'A' });
    const error = new Error('the connection was reset');
    let refunds = 0;
    const end = await runOnce(context, store, async (job) => {
      try {
        await job.step('ship', () => Promise.reject(error));
      } catch {
        await job.step('refund', () => refunds++).catch(() => undefined);
      }
    });
    expect([refunds, end?.outcome, end?.error]).toEqual([0, 'failed', error]);
    expect((await store.queue('mail').get('A'))?.error).toMatch(/"ship" threw.*return a refusal.*connection was reset/);
  });

  const misuses: Record<string, (job: Job<unknown>) => Promise<unknown>> = {
    'a name that is used twice': (job) => job.step('a', () => 1).then(() => job.step('a', () => 2)),
    'a result that JSON would drop': (job) => job.step('a', () => new Map([[1, 2]])),
    'a result that is too large': (job) => job.step('a', () => 'x'.repeat(70_000)),
    'a 201st step': (job) => Promise.all(Array.from({ length: 201 }, (_, index) => job.step(`${index}`, () => 1))),
    'a step after postpone': (job) => {
      job.postpone(0);
      return job.step('a', () => 1);
    },
    'a step after job.done': (job) => job.transact('a', (t) => t.include(job.done)).then(() => job.step('b', () => 1)),
  };
  for (const [name, misuse] of Object.entries(misuses)) {
    it(`Q14: ${name} fails the attempt`, async (context) => {
      const store = await context.open();
      await store.queue('mail').add(0, { id: 'A' });
      const end = await runOnce(context, store, (job) => misuse(job).catch(() => undefined));
      expect(end).toMatchObject({ outcome: 'failed', error: { code: 'Misused' } });
    });
  }
}

function begunJobContract(it: Test): void {
  const leaveHalfDone: Record<string, (context: ContractContext, store: Store) => Promise<unknown>> = {
    postponed: (context, store) =>
      runOnce(context, store, (job) => job.step('charge', () => 1).then(() => job.postpone('1h'))),
    retried: async (context, store) => {
      await runOnce(context, store, (job) => job.step('charge', () => Promise.reject(new Error('no'))));
      await store.queue('mail').retry('A');
    },
  };
  for (const [name, leave] of Object.entries(leaveHalfDone)) {
    it(`Q15: only \`cancel\` with \`running\` removes a ${name} job that has begun a step`, async (context) => {
      const store = await context.open();
      const queue = store.queue('mail');
      await queue.add('old', { id: 'A' });
      await leave(context, store);
      expect([await queue.cancel('A'), await queue.cancelAll()]).toEqual([false, 0]);
      expect(await queue.add('new', { id: 'A', replace: true })).toEqual({ id: 'A', isNew: true });
      expect((await queue.waiting()).map(({ value }) => value).toSorted()).toEqual(['new', 'old']);
      expect(await queue.cancel('A')).toBe(true);
      expect(await queue.waiting()).toMatchObject([{ value: 'old', steps: expect.any(Array) }]);
      expect([await queue.cancel('A', { running: true }), await queue.waiting()]).toEqual([true, []]);
    });
  }

  for (const moment of ['before', 'after']) {
    it(`Q15: a running job that is replaced ${moment} its first step is still retried`, async (context) => {
      const store = await context.open();
      const queue = store.queue('mail');
      await queue.add('old', { id: 'A' });
      const finished: unknown[] = [];
      const handler = async (job: Job<unknown>) => {
        const isFirst = job.value === 'old' && job.attempt === 1;
        const replace = () => queue.add('new', { id: 'A', replace: true });
        if (isFirst && moment === 'before') await replace();
        await job.step('charge', () => 1);
        if (isFirst && moment === 'after') await replace();
        if (isFirst) throw new Error('once');
        finished.push(job.value);
      };
      await runWorkerUntil(context, store, handler, () => hasNoJob(store), { retry: () => 0 });
      expect(finished.toSorted()).toEqual(['new', 'old']);
    });
  }
}
