/**
 * Tests rate limits, and checks random queue management calls against a model. These tests need virtual time, so they
 * cannot be part of the contract tests.
 */
import { ContractContext } from '@polder/test-support/contracts/world';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { createVirtualWorld } from '../../../test/worlds.ts';
import type { AttemptResult, Job, Queue } from '../../store/types.ts';

const SECOND = 1_000;

test.each([
  { limit: 1, perMs: SECOND, workers: 1, concurrency: 1, keys: 0, jobMs: 0 },
  { limit: 10, perMs: SECOND, workers: 4, concurrency: 4, keys: 0, jobMs: 10 },
  { limit: 10, perMs: 5 * SECOND, workers: 3, concurrency: 1, keys: 0, jobMs: 700 },
  { limit: 7, perMs: 60 * SECOND, workers: 8, concurrency: 2, keys: 3, jobMs: 100 },
  { limit: 200, perMs: 10 * SECOND, workers: 2, concurrency: 16, keys: 20, jobMs: 0 },
])(
  'a rate limit holds in every window, and throughput stays close to it: %j',
  async ({ limit, perMs, workers, concurrency, keys, jobMs }) => {
    const context = new ContractContext(await createVirtualWorld());
    onTestFinished(() => context.close());
    const { clock } = context.world;
    const WINDOWS = 6;
    const jobs = Array.from({ length: WINDOWS * limit }, (_, value) =>
      keys === 0 ? { value } : { value, key: `key ${value % keys}` },
    );
    const producer = (await context.open()).queue('mail');
    const startTimesMs: number[] = [];
    const handler = async (): Promise<void> => {
      startTimesMs.push(clock.monotonicMs());
      await clock.sleep(jobMs);
    };
    const stop = new AbortController();
    const workerRuns = Array.from({ length: workers }, async () => {
      const queue = (await context.open()).queue('mail', { rateLimit: { limit, per: perMs } });
      await queue.work(handler, { concurrency, signal: stop.signal });
    });
    // Leave the workers idle first: unused permits must not accumulate into a burst.
    await clock.sleep(2.9 * perMs);
    await producer.addAll(jobs);
    await clock.sleep(1.5 * WINDOWS * perMs);
    stop.abort();
    await Promise.all(workerRuns);
    expect(startTimesMs).toHaveLength(jobs.length);
    const spansMs = startTimesMs.slice(limit).map((ms, index) => ms - (startTimesMs[index] ?? 0));
    expect(Math.min(...spansMs)).toBeGreaterThanOrEqual(perMs);
  },
);

test('a cancelled job that ignores its signal is not reported as done', async () => {
  const context = new ContractContext(await createVirtualWorld());
  onTestFinished(() => context.close());
  const queue = (await context.open()).queue('mail');
  await queue.add(1);
  const stop = new AbortController();
  const attemptResults: AttemptResult<unknown>[] = [];
  const handler = async ({ id }: Job<unknown>): Promise<void> => {
    await queue.cancel(id, { running: true });
    await context.world.clock.sleep(SECOND);
    stop.abort();
  };
  await queue.work(handler, { signal: stop.signal, onEnd: (result) => void attemptResults.push(result) });
  expect([attemptResults, await queue.status()]).toMatchObject([
    [{ outcome: 'interrupted' }],
    { waiting: 0, running: 0 },
  ]);
});

const IDS = ['a', 'b', 'c/1', 'd', 'e'];
const STEP = fc.record({
  call: fc.constantFrom(
    ...(['replace', 'replace', 'replace', 'cancel', 'reschedule', 'retryAll', 'discardAll', 'work', 'work'] as const),
  ),
  id: fc.constantFrom(...IDS),
  key: fc.constantFrom(undefined, 'ann', 'ann', 'bob'),
  priority: fc.constantFrom(...([undefined, 'high', 'low'] as const)),
  after: fc.constantFrom(...([0, 0, '1h'] as const)),
  outcomes: fc.array(fc.constantFrom(...(['done', 'fail', 'postpone', 'cancel'] as const)), {
    minLength: 5,
    maxLength: 5,
  }),
});
type Step = typeof STEP extends fc.Arbitrary<infer Value> ? Value : never;

interface ModelJob {
  readonly value: number;
  readonly key: string | undefined;
  state: 'waiting' | 'delayed' | 'postponed' | 'failed';
}

/** A reference model. It applies each step both to a real queue and to a map with at most one job per id. */
class Model {
  readonly jobs = new Map<string, ModelJob>();
  readonly #context: ContractContext;
  readonly #queue: Queue<number>;

  constructor(context: ContractContext, queue: Queue<number>) {
    this.#context = context;
    this.#queue = queue;
  }

  async apply({ call, id, key, priority, after, outcomes }: Step, value: number): Promise<void> {
    const [queue, job] = [this.#queue, this.jobs.get(id)];
    const isWaiting = job !== undefined && job.state !== 'failed';
    const state = after === 0 ? 'waiting' : 'delayed';
    if (call === 'work') return this.work(outcomes);
    if (call === 'replace') {
      expect(await queue.discard(id)).toBe(job?.state === 'failed');
      expect((await queue.add(value, { id, key, priority, after, replace: true })).isNew).toBe(!isWaiting);
      this.jobs.set(id, { value, key, state });
    } else if (call === 'cancel') {
      expect(await queue.cancel(id)).toBe(isWaiting);
      if (isWaiting) this.jobs.delete(id);
    } else if (call === 'reschedule') {
      expect(await queue.reschedule(id, { after })).toBe(isWaiting);
      if (isWaiting) job.state = state;
    } else {
      const failed = [...this.jobs].filter(([, each]) => each.state === 'failed');
      expect(await queue[call]()).toBe(failed.length);
      for (const [failedId, each] of failed) {
        if (call === 'retryAll') each.state = 'waiting';
        else this.jobs.delete(failedId);
      }
    }
  }

  /** Runs two workers for five seconds. `outcomes[i]` determines how the job `IDS[i]` ends. */
  async work(outcomes: Step['outcomes']): Promise<void> {
    const wronglyStartedIds: string[] = [];
    const handler = async ({ id, value, postpone }: Job<number>): Promise<void> => {
      const [job, outcome] = [this.jobs.get(id), outcomes[IDS.indexOf(id)]];
      if (job?.state !== 'waiting' || job.value !== value || this.#isBlocked(job))
        return void wronglyStartedIds.push(id);
      if (outcome === 'fail' || outcome === 'postpone') job.state = outcome === 'fail' ? 'failed' : 'postponed';
      else this.jobs.delete(id);
      if (outcome === 'fail') throw new Error('no');
      if (outcome === 'postpone') postpone('1h');
      if (outcome === 'cancel') await this.#queue.cancel(id, { running: true });
    };
    const stop = new AbortController();
    const workerRuns = [1, 3].map((concurrency) =>
      this.#queue.work(handler, { concurrency, attempts: 1, signal: stop.signal }),
    );
    await this.#context.world.clock.sleep(5 * SECOND);
    stop.abort();
    await Promise.all(workerRuns);
    const stalled = [...this.jobs].filter(([, job]) => job.state === 'waiting' && !this.#isBlocked(job));
    expect({ wrongStarts: wronglyStartedIds, stalled }).toEqual({ wrongStarts: [], stalled: [] });
  }

  async expectQueueMatches(): Promise<void> {
    for (const id of IDS) {
      const [actual, job] = [await this.#queue.get(id), this.jobs.get(id)];
      const state = job?.state === 'postponed' ? 'delayed' : job?.state;
      expect([id, actual?.value, actual?.key, actual?.state]).toEqual([id, job?.value, job?.key, state]);
    }
    const waiting = [...this.jobs].filter(([, { state }]) => state !== 'failed').map(([id]) => id);
    expect((await this.#queue.waiting()).map(({ id }) => id).toSorted()).toEqual(waiting.toSorted());
    expect(await this.#queue.status()).toMatchObject({ waiting: waiting.length, running: 0 });
  }

  #isBlocked({ key }: ModelJob): boolean {
    return key !== undefined && [...this.jobs.values()].some((job) => job.key === key && job.state === 'postponed');
  }
}

test('Q11, Q12: after random calls, a queue agrees with a model, and leaks no keys', async () => {
  const property = fc.asyncProperty(fc.array(STEP, { minLength: 1, maxLength: 40, size: 'max' }), async (steps) => {
    const context = new ContractContext(await createVirtualWorld());
    try {
      const store = await context.open();
      const queue = store.queue<number>('mail');
      const model = new Model(context, queue);
      for (const [value, step] of steps.entries()) {
        await model.apply(step, value);
        await model.expectQueueMatches();
      }
      for (const id of IDS) await queue.cancel(id);
      await queue.discardAll();
      model.jobs.clear();
      await model.work([]);
      const { entries } = await store.range({ prefix: 'queues/' });
      expect(entries.filter(({ lease }) => lease === 0n).map(({ key }) => key)).toEqual([]);
    } finally {
      await context.close();
    }
  });
  await fc.assert(property, { numRuns: 40 });
});

test('shortening a rate limit’s period discards the permits taken under the old period', async () => {
  const context = new ContractContext(await createVirtualWorld());
  onTestFinished(() => context.close());
  const store = await context.open();
  await store.queue('mail').addAll(['a', 'b', 'c'].map((value) => ({ value })));
  const startedValues: unknown[] = [];
  for (const per of ['10m', '1s']) {
    const stop = new AbortController();
    const queue = store.queue('mail', { rateLimit: { limit: 1, per } });
    const workerRun = queue.work(({ value }) => void startedValues.push(value), { signal: stop.signal });
    await context.world.clock.sleep(5 * SECOND);
    stop.abort();
    await workerRun;
  }
  expect(startedValues).toEqual(['a', 'b', 'c']);
});

test('a waiting worker gets the permits that another worker returns unused', async () => {
  const context = new ContractContext(await createVirtualWorld());
  onTestFinished(() => context.close());
  const store = await context.open();
  const queue = store.queue('mail', { rateLimit: { limit: 5, per: '1h' } });
  const reservationKey = 'queues/mail/.v3/permits/3600000/5ea0';
  // Simulate another worker that reserves all five permits, and later returns three.
  await store.put(reservationKey, '5');
  await queue.addAll(Array.from({ length: 9 }, (_, value) => ({ value })));
  let startedJobCount = 0;
  void queue.work(() => void startedJobCount++);
  await context.world.clock.sleep(SECOND);
  expect(startedJobCount).toBe(0);
  await store.put(reservationKey, '2');
  await context.world.clock.sleep(SECOND);
  expect(startedJobCount).toBe(3);
});
