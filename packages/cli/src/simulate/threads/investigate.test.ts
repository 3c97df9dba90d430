import { setImmediate } from 'node:timers/promises';
import { check, directWorkload, participants, scenario, type Trace } from '@polder/core/simulation';
import { investigate } from '@polder/testing';
import { expect, test } from 'vitest';
import { investigateOnThreads } from './investigate.ts';
import type { Job } from './jobs.ts';
import { ThreadFailure } from './worker-thread.ts';

const replicas = participants({
  name: 'echo',
  members: 1,
  messages: [],
  create: (self) => ({ state: {}, onStart() {}, onMessage() {}, onOperation: (id) => self.ok(id, null) }),
});
const echo = scenario({ replicas, faultPhaseUs: 200_000 })
  .workload(directWorkload('asks', 'none', ({ fresh }) => ({ f: 'ask', key: '', value: fresh() })))
  .check(
    check('Not both', (history) => ({
      result: [2, 7].every((n) => history.some(({ value }) => value === n)) ? 'invalid' : 'valid',
      sentence: 'both were asked',
    })),
  );
const trace = echo.record(1).trace as Trace;

/** Shrinks on a stand-in for a pool, whose replays finish out of order. */
async function shrinkOn(size: number, onCandidate: (candidate: Trace) => void = () => {}) {
  const counts = { started: 0, busy: 0, mostBusy: 0 };
  const pool = {
    get hasCapacity() {
      return counts.busy < size;
    },
    async run(job: Job): Promise<never> {
      if (job.type !== 'candidate') return { story: [], steps: [] } as never;
      counts.mostBusy = Math.max(counts.mostBusy, ++counts.busy);
      for (let turns = (counts.started++ * 7) % 5; turns >= 0; turns--) await setImmediate();
      counts.busy--;
      onCandidate(job.trace);
      return echo.replay(job.trace) as never;
    },
  };
  const finding = await investigateOnThreads(pool as never, { type: 'builtIn', name: 'raft' }, trace, {});
  return { ...finding, mostBusy: counts.mostBusy };
}

test.each([1, 2, 5])('%i threads are all used, and find what one thread finds', async (size) => {
  const { trace: expected, runs } = await investigate(echo, trace);
  expect(await shrinkOn(size)).toMatchObject({ trace: expected, runs, mostBusy: size });
});

test('a thread that dies stops the search only if the search needs its candidate', async () => {
  const needed = new Set<string>();
  const { trace: expected } = await shrinkOn(1, (candidate) => needed.add(JSON.stringify(candidate)));
  const dieUnless = (isNeeded: boolean) => (candidate: Trace) => {
    if (candidate !== trace && needed.has(JSON.stringify(candidate)) !== isNeeded) throw new ThreadFailure('it hangs');
  };
  expect((await shrinkOn(3, dieUnless(true))).trace).toEqual(expected);
  await expect(shrinkOn(3, dieUnless(false))).rejects.toThrow('it hangs');
});
