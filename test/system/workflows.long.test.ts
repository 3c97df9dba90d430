/** Workflows on a real member: through a restore, and in large numbers. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inProcess, type Job, type Store } from '@polder/client';
import { startMember } from '@polder/server';
import { restoreMember } from '@polder/server/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { expect, onTestFinished, test } from 'vitest';

async function start(dataDirectory: string) {
  const members = await loopbackMembers(1);
  const member = await startMember({ name: 'm1', cluster: 'flows', members, dataDirectory, logLevel: 'silent' });
  const store = inProcess(member);
  const close = () => store.close().then(() => member.close());
  onTestFinished(close);
  return { member, store, close };
}

test('a restore returns a workflow to one revision, from which it runs to its end', async () => {
  const directory = temporaryDirectory();
  const runs: string[] = [];
  const work = (store: Store, name: string) =>
    void store.queue(name).work(async (job: Job<unknown>) => {
      if (name === 'payments') return job.step('pay', () => runs.push(`pay ${job.value}`) && job.value);
      await job.step('ask', () => void runs.push('ask'));
      const children = [1, 2].map((value) => ({
        queue: store.queue('payments'),
        value,
        after: (value - 1) * 3_600_000,
      }));
      return Promise.all([job.receive('early'), job.receive('late'), job.fanOut('pay', children)]);
    });
  const finish = async (store: Store, message: string) => {
    const [delayed] = await store.queue('payments').waiting();
    await store.queue('payments').reschedule(delayed?.id ?? '', { after: 0 });
    expect(await store.queue('expenses').send('A', 'late', message)).toBe(true);
    return store.queue('expenses').result('A');
  };

  const first = await start(join(directory, 'first'));
  const expenses = first.store.queue('expenses');
  await expenses.add(0, { id: 'A', keepResult: '1h' });
  await expenses.send('A', 'early', 'kept');
  for (const name of ['expenses', 'payments']) work(first.store, name);
  await waitFor('the first child to end', async () => {
    const { state, waits } = (await expenses.get('A')) ?? {};
    return state === 'delayed' && waits?.some(({ children }) => children?.ended === 1) === true;
  });
  const file = join(directory, 'backup');
  await writeFile(file, await (await fetch(`${first.member.clientUrl}/polder/snapshot`)).bytes());
  expect(await finish(first.store, 'lost')).toEqual(['kept', 'lost', [1, 2]]);
  await first.close();

  const dataDirectory = join(directory, 'second');
  await restoreMember({ file, cluster: 'flows', member: 'm1', dataDirectory });
  const { store } = await start(dataDirectory);
  for (const name of ['expenses', 'payments']) work(store, name);
  expect(await finish(store, 'sent again')).toEqual(['kept', 'sent again', [1, 2]]);
  expect(runs).toEqual(['ask', 'pay 1', 'pay 2', 'pay 2']);
});

test('100,000 suspended jobs hold no worker, and a message wakes only its own job', { timeout: 600_000 }, async () => {
  const count = 100_000;
  const { store } = await start(temporaryDirectory());
  const queue = store.queue<number, unknown>('expenses');
  let runCount = 0;
  const handler = (job: Job<number>) => {
    runCount++;
    return job.value < 0 ? 'plain' : job.receive('approval', job.value % 2 === 0 ? { timeout: '7d' } : {});
  };
  void queue.work(handler, { concurrency: 500, ttl: '5m' });
  await queue.addAll(Array.from({ length: count }, (_, value) => ({ id: `${value}`, value, keepResult: '1h' })));
  const isSuspended = async () => (await queue.status({ timeout: '1m' })).waits?.receive === count;
  await waitFor('all jobs to be suspended', isSuspended, { pollMs: 2_000, timeoutMs: 500_000 });

  runCount = 0;
  const ids = ['0', '50001', '99999'];
  for (const id of ids) await queue.send(id, 'approval', `yes to ${id}`);
  await queue.add(-1, { id: 'plain', keepResult: '1h' });
  const results = await Promise.all([...ids, 'plain'].map((id) => queue.result(id)));
  expect([results, runCount]).toEqual([[...ids.map((id) => `yes to ${id}`), 'plain'], 4]);
  expect(await queue.status()).toMatchObject({ waiting: count - 3, running: 0, waits: { receive: count - 3 } });
});
