/** Contract tests of long-lived workflows. Q14 to Q21 are invariants of packages/client/src/queue/SPEC.md. */
import type { ClientError, Job, Store } from '@polder/client';
import { expect } from 'vitest';
import { hasNoJob, runWorkerUntil } from './queue-contract.ts';
import { createTestFunction, type StartFixture, withLostResponses } from './world.ts';

async function isDone(store: Store): Promise<boolean> {
  return (await store.queue('mail').get('A'))?.state === 'done';
}

export function historyContract(start: StartFixture): void {
  const it = createTestFunction(start);

  it('Q17: messages with ids arrive once and in order over several rounds, although responses are lost', async (context) => {
    let writeCount = 0;
    const owner = await context.open({ wrapStore: (store) => withLostResponses(store, () => ++writeCount % 5 === 0) });
    const store = await context.open();
    const queue = store.queue('mail');
    const handler = async (job: Job<unknown>) => {
      const served = job.value as unknown[];
      const next = [...served, await job.receive('command'), await job.receive('command')];
      return next.length === 6 ? next : job.continue(next);
    };
    await store.transact(async (transaction) => {
      await queue.add([], { id: 'A', keepResult: '1h', transaction });
      await queue.send('A', 'command', 1, { id: '1', transaction });
    });
    const sendOthers = async () => {
      for (const value of [2, 1, 3, 4]) await queue.send('A', 'command', value, { id: `${value}` });
      for (const value of [3, 5, 6])
        await store.transact((transaction) => queue.send('A', 'command', value, { id: `${value}`, transaction }));
    };
    await Promise.all([sendOthers(), runWorkerUntil(context, owner, handler, () => isDone(store), { attempts: 1 })]);
    expect(await queue.result('A')).toEqual([1, 2, 3, 4, 5, 6]);
  });

  it('Q20: many children store a failure at once, and their parent catches that', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add(null, { id: 'A', keepResult: '1h' });
    const children = Array.from({ length: 80 }, (_, value) => ({ queue, value, key: `${value % 2}`, concurrency: 40 }));
    const book = ({ value }: Job<unknown>) => (value === 0 ? 'booked' : Promise.reject(new Error('closed')));
    const handler = (job: Job<unknown>) =>
      job.id === 'A'
        ? job
            .fanOut('book', children, { onFailure: 'throw' })
            .catch(({ code, results }: ClientError) => [code, results?.filter(Boolean)])
        : job.step('book', () => book(job), { attempts: 1 });
    await runWorkerUntil(context, store, handler, () => isDone(store), { concurrency: 100 });
    expect([await queue.result('A'), await queue.failed()]).toEqual([['ChildFailed', ['booked']], []]);
  });

  it('Q21: a cancellation unwinds suspended children and removes the others, before their parent', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add('parent', { id: 'A' });
    const children = Array.from({ length: 90 }, (_, value) => ({ queue, value, key: 'ann', concurrency: 45 }));
    const undone: unknown[] = [];
    const handler = async (job: Job<unknown>) => {
      try {
        await (job.id === 'A' ? job.fanOut('ship', children) : job.receive('truck'));
      } finally {
        await job.step('undo', () => void undone.push(job.value));
      }
    };
    const options = { concurrency: 100 };
    await runWorkerUntil(context, store, handler, async () => (await queue.status()).waits?.receive === 45, options);
    expect(await queue.cancel('A', { unwind: true })).toBe(true);
    await runWorkerUntil(context, store, handler, () => hasNoJob(store), options);
    // A child that gets a free slot before the cancellation reaches it has begun, and unwinds too.
    expect(undone).toEqual(expect.arrayContaining(children.slice(0, 45).map(({ value }) => value)));
    expect([undone.at(-1), new Set(undone).size, await queue.failed()]).toEqual(['parent', undone.length, []]);
  });
}
