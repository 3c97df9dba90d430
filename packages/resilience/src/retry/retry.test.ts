import { describe, expect, test, vi } from 'vitest';
import {
  genericError,
  httpError,
  refusedError,
  resetError,
  track,
  VirtualPlatform,
} from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { isTransient } from '../classify/classify.ts';
import { retryAfterOf } from '../http/retry-after.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { Runtime } from '../runtime/runtime.ts';
import { timeout } from '../timeout/timeout.ts';
import { type RetryOptions, retry } from './retry.ts';
import { type BackoffGrowth, type Jitter, retryBudget } from './retry-core.ts';

/** Runs work that always throws `createError()`. Returns the time of each attempt, and the state of the call. */
async function runFailing(createError: () => unknown, options: RetryOptions = {}, durationMs = 1_000_000) {
  const clock = new VirtualPlatform();
  const times: number[] = [];
  const call = track(
    retry({ runtime: clock.runtime, jitter: 'none', ...options }).run(() => {
      times.push(clock.now());
      throw createError();
    }),
  );
  await clock.advance(durationMs);
  return { times, call };
}

describe('a retry policy', () => {
  test('retries with exponential backoff, then throws the last error', async () => {
    const { times, call } = await runFailing(genericError, { maxRetries: 3, baseDelay: '1s', maxDelay: '60s' });
    expect(times).toEqual([0, 1_000, 3_000, 7_000]);
    expect(call).toMatchObject({ state: 'failed', error: { message: 'the backend failed' } });
  });

  test('returns the first success', async () => {
    const clock = new VirtualPlatform();
    let calls = 0;
    const call = track(
      retry({ runtime: clock.runtime }).run(() => {
        if (++calls < 3) throw genericError();
        return calls;
      }),
    );
    await clock.advance(10_000);
    expect(call).toMatchObject({ state: 'ok', value: 3 });
  });

  test('an operation that fails seven times in ten succeeds more often with retries', async () => {
    const clock = new VirtualPlatform();
    const policy = retry({ maxRetries: 3, baseDelay: '1s', maxDelay: '60s', runtime: clock.runtime });
    const unreliableOperation = () => {
      if (clock.random() < 0.7) throw new Error('Operation failed');
      return 'Success';
    };
    const calls = Array.from({ length: 40 }, () => track(policy.run(unreliableOperation)));
    await clock.advance(60_000);
    const successes = calls.filter((call) => call.value === 'Success').length;
    // With unlimited retry budget, 1 - 0.7^4 of the calls would succeed, but the default allows only 18 retries.
    expect(successes).toBeGreaterThan(40 * 0.3);
    expect(successes).toBeLessThan(40);
    const errorMessages = new Set(calls.filter((call) => call.state === 'failed').map((call) => String(call.error)));
    expect([...errorMessages].every((text) => /Operation failed|retry budget/.test(text))).toBe(true);
  });

  test.each([
    [{}, 1],
    [{ 'retry-after': '1' }, 4],
  ])(
    'sends work that is not declared idempotent after a returned 503 with the headers %j %i times',
    async (headers, count) => {
      const clock = new VirtualPlatform();
      let sentCount = 0;
      const post = () => new Response(`${++sentCount}`, { status: 503, headers });
      track(retry({ runtime: clock.runtime, on: isTransient }).run(post));
      await clock.advance(60_000);
      expect(sentCount).toBe(count);
    },
  );

  test('retries when the `on` predicate matches the returned value', async () => {
    const clock = new VirtualPlatform();
    const responses = [{ status: 503 }, { status: 429 }, { status: 200 }];
    const call = track(
      retry({ runtime: clock.runtime, on: isTransient, idempotent: true }).run(() => responses.shift()),
    );
    await clock.advance(10_000);
    expect(call).toMatchObject({ state: 'ok', value: { status: 200 } });
  });

  test('returns the last value instead of throwing, even when the budget is empty', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const emptyBudget = retryBudget({ burst: 0, ratio: 0 });
    const result = await retry({ runtime, on: isTransient, idempotent: true, budget: emptyBudget }).run(() => ({
      status: 503,
    }));
    expect(result).toEqual({ status: 503 });
  });

  test('passes the attempt, the delay and the outcome to onRetry', async () => {
    const retryEvents: unknown[] = [];
    await runFailing(refusedError, { maxRetries: 2, baseDelay: 10, onRetry: (event) => void retryEvents.push(event) });
    const outcome = { ok: false, error: expect.objectContaining({ code: 'ECONNREFUSED' }) };
    expect(retryEvents).toEqual([
      { attempt: 1, delayMs: 10, outcome },
      { attempt: 2, delayMs: 20, outcome },
    ]);
  });
});

test('every call is retried, even if the work throws the same error object each time', async () => {
  const sharedError = genericError();
  for (let call = 0; call < 3; call++) expect((await runFailing(() => sharedError)).times).toHaveLength(4);
});

test('nested policies do not multiply retries, even if every call throws the same error object', async () => {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const sharedError = genericError();
  const [outer, inner] = [retry({ runtime, budget: null }), retry({ runtime, budget: null })];
  const doubleRetry = pipeline('both', retry({ runtime, budget: null }), retry({ runtime, budget: null }));
  let calls = 0;
  const work = () => {
    calls++;
    throw sharedError;
  };
  for (const run of [
    () => outer.run(() => inner.run(work)),
    () => doubleRetry.run(work),
    () => outer.run(() => inner.run(work)),
  ]) {
    calls = 0;
    track(run());
    await clock.advance(100_000);
    expect(calls).toBe(4);
  }
});

test('an inner retry policy resets its count when the outer policy retries the call', async () => {
  const clock = new VirtualPlatform();
  const { runtime } = clock;
  const policy = pipeline(
    'users',
    retry({ runtime, on: isTransient, idempotent: true }),
    retry({ runtime, maxRetries: 1 }),
  );
  const results = [genericError, () => 503, genericError, () => 200];
  const call = track(
    policy.run(() => {
      const result = results.shift()?.();
      if (result instanceof Error) throw result;
      return { status: result };
    }),
  );
  await clock.advance(100_000);
  expect(call).toMatchObject({ state: 'ok', value: { status: 200 } });
});

describe('a response that is discarded before a retry releases its connection', () => {
  const webBody = (released: string[]) => ({ getReader: () => {}, cancel: () => void released.push('cancelled') });
  const nodeBody = (released: string[]) => ({
    pipe: () => {},
    on: (event: string) => void released.push(`listens for ${event}`),
    destroy: () => void released.push('destroyed'),
  });

  test.each([
    ['fetch', (released: string[]) => ({ status: 503, body: webBody(released) }), ['cancelled']],
    [
      'undici',
      (released: string[]) => ({ statusCode: 503, body: nodeBody(released) }),
      ['listens for error', 'destroyed'],
    ],
    [
      'node:http',
      (released: string[]) => ({ statusCode: 503, ...nodeBody(released) }),
      ['listens for error', 'destroyed'],
    ],
  ])('releases every response from %s except the one returned to the caller', async (_, respond, expected) => {
    const clock = new VirtualPlatform();
    const released: string[] = [];
    const policy = retry({ runtime: clock.runtime, on: isTransient, idempotent: true, maxRetries: 1 });
    const call = track(policy.run(() => respond(released)));
    await clock.advance(10_000);
    expect(call.state).toBe('ok');
    expect(released).toEqual(expected);
  });

  test('releases a response attached to an error, and tolerates a locked body', async () => {
    const released: string[] = [];
    const oneRetry = { maxRetries: 1, idempotent: true };
    const body = { ...webBody(released), cancel: () => Promise.reject(new TypeError('locked')) };
    await runFailing(() => Object.assign(httpError(503), { response: { body: webBody(released) } }), oneRetry);
    expect(released).toEqual(['cancelled']);
    const { times } = await runFailing(() => Object.assign(httpError(503), { response: { body } }), oneRetry);
    expect(times).toHaveLength(2);
  });
});

test.each([
  ['maxRetry', { maxRetry: 5 } as RetryOptions],
  ['onRetry', { onRetry: 'log' } as unknown as RetryOptions],
  ['jitter', { jitter: 'ful' as Jitter }],
  ['growth', { growth: 'exponental' as BackoffGrowth }],
])('rejects an invalid %s option', (option, options) => {
  const expected = { code: 'MISCONFIGURED', message: expect.stringContaining(option) };
  expect(() => retry(options)).toThrow(expect.objectContaining(expected));
});

describe('P16, S13: which failures are retried', () => {
  test.each([
    ['a programming error', () => new TypeError('x is not a function')],
    ['an assertion', () => Object.assign(new Error('assert'), { name: 'AssertionError' })],
    ['an abort', () => new DOMException('aborted', 'AbortError')],
    ['a client error', () => httpError(404)],
  ])('P16: does not retry %s', async (_, createError) => {
    expect((await runFailing(createError)).times).toEqual([0]);
  });

  test('P16: does not retry a call rejected by an open circuit', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const circuit = breaker({ consecutiveFailures: 1, runtime });
    await circuit.tryRun(() => Promise.reject(genericError()));
    let retries = 0;
    const policy = pipeline('users', retry({ runtime, onRetry: () => retries++ }), circuit);
    expect(await policy.tryRun(() => 1)).toMatchObject({ ok: false, error: { code: 'CIRCUIT_OPEN' } });
    expect(retries).toBe(0);
  });

  test.each([
    ['a broken connection', resetError],
    ['a bad gateway', () => httpError(502)],
    ['a 503 without Retry-After', () => httpError(503)],
    ['a fetch timeout', () => new DOMException('timeout', 'TimeoutError')],
    ['a fetch that lost its connection', () => Object.assign(new TypeError('fetch failed'), { cause: resetError() })],
  ])('P16: retries %s only for idempotent work, because the outcome is unknown', async (_, createError) => {
    expect((await runFailing(createError)).times).toHaveLength(1);
    expect((await runFailing(createError, { idempotent: true })).times).toHaveLength(4);
  });

  test.each([
    ['axios', (method: string) => Object.assign(httpError(502), { config: { method: method.toLowerCase() } })],
    ['got', (method: string) => Object.assign(resetError(), { options: { method } })],
    ['ky', (method: string) => Object.assign(httpError(504), { request: new Request('http://a/', { method }) })],
    [
      'a wrapper around axios',
      (method: string) => new Error('no', { cause: Object.assign(resetError(), { config: { method } }) }),
    ],
  ])(
    'P16: reads the HTTP method from an error of %s, and retries GET but not POST or DELETE',
    async (_, createError) => {
      const countAttempts = async (options?: RetryOptions) =>
        Promise.all(
          ['GET', 'HEAD', 'POST', 'DELETE'].map(
            async (method) => (await runFailing(() => createError(method), options)).times.length,
          ),
        );
      expect(await countAttempts()).toEqual([4, 4, 1, 1]);
      expect(await countAttempts({ idempotent: false })).toEqual([1, 1, 1, 1]);
    },
  );

  test('P16: a call’s idempotent option overrides the policy’s', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    let calls = 0;
    const work = () => {
      calls++;
      throw resetError();
    };
    track(retry({ runtime }).run(work, { idempotent: true }));
    await clock.advance(100_000);
    expect(calls).toBe(4);
    track(retry({ runtime, idempotent: true }).run(work, { idempotent: false }));
    await clock.advance(100_000);
    expect(calls).toBe(5);
  });

  test.each([
    ['a refused connection', refusedError],
    ['too many requests', () => httpError(429)],
    ['a 503 with Retry-After', () => Object.assign(httpError(503), { headers: { 'retry-after': '1' } })],
    ['a deadlocked transaction', () => Object.assign(new Error('deadlock'), { code: '40P01' })],
    ['a fetch that never connected', () => Object.assign(new TypeError('fetch failed'), { cause: refusedError() })],
  ])('retries %s, because the work was certainly not executed', async (_, createError) => {
    expect((await runFailing(createError)).times).toHaveLength(4);
  });

  test('retries a rejection by a full inner bulkhead, because nothing was executed', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const policy = pipeline(
      'users',
      retry({ runtime, baseDelay: 100, jitter: 'none' }),
      bulkhead({ limit: 1, runtime }),
    );
    void policy.run(() => new Promise((resolve) => void clock.schedule(50, () => resolve(1))));
    const call = track(policy.run(() => 2));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'ok', value: 2 });
  });
});

describe('P17, S13: the retry budget', () => {
  test('P17: during a full outage, attempts ≤ (1 + ratio) × calls + burst', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const budget = retryBudget({ ratio: 0.2, retriesPerSecond: 0, burst: 10 });
    const policy = retry({ runtime, budget, baseDelay: 1, maxRetries: 10 });
    let attempts = 0;
    for (let call = 0; call < 1_000; call++) {
      track(
        policy.run(() => {
          attempts++;
          throw refusedError();
        }),
      );
      await clock.advance(1);
    }
    await clock.advance(100_000);
    expect(attempts).toBeLessThanOrEqual(1_000 * 1.2 + 10);
    expect(attempts).toBeGreaterThan(1_100);
  });

  test('P17: every retry policy has a budget by default', async () => {
    const clock = new VirtualPlatform();
    const policy = retry({ runtime: clock.runtime, baseDelay: 1 });
    let attempts = 0;
    for (let call = 0; call < 500; call++) {
      track(
        policy.run(() => {
          attempts++;
          throw refusedError();
        }),
      );
    }
    await clock.advance(100_000);
    expect(attempts).toBeLessThanOrEqual(500 * 1.2 + 10);
  });

  test('P17: an exhausted budget throws BUDGET_EXHAUSTED with the failure as its cause', async () => {
    const { call } = await runFailing(refusedError, { budget: retryBudget({ burst: 1, ratio: 0 }) });
    expect(call.error).toMatchObject({ code: 'BUDGET_EXHAUSTED', cause: { code: 'ECONNREFUSED' } });
  });

  test('P17: three nested policies with four attempts each make 4 attempts in total, not 64', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const layer = () => retry({ runtime, baseDelay: 1, budget: null });
    const [outer, middle, inner] = [layer(), layer(), layer()];
    let calls = 0;
    const call = track(
      outer.run(() =>
        middle.run(() =>
          inner.run(() => {
            calls++;
            throw refusedError();
          }),
        ),
      ),
    );
    await clock.advance(100_000);
    expect(call.state).toBe('failed');
    expect(calls).toBe(4);
  });

  test.each([
    ['The AWS SDK', { $metadata: { httpStatusCode: 503, attempts: 3 } }],
    ['got', { options: { method: 'GET' }, request: { retryCount: 2 }, response: { statusCode: 503 } }],
    [
      'ky',
      {
        request: { method: 'GET' },
        response: { status: 503 },
        options: { method: 'GET', retry: { limit: 2, methods: ['get'], statusCodes: [503] } },
      },
    ],
    ['undici', { name: 'RequestRetryError', code: 'UND_ERR_REQ_RETRY', statusCode: 503, data: { count: 3 } }],
    ['superagent', { status: 503, retries: 2 }],
  ])('P17: does not retry a request that %s has already retried, and warns once', async (client, fields) => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    try {
      const createError = () => Object.assign(new Error('HTTP 503'), fields);
      expect((await runFailing(createError, { idempotent: true })).times).toHaveLength(1);
      expect((await runFailing(createError, { idempotent: true })).times).toHaveLength(1);
      expect(warn.mock.calls).toEqual([
        [
          expect.stringContaining(`${client} made 3 requests`),
          expect.objectContaining({ code: 'POLDER_CLIENT_RETRIES' }),
        ],
      ]);
      expect((await runFailing(createError, { idempotent: true, nested: true })).times).toHaveLength(4);
    } finally {
      warn.mockRestore();
    }
  });

  test('P17: nested policies are bounded by their shared budget, to which only first attempts add tokens', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const budget = retryBudget({ ratio: 0.2, retriesPerSecond: 0, burst: 5 });
    const layer = () => retry({ runtime, baseDelay: 1, budget, nested: true });
    const [outer, inner] = [layer(), layer()];
    let calls = 0;
    for (let round = 0; round < 100; round++) {
      track(
        outer.run((context) =>
          inner.run(
            () => {
              calls++;
              throw refusedError();
            },
            { parent: context },
          ),
        ),
      );
      await clock.advance(10);
    }
    await clock.advance(10_000);
    // Each call is a first attempt in both layers, so each layer adds 0.2 tokens to the budget.
    expect(calls).toBeLessThanOrEqual(100 * 1.4 + 5);
  });

  test('P17: an outer policy’s retries add no tokens to an inner policy’s budget', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const budget = retryBudget({ ratio: 1, retriesPerSecond: 0, burst: 10 });
    for (let token = 0; token < 10; token++) budget.tryWithdraw();
    const policy = pipeline(
      'users',
      retry({ runtime, budget: null, on: isTransient, maxRetries: 5 }),
      retry({ runtime, budget }),
    );
    track(policy.run(() => ({ status: 503 })));
    await clock.advance(100_000);
    expect(budget.available).toBe(1);
  });

  test('a service that makes one call a minute never runs out of retry budget', async () => {
    const clock = new VirtualPlatform();
    const policy = retry({ runtime: clock.runtime });
    let attempts = 0;
    for (let call = 0; call < 20; call++) {
      track(
        policy.run(() => {
          attempts++;
          throw refusedError();
        }),
      );
      await clock.advance(60_000);
    }
    expect(attempts).toBe(20 * 4);
  });

  test('refills three retries per second regardless of the ratio, up to its burst', () => {
    const budget = retryBudget({ ratio: 0, burst: 5 });
    const countWithdrawals = (now: number) => [1, 2, 3, 4, 5, 6].filter(() => budget.tryWithdraw(now)).length;
    expect([0, 1_000, 1_000, 500, 60_000].map(countWithdrawals)).toEqual([5, 3, 0, 0, 5]);
  });

  test('never holds more than `burst` tokens, however many are deposited', () => {
    const budget = retryBudget({ ratio: 0.5, burst: 3 });
    for (let call = 0; call < 100; call++) budget.deposit();
    expect(budget.available).toBe(3);
    expect([1, 2, 3, 4].map(() => budget.tryWithdraw())).toEqual([true, true, true, false]);
    budget.deposit();
    expect(budget.tryWithdraw()).toBe(false);
    budget.deposit();
    expect(budget.tryWithdraw()).toBe(true);
    expect(budget.deniedCount).toBe(2);
  });
});

describe('P18: Retry-After', () => {
  test.each([
    ['3.0', 3_000],
    ['1.1', 1_100],
    ['.5', 500],
    ['-1.5', undefined],
    ['1.2.3', undefined],
  ])('reads %s seconds as %s ms', (seconds, expected) => {
    expect(retryAfterOf({ ok: true, value: new Response(null, { headers: { 'retry-after': seconds } }) })).toBe(
      expected,
    );
  });

  const retryAfterError = (seconds: string) => () =>
    Object.assign(new Error('HTTP 503'), { status: 503, headers: new Headers({ 'retry-after': seconds }) });

  test('P18: sets the minimum delay', async () => {
    const { times } = await runFailing(retryAfterError('7'), { maxRetries: 1, baseDelay: '1s' });
    expect(times).toEqual([0, 7_000]);
  });

  test('P18: is honored when the error is wrapped as a cause', async () => {
    const wrapped = () => new Error('no user', { cause: retryAfterError('7')() });
    expect((await runFailing(wrapped, { maxRetries: 1 })).times).toEqual([0, 7_000]);
  });

  test('P18: does not shorten a longer backoff', async () => {
    const { times } = await runFailing(retryAfterError('1'), { maxRetries: 1, baseDelay: '5s' });
    expect(times).toEqual([0, 5_000]);
  });

  test('P18: is capped by maxRetryAfter', async () => {
    const options = { maxRetries: 1, baseDelay: '1s', maxRetryAfter: '10s' } as const;
    const { times } = await runFailing(retryAfterError('86400'), options);
    expect(times).toEqual([0, 10_000]);
  });

  test('P18: may be a date, which is compared with the Date header', async () => {
    const errorWithDate = () =>
      Object.assign(new Error('HTTP 503'), {
        response: {
          status: 503,
          headers: { 'retry-after': 'Tue, 01 Mar 2033 00:00:04 GMT', date: 'Mon, 28 Feb 2033 23:59:57 GMT' },
        },
      });
    const { times } = await runFailing(errorWithDate, { maxRetries: 1, baseDelay: '1s' });
    expect(times).toEqual([0, 7_000]);
  });

  const HTTP_DATES = [
    ['RFC 9110', 'Sun, 06 Nov 1994 08:49:37 GMT'],
    ['RFC 850', 'Sunday, 06-Nov-94 08:49:37 GMT'],
    ['asctime', 'Sun Nov  6 08:49:37 1994'],
  ] as const;
  const unixMs = () => 784_111_767_000;

  test.each(HTTP_DATES)('P18: may be a date in %s format, with or without a Date header', (_, date) => {
    const toOutcome = (headers: object) => ({ ok: true, value: { status: 503, headers } }) as const;
    expect(retryAfterOf(toOutcome({ 'retry-after': date }), { unixMs })).toBe(10_000);
    const withDateHeader = toOutcome({ 'retry-after': date, date: 'Sun, 06 Nov 1994 08:49:30 GMT' });
    expect(retryAfterOf(withDateHeader, { unixMs })).toBe(7_000);
    expect(retryAfterOf(toOutcome({ 'retry-after': date }), {})).toBeUndefined();
  });

  test('P18: a date without a Date header is compared with the clock of the runtime', async () => {
    const clock = Object.assign(new VirtualPlatform(), { unixMs });
    const times: number[] = [];
    const work = () => {
      times.push(clock.now());
      throw Object.assign(httpError(503), { headers: { 'retry-after': HTTP_DATES[0][1] } });
    };
    track(retry({ runtime: new Runtime(clock), maxRetries: 1 }).run(work));
    await clock.advance(20_000);
    expect(times).toEqual([0, 10_000]);
  });

  test('P18: gives up immediately instead of sleeping past its deadline or an outer timeout', async () => {
    const ownDeadline = await runFailing(refusedError, { deadline: '3s', baseDelay: '1s', maxRetries: 10 }, 1_000);
    expect(ownDeadline.times).toEqual([0, 1_000]);
    expect(ownDeadline.call.state).toBe('failed');

    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const policy = pipeline(
      'users',
      timeout({ after: '3s', runtime }),
      retry({ runtime, baseDelay: '5s', jitter: 'none' }),
    );
    const call = track(policy.run(() => Promise.reject(refusedError())));
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: { code: 'ECONNREFUSED' } });
  });

  test('P18: gives up immediately instead of sleeping past the parent call’s deadline', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const inner = retry({ runtime, baseDelay: '5s', jitter: 'none' });
    const outer = timeout({ after: '3s', runtime });
    const call = track(outer.run((context) => inner.run(() => Promise.reject(refusedError()), { parent: context })));
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: { code: 'ECONNREFUSED' } });
  });
});

test('an error caused by the budget names the option that lifts it', async () => {
  const clock = new VirtualPlatform(1);
  const policy = retry({ maxRetries: 50, baseDelay: 1, growth: 'constant', runtime: clock.runtime });
  const outcome = policy.tryRun(() => Promise.reject(new Error('starting')));
  await clock.advance(1_000);
  expect(await outcome).toMatchObject({ error: { message: expect.stringContaining('budget: null') } });
});
