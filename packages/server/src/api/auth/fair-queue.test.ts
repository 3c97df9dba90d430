import { expect, test } from 'vitest';
import { FairQueue } from './fair-queue.ts';

/** Adds a job that records its name. */
function enqueue(queue: FairQueue, completedJobs: string[], owner: string, name = owner): Promise<void> {
  return queue.run(owner, async () => {
    completedJobs.push(name);
  });
}

test('owners are served round-robin, so one owner’s backlog barely delays the others', async () => {
  const [queue, completedJobs]: [FairQueue, string[]] = [new FairQueue(), []];
  const flood = Array.from({ length: 5 }, (_, n) => enqueue(queue, completedJobs, 'flood', `flood ${n}`));
  await Promise.all([...flood, enqueue(queue, completedJobs, 'ann'), enqueue(queue, completedJobs, 'bob')]);
  expect(completedJobs).toEqual(['flood 0', 'flood 1', 'ann', 'bob', 'flood 2', 'flood 3', 'flood 4']);
});

test('on overflow, only jobs in the longest queue are rejected', async () => {
  const [queue, completedJobs]: [FairQueue, string[]] = [new FairQueue(3), []];
  const messages: string[] = [];
  queue.onFull = (message) => messages.push(message);
  const flood = Array.from({ length: 9 }, (_, n) => enqueue(queue, completedJobs, 'flood', `flood ${n}`));
  const others = [enqueue(queue, completedJobs, 'ann'), enqueue(queue, completedJobs, 'bob')];
  const outcomes = await Promise.allSettled(flood);
  await Promise.all(others);
  const rejectionReasons = outcomes.flatMap((each) => (each.status === 'rejected' ? [String(each.reason)] : []));
  expect(rejectionReasons.length).toBeGreaterThan(5);
  expect(new Set(rejectionReasons)).toEqual(new Set(['GrpcError: etcdserver: too many requests']));
  expect(messages).toEqual([expect.stringContaining('from "flood"')]);
});

test('a failed job does not delay others', async () => {
  const queue = new FairQueue();
  const failing = queue.run('ann', () => Promise.reject(new Error('no')));
  const nextJob = queue.run('ann', async () => 'done');
  await expect(failing).rejects.toThrow('no');
  expect(await nextJob).toBe('done');
});
