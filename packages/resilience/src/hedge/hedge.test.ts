import { describe, expect, test } from 'vitest';
import { genericError, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { isTransient } from '../classify/classify.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { retry } from '../retry/retry.ts';
import { retryBudget } from '../retry/retry-core.ts';
import { timeout } from '../timeout/timeout.ts';
import { type HedgeOptions, hedge } from './hedge.ts';

/**
 * Creates a hedge policy and a work function. Attempt n takes `Math.abs(durationsMs[n])`, and fails if `durationsMs[n]`
 * is negative. A successful attempt returns `start N`, where N is its 1-based `attempt` number.
 * The start and abort times of all attempts are recorded.
 */
function setUp(durationsMs: number[], options: Partial<HedgeOptions> = {}) {
  const clock = new VirtualPlatform();
  const startTimes: number[] = [];
  const abortTimes: number[] = [];
  const policy = hedge({ after: 100, idempotent: true, runtime: clock.runtime, ...options });
  const work = ({ signal, attempt }: { signal: AbortSignal; attempt: number }) =>
    new Promise((resolve, reject) => {
      startTimes.push(clock.now());
      const durationMs = durationsMs[startTimes.length - 1] ?? 0;
      clock.schedule(Math.abs(durationMs), () =>
        durationMs < 0 ? reject(genericError()) : resolve(`start ${attempt}`),
      );
      signal.addEventListener('abort', () => abortTimes.push(clock.now()));
    });
  return { clock, policy, work, startTimes, abortTimes };
}

describe('a hedge', () => {
  test('hedges a slow call, returns the first success and cancels the loser', async () => {
    const { clock, policy, work, startTimes, abortTimes } = setUp([1_000, 50]);
    const call = track(policy.run(work));
    await clock.advance(150);
    expect(call).toMatchObject({ state: 'ok', value: 'start 2' });
    expect(startTimes).toEqual([0, 100]);
    expect(abortTimes).toContain(150);
  });

  test('does not abort the winning attempt, whose response body may still be streaming', async () => {
    const { clock, policy } = setUp([]);
    const signals: AbortSignal[] = [];
    const work = ({ signal }: { signal: AbortSignal }) => {
      signals.push(signal);
      return new Promise((resolve) => void clock.schedule(signals.length === 1 ? 1_000 : 50, () => resolve(1)));
    };
    track(policy.run(work));
    await clock.advance(2_000);
    expect(signals.map((signal) => signal.aborted)).toEqual([true, false]);
  });

  test('does not hedge a call that succeeds or fails before the delay', async () => {
    const fastCase = setUp([99]);
    const call = track(fastCase.policy.run(fastCase.work));
    await fastCase.clock.advance(10_000);
    expect(call).toMatchObject({ state: 'ok', value: 'start 1' });
    expect(fastCase.startTimes).toEqual([0]);

    const failingCase = setUp([-50]);
    const failedCall = track(failingCase.policy.run(failingCase.work));
    await failingCase.clock.advance(10_000);
    expect(failedCall).toMatchObject({ state: 'failed', error: { message: 'the backend failed' } });
    expect(failingCase.startTimes).toEqual([0]);
    expect(failingCase.clock.pending).toBe(0);
  });

  test('waits for the other attempt when one fails', async () => {
    const { clock, policy, work } = setUp([-150, 100]);
    const call = track(policy.run(work));
    await clock.advance(199);
    expect(call.state).toBe('pending');
    await clock.advance(1);
    expect(call).toMatchObject({ state: 'ok', value: 'start 2' });
  });

  describe('P7: with the failure classifier `on`', () => {
    /** Runs two attempts that each respond after 150 ms: the first with a 503, the second with `secondStatus`. */
    async function raceTwoResponses(secondStatus: number, on: typeof isTransient) {
      const { clock, policy } = setUp([], { on });
      const cancelledBodies: number[] = [];
      const work = ({ attempt }: { attempt: number }) =>
        new Promise<Response>((resolve) => {
          const body = new ReadableStream({ cancel: () => void cancelledBodies.push(attempt) });
          clock.schedule(150, () => resolve(new Response(body, { status: attempt === 1 ? 503 : secondStatus })));
        });
      const call = track(policy.run(work));
      await clock.advance(249);
      const stateBeforeSecondResponse = call.state;
      await clock.advance(1);
      return { stateBeforeSecondResponse, call, cancelledBodies };
    }

    test('a 503 response does not win while another attempt may still succeed', async () => {
      const { stateBeforeSecondResponse, call, cancelledBodies } = await raceTwoResponses(200, isTransient);
      expect([stateBeforeSecondResponse, call.value?.status, cancelledBodies]).toEqual(['pending', 200, [1]]);
    });

    test('a 503 response is returned with a readable body if every attempt failed', async () => {
      const { stateBeforeSecondResponse, call, cancelledBodies } = await raceTwoResponses(502, isTransient);
      expect([stateBeforeSecondResponse, call.value?.status, cancelledBodies]).toEqual(['pending', 503, [2]]);
    });

    test('the call rejects with the classifier’s error if the classifier throws', async () => {
      const { call } = await raceTwoResponses(200, () => {
        throw genericError();
      });
      expect(call).toMatchObject({ state: 'failed', error: { message: 'the backend failed' } });
    });
  });

  test('starts at most maxHedges further attempts', async () => {
    const { clock, policy, work, startTimes } = setUp([5_000, 5_000, 5_000, 5_000], { maxHedges: 2 });
    track(policy.run(work));
    await clock.advance(10_000);
    expect(startTimes).toEqual([0, 100, 200]);
  });

  test('P17: stays within its budget', async () => {
    const { clock, policy, work, startTimes } = setUp(
      Array.from({ length: 1_000 }, () => 500),
      {
        budget: retryBudget({ ratio: 0.1, burst: 5 }),
      },
    );
    for (let call = 0; call < 100; call++) {
      track(policy.run(work));
      await clock.advance(500);
    }
    expect(startTimes.length).toBeGreaterThan(105);
    expect(startTimes.length).toBeLessThanOrEqual(115);
  });

  test('P16: does not hedge a call with idempotent: false', async () => {
    const { clock, policy, work, startTimes } = setUp([1_000]);
    track(policy.run(work, { idempotent: false }));
    await clock.advance(1_000);
    expect(startTimes).toEqual([0]);
  });

  test('derives its delay from a percentile of the latencies', async () => {
    const { clock, policy } = setUp([], { after: { percentile: 0.9, initial: '1s' } });
    expect(policy.delayMs()).toBe(1_000);
    for (let call = 0; call < 48; call++) {
      track(policy.run(() => new Promise((resolve) => void clock.schedule(call % 8, () => resolve(1)))));
      await clock.advance(20);
    }
    expect(policy.delayMs()).toBe(7);
  });

  test('P14: an abort stops every attempt and rejects the call immediately', async () => {
    const { clock, policy, work, abortTimes } = setUp([5_000, 5_000]);
    const controller = new AbortController();
    const call = track(policy.run(work, { signal: controller.signal }));
    await clock.advance(200);
    controller.abort(new Error('caller aborted'));
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: { message: 'caller aborted' } });
    expect(abortTimes).toEqual([200, 200]);
    await clock.advance(10_000);
    expect(clock.pending).toBe(0);
  });

  test('composes with outer and inner policies', async () => {
    const { clock, policy, work, startTimes } = setUp([5_000, 5_000, 5_000, 20]);
    const { runtime } = clock;
    const usersPipeline = pipeline(
      'users',
      retry({ runtime, idempotent: true, baseDelay: 0 }),
      timeout({ after: 300, runtime }),
      policy,
      retry({ runtime }),
    );
    const call = track(usersPipeline.run(work));
    await clock.advance(420);
    expect(startTimes).toEqual([0, 100, 300, 400]);
    expect(call).toMatchObject({ state: 'ok', value: 'start 3' });
    expect(usersPipeline.counters()).toMatchObject({ calls: 1, succeeded: 1, hedges: 2, timeouts: 1, retries: 1 });
  });

  test('inner retries happen within each hedged attempt', async () => {
    const { clock, policy } = setUp([]);
    const { runtime } = clock;
    let calls = 0;
    const call = track(
      pipeline('users', policy, retry({ runtime, baseDelay: 10 })).run(() => {
        if (++calls < 3) throw refusedError();
        return calls;
      }),
    );
    await clock.advance(99);
    expect(call).toMatchObject({ state: 'ok', value: 3 });
  });
});
