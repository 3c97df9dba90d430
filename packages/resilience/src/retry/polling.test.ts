import { expect, test } from 'vitest';
import type { Outcome } from '../base/outcome.ts';
import { coalesce } from '../coalesce/coalesce.ts';
import { fallback } from '../degrade/fallback.ts';
import { hedge } from '../hedge/hedge.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { service } from '../service/service.ts';
import { VirtualPlatform } from '../testing/virtual-platform.ts';
import { timeout } from '../timeout/timeout.ts';
import { type RetryOptions, retry } from './retry.ts';
import { retryBudget } from './retry-core.ts';

const isStillProcessing = (outcome: Outcome<unknown>): boolean => outcome.ok && outcome.value === 'processing';

function setUp(options: RetryOptions = {}) {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const poller = retry({
    on: isStillProcessing,
    maxRetries: 100,
    growth: 'constant',
    baseDelay: 10,
    jitter: 'none',
    runtime,
    ...options,
  });
  let polls = 0;
  const getJobStatus = (): string => (++polls < 40 ? 'processing' : 'done');
  const runToEnd = async <T>(call: Promise<T>): Promise<T> => (await Promise.all([call, clock.advance(60_000)]))[0];
  return { runtime, poller, getJobStatus, runToEnd };
}

test('the default budget does not limit polling', async () => {
  const { poller, getJobStatus, runToEnd } = setUp();
  expect(await runToEnd(poller.tryRun(getJobStatus))).toEqual({ ok: true, value: 'done' });
});

test.each([
  ['attempts', { maxRetries: 5 }],
  ['deadline', { deadline: 100 }],
])('the outcome has the last value and the reason for giving up: %s', async (gaveUp, options) => {
  const { poller, getJobStatus, runToEnd } = setUp(options);
  expect(await runToEnd(poller.tryRun(getJobStatus))).toEqual({ ok: true, value: 'processing', gaveUp });
});

test('exhausting an explicit budget ends polling with an error', async () => {
  const { poller, getJobStatus, runToEnd } = setUp({ budget: retryBudget() });
  await expect(runToEnd(poller.run(getJobStatus))).rejects.toMatchObject({
    code: 'BUDGET_EXHAUSTED',
    cause: 'processing',
  });
});

test('the gaveUp reason passes through outer policies, unless they replace the value', async () => {
  const { runtime, poller, runToEnd } = setUp();
  const coalescing = pipeline('jobs', coalesce({ runtime }), timeout({ after: 100, runtime }), poller);
  expect(await runToEnd(coalescing.tryRun(() => 'processing', { key: 'a' }))).toMatchObject({ gaveUp: 'deadline' });
  const withFallback = pipeline(
    'jobs',
    fallback(() => 'late', { on: isStillProcessing, runtime }),
    poller,
  );
  expect(await runToEnd(withFallback.tryRun(() => 'processing'))).toEqual({
    ok: true,
    value: 'late',
    degraded: 'fallback',
  });
});

test('a hedge and a service also set gaveUp when they return a value that counts as a failure', async () => {
  const { runtime, getJobStatus, runToEnd } = setUp();
  const hedged = hedge({ after: 10, idempotent: true, on: isStillProcessing, runtime });
  expect(await runToEnd(hedged.tryRun(getJobStatus))).toEqual({ ok: true, value: 'processing', gaveUp: 'attempts' });
  const call = service('jobs', { runtime }).tryRun(() => new Response('', { status: 500 }), { idempotent: true });
  expect(await runToEnd(call)).toMatchObject({ ok: true, value: { status: 500 }, gaveUp: 'attempts' });
});
