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
  return { runtime, poll: poller, job: getJobStatus, settle: runToEnd };
}

test('the default budget does not limit polling', async () => {
  const { poll, job, settle } = setUp();
  expect(await settle(poll.tryRun(job))).toEqual({ ok: true, value: 'done' });
});

test.each([
  ['attempts', { maxRetries: 5 }],
  ['deadline', { deadline: 100 }],
])('the outcome has the last value and the reason for giving up: %s', async (gaveUp, options) => {
  const { poll, job, settle } = setUp(options);
  expect(await settle(poll.tryRun(job))).toEqual({ ok: true, value: 'processing', gaveUp });
});

test('exhausting an explicit budget ends polling with an error', async () => {
  const { poll, job, settle } = setUp({ budget: retryBudget() });
  await expect(settle(poll.run(job))).rejects.toMatchObject({ code: 'BUDGET_EXHAUSTED', cause: 'processing' });
});

test('the gaveUp reason passes through outer policies, unless they replace the value', async () => {
  const { runtime, poll, settle } = setUp();
  const coalescing = pipeline('jobs', coalesce({ runtime }), timeout({ after: 100, runtime }), poll);
  expect(await settle(coalescing.tryRun(() => 'processing', { key: 'a' }))).toMatchObject({ gaveUp: 'deadline' });
  const withFallback = pipeline(
    'jobs',
    fallback(() => 'late', { on: isStillProcessing, runtime }),
    poll,
  );
  expect(await settle(withFallback.tryRun(() => 'processing'))).toEqual({
    ok: true,
    value: 'late',
    degraded: 'fallback',
  });
});

test('a hedge and a service also set gaveUp when they return a value that counts as a failure', async () => {
  const { runtime, job, settle } = setUp();
  const hedged = hedge({ after: 10, idempotent: true, on: isStillProcessing, runtime });
  expect(await settle(hedged.tryRun(job))).toEqual({ ok: true, value: 'processing', gaveUp: 'attempts' });
  const call = service('jobs', { runtime }).tryRun(() => new Response('', { status: 500 }), { idempotent: true });
  expect(await settle(call)).toMatchObject({ ok: true, value: { status: 500 }, gaveUp: 'attempts' });
});
