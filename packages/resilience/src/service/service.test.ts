import { describe, expect, expectTypeOf, test } from 'vitest';
import { Deferred, refusedError, resetError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { fallback } from '../degrade/fallback.ts';
import { staleCache } from '../degrade/stale-cache.ts';
import { hedge } from '../hedge/hedge.ts';
import { throttle } from '../limits/throttle.ts';
import { retry } from '../retry/retry.ts';
import { retryBudget } from '../retry/retry-core.ts';
import { Runtime } from '../runtime/runtime.ts';
import { type ServiceOptions, service } from './service.ts';

const USERS_URL = 'http://users/';

type ScriptedResponse = number | Error | Response | Promise<Response>;

/** Creates a service whose `fetch` returns the given responses in order, and then repeats the last one. */
function setUp(
  responses: readonly ScriptedResponse[],
  options: (clock: VirtualPlatform) => ServiceOptions = () => ({}),
) {
  const clock = new VirtualPlatform();
  const requests: { readonly init: RequestInit; readonly atMs: number }[] = [];
  const send = async (_: unknown, init: RequestInit = {}): Promise<Response> => {
    const reply = responses[Math.min(requests.length, responses.length - 1)];
    requests.push({ init, atMs: clock.now() });
    if (reply instanceof Error) throw reply;
    return typeof reply === 'number' ? new Response(`${reply}`, { status: reply }) : (reply as Response);
  };
  const { runtime } = clock;
  const users = service('users', { fetch: send, runtime, ...options(clock) });
  return { clock, requests, users };
}

type Users = ReturnType<typeof setUp>['users'];

async function advanceAndGetStatus(clock: VirtualPlatform, call: Promise<unknown>, ms = 60_000): Promise<unknown> {
  const trackedCall = track(call);
  await clock.advance(ms);
  return (trackedCall.value as Response | undefined)?.status ?? trackedCall.error ?? trackedCall.state;
}

describe('fetch', () => {
  test.each([
    ['a 503', 503],
    ['a 500', 500],
    ['a 408', 408],
    ['a 425', 425],
    ['a 429', 429],
    ['a lost connection', resetError()],
  ])('retries a GET after %s', async (_, first) => {
    const { clock, requests, users } = setUp([first, 200]);
    expect(await advanceAndGetStatus(clock, users.fetch(USERS_URL))).toBe(200);
    expect(requests).toHaveLength(2);
  });

  test.each(['POST', 'PUT', 'PATCH', 'DELETE'])('retries a %s only if it is idempotent', async (method) => {
    for (const first of [503, 429, resetError(), refusedError()]) {
      const nonIdempotent = setUp([first, 200]);
      await advanceAndGetStatus(nonIdempotent.clock, nonIdempotent.users.fetch(USERS_URL, { method, body: 'x' }));
      expect(nonIdempotent.requests).toHaveLength(1);
      const idempotent = setUp([first, 200]);
      const call = idempotent.users.fetch(USERS_URL, { method, body: 'x', idempotent: true });
      expect(await advanceAndGetStatus(idempotent.clock, call)).toBe(200);
    }
  });

  test.each<[string, Parameters<Users['fetch']>]>([
    ['a stream', [USERS_URL, { method: 'POST', body: new Blob(['x']).stream(), idempotent: true }]],
    ['part of a Request', [new Request(USERS_URL, { method: 'POST', body: 'x' }), { idempotent: true }]],
  ])('never retries a request whose body can be sent only once: %s', async (_, request) => {
    const { clock, requests, users } = setUp([503, 200]);
    expect(await advanceAndGetStatus(clock, users.fetch(...request))).toBe(503);
    expect(requests).toHaveLength(1);
  });

  test('uses the method and the signal of a Request', async () => {
    const { clock, requests, users } = setUp([503, 200]);
    expect(await advanceAndGetStatus(clock, users.fetch(new Request(USERS_URL, { method: 'HEAD' })))).toBe(200);
    await advanceAndGetStatus(clock, users.fetch(new Request(USERS_URL, { method: 'DELETE' })));
    expect(requests).toHaveLength(3);
    const signal = AbortSignal.abort(new Error('caller aborted'));
    expect(await advanceAndGetStatus(clock, users.fetch(new Request(USERS_URL, { signal })))).toMatchObject({
      message: 'caller aborted',
    });
  });

  test('returns the last response when the attempts are used up, and its body can be read', async () => {
    const { clock, requests, users } = setUp([503]);
    const call = users.fetch(USERS_URL);
    await clock.advance(5_000);
    const response = await call;
    expect([response.status, await response.text(), requests.length]).toEqual([503, '503', 4]);
    expect(users.counters()).toMatchObject({ calls: 1, succeeded: 0, failed: 1, retries: 3 });
  });

  test('returns the last response when the retry budget is empty', async () => {
    const budget = retryBudget({ ratio: 0, retriesPerSecond: 0, burst: 1 });
    const { clock, requests, users } = setUp([503], ({ runtime }) => ({ retry: retry({ runtime, budget }) }));
    expect(await advanceAndGetStatus(clock, users.fetch(USERS_URL))).toBe(503);
    expect(requests).toHaveLength(2);
  });

  test('can be passed to a client library as its fetch implementation', async () => {
    const { clock, users } = setUp([503, 200]);
    const { fetch: send }: { fetch: typeof fetch } = users;
    expect(await advanceAndGetStatus(clock, send(USERS_URL))).toBe(200);
  });

  test('returns a 404 without a retry', async () => {
    const { clock, requests, users } = setUp([404]);
    expect(await advanceAndGetStatus(clock, users.fetch(USERS_URL))).toBe(404);
    expect(requests).toHaveLength(1);
  });

  test('aborts the hanging body of the last response when the call times out', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    let signal: AbortSignal | null | undefined;
    const send = async (_: unknown, init?: RequestInit) => {
      signal = init?.signal;
      return new Response(new ReadableStream(), { status: 503 });
    };
    const users = service('users', { fetch: send, runtime, retry: null });
    const response = await users.fetch(USERS_URL);
    await clock.advance(5_000);
    expect(response.status).toBe(503);
    expect(signal?.reason).toMatchObject({ code: 'TIMEOUT' });
  });

  test('applies the attempt timeout to the response headers, not to the body', async () => {
    const { clock, users } = setUp([new Response(new ReadableStream())]);
    const response = await users.fetch(USERS_URL);
    const body = track(response.text());
    await clock.advance(4_000);
    expect(body.state).toBe('pending');
  });

  test('retries even a POST if the concurrency limit rejected it, because it was never sent', async () => {
    const first = new Deferred<Response>();
    const { clock, requests, users } = setUp([first.promise, 200], ({ runtime }) => ({
      limit: bulkhead({ limit: 1, runtime }),
      attemptTimeout: null,
    }));
    track(users.fetch(USERS_URL));
    const second = track(users.fetch(USERS_URL, { method: 'POST', body: 'x' }));
    await clock.advance(10);
    first.resolve(new Response());
    await clock.advance(5_000);
    expect(second.value).toMatchObject({ status: 200 });
    expect(requests).toHaveLength(2);
  });
});

describe('timeouts', () => {
  const hangingResponse = new Promise<Response>(() => {});
  const measureAttemptTimes = async (options: Omit<ServiceOptions, 'runtime'>) => {
    const { clock, requests, users } = setUp([hangingResponse], ({ runtime }) => ({
      retry: retry({ runtime, baseDelay: 0 }),
      ...options,
    }));
    const call = track(users.fetch(USERS_URL));
    let endMs = 0;
    for (; call.state === 'pending' && endMs < 100_000; endMs += 100) await clock.advance(100);
    return [requests.map(({ atMs }) => atMs), endMs];
  };

  test('by default, an attempt times out after 2 s and the call after 5 s', async () => {
    expect(await measureAttemptTimes({})).toEqual([[0, 2_000, 4_000], 5_000]);
  });

  test('names attemptTimeout when it ends a call that has a longer timeout of its own', async () => {
    const { clock, users } = setUp([hangingResponse]);
    const error = await advanceAndGetStatus(clock, users.fetch(USERS_URL, { method: 'POST', timeout: '30s' }));
    expect(error).toMatchObject({ code: 'TIMEOUT', message: expect.stringMatching(/2000 ms.*attemptTimeout/) });
  });

  test("a block of the caller's event loop does not use up the attempt's timeout", async () => {
    const clock = new VirtualPlatform();
    // The block delays the timers that are due during it.
    const schedule = (delayMs: number, callback: () => void) =>
      clock.schedule(Math.max(delayMs, 2_000 - clock.now()), callback);
    const runtime = new Runtime({ now: () => clock.now(), random: () => clock.random(), schedule });
    const fetch = () => new Promise<Response>((resolve) => clock.schedule(2_100, () => resolve(new Response())));
    const call = service('users', { runtime, fetch }).fetch(USERS_URL, { method: 'POST' });
    expect(await advanceAndGetStatus(clock, call)).toBe(200);
  });

  test('a call that times out in the queue says that it was not started', async () => {
    const { clock, users } = setUp([hangingResponse], ({ runtime }) => ({
      limit: bulkhead({ limit: 1, queue: 1, runtime }),
    }));
    track(users.fetch(USERS_URL));
    const error = await advanceAndGetStatus(clock, users.fetch(USERS_URL, { method: 'POST', timeout: '1s' }));
    expect(error).toMatchObject({ code: 'TIMEOUT', message: expect.stringContaining('not started') });
  });

  test('attemptTimeout is derived from timeout, and each can be set or disabled', async () => {
    expect(await measureAttemptTimes({ timeout: '10s' })).toEqual([[0, 4_000, 8_000], 10_000]);
    expect(await measureAttemptTimes({ attemptTimeout: null })).toEqual([[0], 5_000]);
    expect(await measureAttemptTimes({ timeout: null, attemptTimeout: '1s' })).toEqual([
      [0, 1_000, 2_000, 3_000],
      4_000,
    ]);
  });
});

test.each([
  ['timeout', { timeout: '5 parsecs' }],
  ['retry', { retry: { maxRetries: 1 } }],
  ['limit', { limit: 5 }],
  ['perCall', { perCall: fallback(() => 1) }],
  ['perAttempt', { perAttempt: [{ failureRate: 0.5 }] }],
  ['fetch', { fetch: 'undici' }],
  ['retries', { retries: 3 }],
])('rejects an invalid %s option', (option, options) => {
  const expected = { code: 'MISCONFIGURED', message: expect.stringContaining(option) };
  expect(() => service('users', options as ServiceOptions)).toThrow(expect.objectContaining(expected));
});

describe('run', () => {
  test('retries only work that is declared idempotent', async () => {
    const countAttempts = async (createError: () => Error, options?: { idempotent: boolean }) => {
      const { clock, users } = setUp([]);
      let count = 0;
      const work = () => {
        count++;
        throw createError();
      };
      track(users.run(work, options));
      await clock.advance(60_000);
      return count;
    };
    expect([
      await countAttempts(resetError, { idempotent: true }),
      await countAttempts(resetError),
      await countAttempts(refusedError),
    ]).toEqual([4, 1, 1]);
  });

  const stream = () => ({ pipe: () => {}, on: () => {}, destroy: () => {} });
  test.each([
    ['undici', (status: number) => ({ statusCode: status, headers: {}, trailers: {}, body: stream() })],
    ['node:http', (status: number) => ({ statusCode: status, headers: {}, rawHeaders: [], ...stream() })],
  ])('recognizes failed responses from %s', async (_, createResponse) => {
    const { clock, users } = setUp([]);
    const responses = [503, 200];
    const call = track(users.run(() => createResponse(responses.shift() ?? 500), { idempotent: true }));
    await clock.advance(5_000);
    expect(call.value).toMatchObject({ statusCode: 200 });
  });

  test('does not mistake a plain object with a status field for a response', async () => {
    const { users } = setUp([]);
    let calls = 0;
    const order = { status: 503, statusCode: 500 };
    expect(await users.run(() => (calls++, order), { idempotent: true })).toBe(order);
    expect(calls).toBe(1);
    expect(users.counters()).toMatchObject({ succeeded: 1 });
  });
});

describe('a failed HTTP response', () => {
  test('counts as a failure for fallback, breaker and throttle', async () => {
    const createPolicies = ({ runtime }: VirtualPlatform) =>
      [
        fallback(() => 'nobody' as const, { runtime }),
        breaker({ consecutiveFailures: 2, runtime }),
        throttle({ runtime }),
      ] as const;
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const [fallbackPolicy, circuit, throttler] = createPolicies(clock);
    const users = service('users', {
      runtime,
      fetch: async () => new Response('', { status: 503 }),
      retry: null,
      perCall: [fallbackPolicy],
      perAttempt: [circuit, throttler],
    });
    expectTypeOf(users.fetch).returns.toEqualTypeOf<Promise<Response | 'nobody'>>();
    for (let call = 0; call < 9; call++) expect(await users.fetch(USERS_URL)).toBe('nobody');
    expect(circuit.state).toMatchObject({ state: 'open', lastFailure: { error: { status: 503 } } });
    expect(throttler.inspect()['refuseProbability']).toBeGreaterThan(0);
    expect(users.counters()).toMatchObject({ degraded: 9 });
  });

  test('makes staleCache return the cached response', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const responses = [200, 503];
    const users = service('users', {
      runtime,
      fetch: async () => new Response('ann', { status: responses.shift() ?? 503 }),
      fetchAddsUser: false,
      retry: null,
      perCall: [staleCache({ runtime })],
    });
    // @ts-expect-error: a cache needs a key
    const callWithoutKey = () => users.fetch(USERS_URL);
    expect(callWithoutKey).toBeTypeOf('function');
    await (await users.fetch(USERS_URL, { key: 'ann' })).text();
    await clock.settle();
    const response = await users.fetch(USERS_URL, { key: 'ann' });
    expect([response.status, await response.text()]).toEqual([200, 'ann']);
  });

  test('does not win a hedge against an attempt that is still running', async () => {
    const slow = new Deferred<Response>();
    const { clock, users } = setUp([slow.promise, 503], ({ runtime }) => ({
      perAttempt: [hedge({ after: 50, idempotent: true, runtime })],
    }));
    const call = track(users.fetch(USERS_URL));
    await clock.advance(100);
    slow.resolve(new Response('ann'));
    await clock.settle();
    expect(call.value).toMatchObject({ status: 200 });
  });

  test('lowers the concurrency limit on 503 and 429, but opens the breaker only on 503', async () => {
    for (const [status, state] of [
      [503, 'open'],
      [429, 'closed'],
    ] as const) {
      const clock = new VirtualPlatform();
      const { runtime } = clock;
      const circuit = breaker({ consecutiveFailures: 5, runtime });
      const options = { runtime, retry: null, fetch: async () => new Response('', { status }), perAttempt: [circuit] };
      const users = service('users', options);
      const limit = () => users.inspect().policies.find(({ kind }) => kind === 'adaptive-limit')?.state['limit'];
      expect(limit()).toBe(100);
      for (let call = 0; call < 20; call++) await users.fetch(USERS_URL).catch(() => {});
      expect(limit()).toBeLessThan(100);
      expect(circuit.state.state).toBe(state);
    }
  });
});
