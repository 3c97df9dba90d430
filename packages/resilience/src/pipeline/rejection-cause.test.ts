import { describe, expect, test } from 'vitest';
import { track, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { coalesce } from '../coalesce/coalesce.ts';
import { fallback } from '../degrade/fallback.ts';
import { hedge } from '../hedge/hedge.ts';
import { retry } from '../retry/retry.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { pipeline } from './pipeline.ts';

describe('the `cause` of the error when a policy rejects a retry', () => {
  const failWithExpiredPassword = () => Promise.reject(new Error('password expired'));

  test.each([
    [
      'with a fallback between retry and breaker',
      (runtime: Runtime) => fallback(() => null, { runtime, on: () => false }),
    ],
    ['with a hedge between retry and breaker', (runtime: Runtime) => hedge({ runtime, after: '1h', idempotent: true })],
  ])('is the same call’s previous failure, never another call’s: %s', async (_, createMiddlePolicy) => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const circuitBreaker = breaker({ consecutiveFailures: 3, runtime });
    const users = pipeline('users', retry({ runtime }), createMiddlePolicy(runtime), circuitBreaker);
    const first = track(users.run(failWithExpiredPassword));
    const second = track(users.run(failWithExpiredPassword));
    await clock.advance(4_000);
    for (const { error } of [first, second]) {
      expect(error).toMatchObject({ code: 'CIRCUIT_OPEN', cause: { message: 'password expired' } });
    }
    const { error } = (await users.tryRun(failWithExpiredPassword)) as { error: Error };
    expect(error).toMatchObject({ code: 'CIRCUIT_OPEN' });
    expect(error.cause).toBeUndefined();
  });

  test('is omitted for a coalesced call, whose outcome is shared', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const limiter = bulkhead({ limit: 1, queue: 1, queueFor: '1s', runtime });
    const users = pipeline('users', retry({ runtime, maxRetries: 1, jitter: 'none' }), coalesce({ runtime }), limiter);
    const first = track(users.run(failWithExpiredPassword, { key: 'a' }));
    await clock.settle();
    void limiter.run(() => new Promise(() => {}));
    await clock.advance(100);
    const coalescedCall = track(users.run(failWithExpiredPassword, { key: 'a' }));
    await clock.advance(10_000);
    for (const { error } of [first, coalescedCall]) {
      expect(error).toMatchObject({ code: 'REJECTED' });
      expect((error as Error).cause).toBeUndefined();
    }
  });

  test('is still the original failure after several rejections by a full bulkhead', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const limiter = bulkhead({ limit: 1, runtime });
    const users = pipeline('users', retry({ runtime, maxRetries: 2, jitter: 'none' }), limiter);
    const call = track(users.run(failWithExpiredPassword));
    await clock.settle();
    void limiter.run(() => new Promise(() => {}));
    await clock.advance(10_000);
    expect(call.error).toMatchObject({ code: 'REJECTED', cause: { message: 'password expired' } });
  });
});
