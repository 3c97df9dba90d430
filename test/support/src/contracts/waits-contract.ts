/** Contract tests of a job's waits. Q16 to Q19 are invariants of packages/client/src/queue/SPEC.md. */
import type { Job, Store } from '@polder/client';
import { expect } from 'vitest';
import { runWorkerUntil } from './queue-contract.ts';
import { createTestFunction, type StartFixture, withLostResponses } from './world.ts';

async function isDone(store: Store): Promise<boolean> {
  return (await store.queue('mail').get('A'))?.state === 'done';
}

export function waitsContract(start: StartFixture): void {
  const it = createTestFunction(start);

  for (const losesResponses of [false, true]) {
    const condition = losesResponses ? 'although responses are lost' : 'on one slot';
    it(`Q16 to Q19: a job receives, sleeps, joins its children and keeps its result, ${condition}`, async (context) => {
      let writeCount = 0;
      const shouldDrop = () => losesResponses && ++writeCount % 5 === 0;
      const owner = await context.open({ wrapStore: (store) => withLostResponses(store, shouldDrop) });
      const store = await context.open();
      const queue = store.queue('mail');
      const childRuns: unknown[] = [];
      const handler = async (job: Job<unknown>) => {
        if (job.id !== 'A') return childRuns.push(job.value) && Number(job.value) * 2;
        const approval = await job.receive('approval', { timeout: '1h' });
        await job.sleep('cool-off', 50);
        const children = [1, 2, 3].map((value) => ({ queue: owner.queue('mail'), value }));
        return { approval, sums: await job.fanOut('pay', children) };
      };
      await queue.add(0, { id: 'A', key: 'ann', keepResult: '1h' });
      const result = queue.result('A');
      await runWorkerUntil(context, owner, handler, async () => (await queue.status()).waits !== undefined);
      expect(await queue.get('A')).toMatchObject({ state: 'delayed', waits: [{ name: 'approval', type: 'receive' }] });
      expect([await queue.send('A', 'approval', 'yes'), await queue.send('A', 'approval', 'no')]).toEqual([
        true,
        false,
      ]);
      await runWorkerUntil(context, owner, handler, () => isDone(store), { attempts: 1 });
      expect(await result).toEqual({ approval: 'yes', sums: [2, 4, 6] });
      expect(childRuns.toSorted()).toEqual([1, 2, 3]);
      expect(await queue.status()).toEqual({ waiting: 0, running: 0, isPaused: false });
    });
  }

  it('Q18: the largest fanOut fits one transaction, even with many groups', async (context) => {
    const store = await context.open();
    const payments = store.queue('payments');
    await store.queue('mail').add(0, { id: 'A' });
    const children = Array.from({ length: 1_000 }, (_, value) => ({
      queue: payments,
      value,
      key: `payee ${value % 200}`,
    }));
    const hasEnded = async () => (await store.queue('mail').get('A'))?.state.match(/delayed|failed/) != null;
    await runWorkerUntil(context, store, (job) => job.fanOut('pay', children), hasEnded, { attempts: 1 });
    expect(await store.queue('mail').failed()).toEqual([]);
    expect(await payments.status()).toMatchObject({ waiting: 1_000 });
  });

  it('Q18: many grouped children are dead-lettered, retried and discarded together', async (context) => {
    const store = await context.open();
    const queue = store.queue('mail');
    await queue.add('parent', { id: 'A' });
    const children = Array.from({ length: 80 }, (_, value) => ({ queue, value, key: `${value % 2}`, concurrency: 40 }));
    const handler = (job: Job<unknown>) => (job.id === 'A' ? job.fanOut('pay', children) : Promise.reject(new Error()));
    const failUntil = (count: number) => {
      const hasFailed = async () => (await queue.failed()).length === count;
      return runWorkerUntil(context, store, handler, hasFailed, { attempts: 1, concurrency: 100 });
    };
    await failUntil(80);
    expect((await queue.status()).failedChildren).toHaveLength(80);
    expect([await queue.retryAll(), (await queue.status()).failedChildren]).toEqual([80, undefined]);
    await failUntil(80);
    expect(await queue.discardAll()).toBe(80);
    await failUntil(1);
    expect(await queue.failed()).toMatchObject([{ id: 'A', error: expect.stringContaining('discarded') }]);
  });
}
