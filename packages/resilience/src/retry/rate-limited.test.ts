import { expect, test } from 'vitest';
import { httpError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { pipeline, rateLimit, retry, retryBudget } from '../index.ts';

test('only attempts that pass the rate limit consume the retry budget', async () => {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const budget = retryBudget({ burst: 1, ratio: 0, retriesPerSecond: 0 });
  const users = pipeline('users', retry({ runtime, budget }), rateLimit({ runtime, permits: 1 }));
  const calls = [1, 2, 3].map((value) => track(users.run(() => value)));
  await clock.advance(10_000);
  expect(calls.map(({ value }) => value)).toEqual([1, 2, 3]);
  expect(budget.available).toBe(1);

  let requests = 0;
  const failing = track(
    users.run(() => {
      requests++;
      throw httpError(429);
    }),
  );
  await clock.advance(10_000);
  expect([requests, failing.error]).toMatchObject([2, { code: 'BUDGET_EXHAUSTED' }]);
});
