import { connect, type Queue } from '@polder/client';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { waitFor } from '@polder/test-support/waiting';
import { expect, test } from 'vitest';
import {
  abbreviate,
  type ExpectedJob,
  type ExpectedJobSteps,
  type ExpectedQueue,
  type ExpectedQueues,
} from './expected.ts';
import { startStore } from './store-cluster.ts';

const toRecorded = <Job extends { readonly value: unknown }>(job: Job) => ({
  ...job,
  value: abbreviate(JSON.stringify(job.value)),
});
const sortById = (jobs: readonly ExpectedJob[]) => jobs.toSorted((a, b) => (a.id < b.id ? -1 : 1));

/** Runs one job at a time until only `remaining` jobs are left, and returns the jobs in the order of their starts. */
async function workOff(queue: Queue<unknown>, remaining: number, isPaused = false): Promise<ExpectedJob[]> {
  const started: ExpectedJob[] = [];
  const stopController = new AbortController();
  const worker = queue.work(({ id, value, attempt }) => void started.push(toRecorded({ id, value, attempt })), {
    concurrency: 1,
    ttl: '60s',
    signal: stopController.signal,
  });
  const isDone = async () => {
    const { waiting, running } = await queue.status();
    return running === 0 && waiting <= remaining;
  };
  try {
    if (isPaused) {
      // Until its lease expires, a dead worker owns a share of the jobs, which others may overtake.
      await waitFor('the rescue of a dead worker’s jobs', async () => (await queue.status()).running === 0, {
        pollMs: 100,
      });
      await queue.resume();
    }
    await waitFor('the due jobs to finish', isDone, { pollMs: 100 });
  } finally {
    stopController.abort();
    await worker;
  }
  return started;
}

async function expectQueue(queue: Queue<unknown>, { isPaused, ready, delayed, failed, sequences }: ExpectedQueue) {
  const status = await queue.status();
  expect([status.waiting + status.running, status.isPaused]).toEqual([ready.length + delayed.length, isPaused]);
  expect(sortById((await queue.failed()).map(toRecorded))).toMatchObject(sortById(failed));

  const started = await workOff(queue, delayed.length, isPaused);
  expect(sortById(started)).toMatchObject(sortById(ready));
  for (const ids of sequences) expect(started.map(({ id }) => id).filter((id) => ids.includes(id))).toEqual(ids);

  for (const { id } of delayed) expect(await queue.reschedule(id, { after: 0 }), id).toBe(true);
  for (const { id } of failed) expect(await queue.retry(id), id).toBe(true);
  const revived = [...delayed, ...failed].map(({ id, value }) => ({ id, value }));
  expect(sortById(await workOff(queue, 0))).toMatchObject(sortById(revived));
  expect(await queue.failed()).toEqual([]);
}

test.concurrent.each(casesOf('queues'))(
  'each job of $commit runs once and in order, including delayed and failed jobs and those of a dead worker',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedQueues>(commit, part);
    await using members = await startStore(unpackPart(commit, part), expected);
    await using store = await connect([`${members[0].clientUrl}`], { prefix: expected.prefix, timeout: '60s' });
    const queues = Object.entries(expected.queues);
    expect(queues.flatMap(([, { sequences }]) => sequences)).not.toEqual([]);
    await Promise.all(queues.map(([name, queue]) => expectQueue(store.queue(name), queue)));
  },
);

test.concurrent.each(casesOf('job-steps'))(
  'a finished step of $commit does not run again',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedJobSteps>(commit, part);
    await using members = await startStore(unpackPart(commit, part), expected);
    await using store = await connect([`${members[0].clientUrl}`], { timeout: '60s' });
    const queue = store.queue('orders');
    await queue.retry('failed');
    const receipts: Record<string, string> = {};
    const stopController = new AbortController();
    const worker = queue.work(
      async (job) => {
        receipts[job.id] = await job.step('charge', () => 'a second receipt');
      },
      { signal: stopController.signal },
    );
    await waitFor('both jobs', () => Object.keys(receipts).length === 2);
    stopController.abort();
    await worker;
    expect(receipts).toEqual(expected.receipts);
  },
);
