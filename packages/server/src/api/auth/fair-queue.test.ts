import { expect, test } from 'vitest';
import { FairQueue } from './fair-queue.ts';

/** Adds a job that records its name. */
function ask(turns: FairQueue, done: string[], who: string, name = who): Promise<void> {
  return turns.run(who, async () => {
    done.push(name);
  });
}

test('an owner with many jobs delays mainly itself, because others get the next turn', async () => {
  const [turns, done]: [FairQueue, string[]] = [new FairQueue(), []];
  const flood = Array.from({ length: 5 }, (_, n) => ask(turns, done, 'flood', `flood ${n}`));
  await Promise.all([...flood, ask(turns, done, 'ann'), ask(turns, done, 'bob')]);
  expect(done).toEqual(['flood 0', 'flood 1', 'ann', 'bob', 'flood 2', 'flood 3', 'flood 4']);
});

test('if too many jobs wait, only those of the longest queue are rejected', async () => {
  const [turns, done]: [FairQueue, string[]] = [new FairQueue(3), []];
  const messages: string[] = [];
  turns.onFull = (message) => messages.push(message);
  const flood = Array.from({ length: 9 }, (_, n) => ask(turns, done, 'flood', `flood ${n}`));
  const others = [ask(turns, done, 'ann'), ask(turns, done, 'bob')];
  const outcomes = await Promise.allSettled(flood);
  await Promise.all(others);
  const refused = outcomes.flatMap((each) => (each.status === 'rejected' ? [String(each.reason)] : []));
  expect(refused.length).toBeGreaterThan(5);
  expect(new Set(refused)).toEqual(new Set(['GrpcError: etcdserver: too many requests']));
  expect(messages).toEqual([expect.stringContaining('from "flood"')]);
});

test('a failed job does not delay others', async () => {
  const turns = new FairQueue();
  const failing = turns.run('ann', () => Promise.reject(new Error('no')));
  const after = turns.run('ann', async () => 'done');
  await expect(failing).rejects.toThrow('no');
  expect(await after).toBe('done');
});
