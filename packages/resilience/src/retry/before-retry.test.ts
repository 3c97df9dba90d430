import { describe, expect, test } from 'vitest';
import { Deferred, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { timeout } from '../timeout/timeout.ts';
import { retry } from './retry.ts';

describe('beforeRetry', () => {
  const unauthorized = () => Object.assign(new Error('unauthorized'), { status: 401 });

  test('is awaited before each retry, so that it can refresh an auth token for the next attempt', async () => {
    const clock = new VirtualPlatform();
    const sleep = (ms: number) => new Promise<void>((resolve) => void clock.schedule(ms, resolve));
    const hookCalls: unknown[] = [];
    let token = 'old';
    const policy = retry({
      runtime: clock.runtime,
      baseDelay: 10,
      jitter: 'none',
      on: ({ ok }) => !ok,
      beforeRetry: async ({ attempt, delayMs, outcome }, context) => {
        await sleep(50);
        hookCalls.push([clock.now(), attempt, delayMs, outcome.ok, context.attempt]);
        token = 'new';
      },
    });
    const call = track(
      policy.run(({ attempt }) => {
        if (token === 'old') throw unauthorized();
        return [clock.now(), attempt];
      }),
    );
    await clock.advance(1_000);
    expect(call.value).toEqual([60, 2]);
    expect(hookCalls).toEqual([[60, 1, 10, false, 2]]);
  });

  test('fails the call with the hook’s error if the hook throws', async () => {
    const refreshError = new Error('no new token');
    const clock = new VirtualPlatform();
    const policy = retry({ runtime: clock.runtime, beforeRetry: () => Promise.reject(refreshError) });
    const call = track(policy.run(() => Promise.reject(refusedError())));
    await clock.advance(1_000);
    expect(call.error).toBe(refreshError);
  });

  test('is cancelled through its signal when the call times out or the caller aborts', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const signals: AbortSignal[] = [];
    const hang = (_: unknown, { signal }: { signal: AbortSignal }) => new Promise(() => void signals.push(signal));
    const users = pipeline('users', timeout({ after: '1s', runtime }), retry({ runtime, beforeRetry: hang }));
    const controller = new AbortController();
    const timedOutCall = track(users.run(() => Promise.reject(refusedError())));
    const abortedCall = track(users.run(() => Promise.reject(refusedError()), { signal: controller.signal }));
    await clock.advance(500);
    controller.abort(new Error('caller aborted'));
    await clock.advance(500);
    expect([timedOutCall.error, abortedCall.error]).toMatchObject([{ code: 'TIMEOUT' }, { message: 'caller aborted' }]);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, true]);
  });

  test('holds the slots of outer policies until it settles, even after the call has timed out', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const limit = bulkhead({ limit: 1, runtime });
    const refresh = new Deferred<void>();
    const users = pipeline(
      'users',
      timeout({ after: '1s', runtime }),
      limit,
      retry({ runtime, beforeRetry: () => refresh.promise }),
    );
    track(users.run(() => Promise.reject(refusedError())));
    await clock.advance(1_000);
    expect(limit.inspect()).toMatchObject({ running: 1 });
    refresh.resolve();
    await clock.settle();
    expect(limit.inspect()).toMatchObject({ running: 0 });
  });
});
