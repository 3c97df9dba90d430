import { expect, test } from 'vitest';
import { Deferred, track, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker, coalesce, retry, service } from '../index.ts';
import type { Context } from './context.ts';

const TIMED_OUT = { state: 'failed', error: { code: 'TIMEOUT' } };
const hang = (): Promise<never> => new Deferred<never>().promise;

test("a call's timeout sets the deadline, aborts the work, and is not retried", async () => {
  const clock = new VirtualPlatform();
  const contexts: Context[] = [];
  const work = (context: Context) => {
    contexts.push(context);
    return hang();
  };
  const call = track(retry({ runtime: clock.runtime, idempotent: true }).run(work, { timeout: '1s' }));
  await clock.advance(999);
  expect([call.state, contexts[0]?.remainingMs()]).toEqual(['pending', 1]);
  await clock.advance(1);
  expect(call).toMatchObject(TIMED_OUT);
  expect(contexts.map(({ signal }) => signal.aborted)).toEqual([true]);
});

test("a service's fetch takes a timeout, which a breaker counts as a failure", async () => {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const perAttempt = [breaker({ runtime, failureRate: 0.5, minimumCalls: 1 })];
  const users = service('users', { runtime, perAttempt, fetch: hang });
  const call = track(users.fetch('http://localhost/', { timeout: 10 }));
  await clock.advance(10);
  expect(call).toMatchObject(TIMED_OUT);
  await expect(users.run(() => 1)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
});

test("one caller's timeout does not end the work that it shares with another", async () => {
  const clock = new VirtualPlatform();
  const policy = coalesce({ runtime: clock.runtime });
  const calls = [10, 20].map((timeout) => track(policy.run(hang, { key: 'a', timeout })));
  await clock.advance(10);
  expect(calls).toMatchObject([TIMED_OUT, { state: 'pending' }]);
});

test.each([0, null, Infinity, false, { request: 1 }])('a forwarded timeout of %o sets no limit', async (timeout) => {
  expect(await retry().run(({ deadline }) => deadline, { timeout: timeout as never })).toBe(Infinity);
});

test.each(['soon', -1, Number.NaN])('a timeout of %o is rejected', async (timeout) => {
  expect(await retry().tryRun(hang, { timeout: timeout as never })).toMatchObject({ error: { code: 'MISCONFIGURED' } });
});
