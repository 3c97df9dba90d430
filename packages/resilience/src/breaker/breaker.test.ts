import { describe, expect, test } from 'vitest';
import { Deferred, genericError, httpError, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { isTransient } from '../classify/classify.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { retry } from '../retry/retry.ts';
import { retryBudget } from '../retry/retry-core.ts';
import { prometheusText } from '../telemetry/prometheus.ts';
import { timeout } from '../timeout/timeout.ts';
import { type BreakerOptions, breaker } from './breaker.ts';
import type { BreakerChange, BreakerSnapshot } from './breaker-core.ts';

function setUp(options: BreakerOptions) {
  const clock = new VirtualPlatform();
  const guard = breaker({ runtime: clock.runtime, jitter: 0, openFor: '10s', ...options });
  const succeed = () => guard.tryRun(() => 'ok');
  const fail = (error: unknown = genericError()) => guard.tryRun(() => Promise.reject(error));
  return { clock, guard, succeed, fail };
}

async function setUpOpen(options: BreakerOptions = { consecutiveFailures: 1 }) {
  const fixture = setUp(options);
  await fixture.fail();
  expect(fixture.guard.state.state).toBe('open');
  return fixture;
}

describe('a closed breaker', () => {
  test('P4, S12: a success resets the count of consecutive failures', async () => {
    const { guard, succeed, fail } = setUp({ consecutiveFailures: 5 });
    for (let call = 0; call < 4; call++) await fail();
    await succeed();
    await fail();
    expect(guard.state).toMatchObject({ state: 'closed', failures: 1, threshold: 5 });
    for (let call = 0; call < 4; call++) await fail();
    expect(guard.state).toMatchObject({
      state: 'open',
      lastFailure: { error: { message: 'the backend failed' }, agoMs: 0 },
    });
  });

  test('P5: failures spread over hours do not open a breaker with a time window', async () => {
    const { clock, guard, succeed, fail } = setUp({ failureRate: 0.5, window: '30s', minimumCalls: 5 });
    for (let hour = 0; hour < 50; hour++) {
      await fail();
      await succeed();
      await clock.advance(3_600_000);
    }
    expect(guard.state.state).toBe('closed');
    for (let call = 0; call < 5; call++) await fail();
    expect(guard.state.state).toBe('open');
  });

  test('P5: the failure rate is ignored below minimumCalls', async () => {
    const { guard, fail, succeed } = setUp({ failureRate: 0.5, minimumCalls: 4 });
    for (let call = 0; call < 3; call++) await fail();
    expect(guard.state).toMatchObject({ state: 'closed', failures: 3, threshold: 0.5 });
    await succeed();
    expect(guard.state.state).toBe('closed');
    await fail();
    expect(guard.state.state).toBe('open');
  });

  test('expires calls from its time window one bucket at a time', async () => {
    const { clock, guard, fail } = setUp({ failureRate: 0.5, window: '10s', minimumCalls: 100 });
    for (let second = 0; second < 20; second++) {
      await fail();
      await clock.advance(1_000);
    }
    expect(guard.state.failures).toBe(9);
    await clock.advance(5_000);
    expect(guard.state.failures).toBe(4);
  });

  test('a count window counts only the most recent calls', async () => {
    const { guard, fail, succeed } = setUp({ failureRate: 0.5, calls: 4 });
    await fail();
    for (let call = 0; call < 4; call++) await succeed();
    expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
    await fail();
    await fail();
    expect(guard.state.state).toBe('open');
  });

  test('opens when too many calls are slow, though they succeed', async () => {
    const { clock, guard } = setUp({ slow: { after: '1s', rate: 0.5 }, minimumCalls: 2 });
    const runSlowCall = (ms: number) =>
      track(guard.run(() => new Promise((resolve) => void clock.schedule(ms, () => resolve(1)))));
    runSlowCall(10);
    runSlowCall(999);
    runSlowCall(1_000);
    await clock.advance(1_000);
    expect(guard.state.state).toBe('closed');
    runSlowCall(3_000);
    await clock.advance(3_000);
    expect(guard.state.state).toBe('open');
  });

  test.each([
    ["the caller's abort", () => new DOMException('gone', 'AbortError')],
    ['a client error', () => httpError(404)],
    ['too many requests', () => httpError(429)],
    ['a programming error', () => new TypeError('x is undefined')],
  ])('P6, S12: %s does not count as a failure', async (_, createError) => {
    const { guard, fail } = setUp({ consecutiveFailures: 1 });
    await fail(createError());
    expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
  });

  test('P6: an aborted call does not count as a failure, even if the work ignores the abort', async () => {
    const { clock, guard } = setUp({ consecutiveFailures: 1 });
    const controller = new AbortController();
    track(guard.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort();
    await clock.settle();
    expect(guard.state.state).toBe('closed');
  });

  test('P6: a rejection by an inner policy does not count as a failure', async () => {
    const { clock, guard } = setUp({ consecutiveFailures: 1 });
    const users = pipeline('users', guard, bulkhead({ limit: 1, runtime: clock.runtime }));
    void users.run(() => new Promise(() => {}));
    expect(await users.tryRun(() => 1)).toMatchObject({ error: { code: 'REJECTED' } });
    expect(guard.state.state).toBe('closed');
  });

  test('P6: a failure still counts if an inner retry budget is exhausted', async () => {
    const { clock, guard } = setUp({ consecutiveFailures: 1 });
    const retryWithEmptyBudget = retry({ runtime: clock.runtime, budget: retryBudget({ burst: 0, ratio: 0 }) });
    const outcome = await pipeline('users', guard, retryWithEmptyBudget).tryRun(() => Promise.reject(refusedError()));
    expect(outcome).toMatchObject({ error: { code: 'BUDGET_EXHAUSTED' } });
    expect(guard.state.state).toBe('open');
  });

  test('P7: a returned 503 can be a failure', async () => {
    const { guard } = setUp({ consecutiveFailures: 2, on: isTransient });
    expect(await guard.run(() => ({ status: 503 }))).toEqual({ status: 503 });
    await guard.run(() => ({ status: 404 }));
    expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
    await guard.run(() => ({ status: 503 }));
    await guard.run(() => ({ status: 503 }));
    expect(guard.state).toMatchObject({ state: 'open', lastFailure: { error: { status: 503 } } });
  });

  test('opens when calls to a hanging target hit an outer timeout', async () => {
    const { clock, guard } = setUp({ consecutiveFailures: 2 });
    const users = pipeline('users', timeout({ after: '1s', runtime: clock.runtime }), guard);
    for (let call = 0; call < 2; call++) track(users.run(() => new Promise(() => {})));
    await clock.advance(1_000);
    expect(guard.state.state).toBe('open');
  });

  test('stays closed when calls time out in a queue and never reach the target', async () => {
    const { clock, guard } = setUp({ consecutiveFailures: 1 });
    const { runtime } = clock;
    const limiter = bulkhead({ limit: 1, queue: 9, runtime });
    void limiter.run(() => new Promise(() => {}));
    track(pipeline('users', timeout({ after: '1s', runtime }), guard, limiter).run(() => 1));
    await clock.advance(1_000);
    expect(guard.state.state).toBe('closed');
  });

  test('P12: depends only on elapsed monotonic time, never on the wall clock', async () => {
    const { clock, guard } = await setUpOpen();
    const shiftedFixture = setUp({ consecutiveFailures: 1 });
    await shiftedFixture.clock.advance(1e12);
    await shiftedFixture.fail();
    await clock.advance(9_999);
    await shiftedFixture.clock.advance(9_999);
    expect(shiftedFixture.guard.state.retryAfterMs).toBe(1);
    expect(guard.state.retryAfterMs).toBe(1);
  });
});

describe('an open breaker', () => {
  test('rejects immediately, with retryAfterMs', async () => {
    const { clock, guard } = await setUpOpen();
    await clock.advance(4_000);
    let calls = 0;
    expect(await guard.tryRun(() => calls++)).toMatchObject({
      ok: false,
      error: { code: 'CIRCUIT_OPEN', retryAfterMs: 6_000 },
    });
    await expect(guard.run(() => calls++)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN', retryAfterMs: 6_000 });
    expect(calls).toBe(0);
    expect(guard.state.refused).toBe(2);
  });

  test('P11: ignores the result of a call that began before the last state change', async () => {
    const { clock, guard, succeed } = setUp({ consecutiveFailures: 1 });
    const [lateSuccess, lateFailure] = [new Deferred<number>(), new Deferred<number>()];
    track(guard.run(() => lateSuccess.promise));
    track(guard.run(() => lateFailure.promise));
    await guard.tryRun(() => Promise.reject(genericError()));
    lateSuccess.resolve(1);
    await clock.settle();
    expect(guard.state.state).toBe('open');
    await clock.advance(10_000);
    await succeed();
    expect(guard.state.state).toBe('closed');
    lateFailure.reject(genericError());
    await clock.settle();
    expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
  });

  test('P13: the open time doubles with each failed probe up to a limit, and resets on closing', async () => {
    const { clock, guard, fail, succeed } = await setUpOpen({ consecutiveFailures: 1, maxOpenFor: '35s' });
    const openTimesMs: number[] = [];
    for (let round = 0; round < 4; round++) {
      openTimesMs.push(guard.state.retryAfterMs);
      await clock.advance(guard.state.retryAfterMs);
      await fail();
    }
    expect(openTimesMs).toEqual([10_000, 20_000, 35_000, 35_000]);
    await clock.advance(35_000);
    await succeed();
    await fail();
    expect(guard.state.retryAfterMs).toBe(10_000);
  });

  test('initially stays open for 5 s by default, or for maxOpenFor if that is less', async () => {
    const firstOpenMs = async (options: Pick<BreakerOptions, 'maxOpenFor'>): Promise<number> => {
      const guard = breaker({ consecutiveFailures: 1, jitter: 0, runtime: new VirtualPlatform().runtime, ...options });
      await guard.tryRun(() => Promise.reject(genericError()));
      return guard.state.retryAfterMs;
    };
    expect([await firstOpenMs({}), await firstOpenMs({ maxOpenFor: '1m' })]).toEqual([5_000, 5_000]);
    expect(await firstOpenMs({ maxOpenFor: '2s' })).toBe(2_000);
  });

  test('calls resume within a minute of recovery from a 15-minute outage', async () => {
    const clock = new VirtualPlatform();
    const guard = breaker({ failureRate: 0.5, runtime: clock.runtime });
    const callUntil = async (ms: number, work: () => unknown): Promise<boolean> => {
      let succeeded = false;
      for (; clock.now() < ms; clock.advanceSynchronously(200)) succeeded = (await guard.tryRun(work)).ok;
      return succeeded;
    };
    expect(await callUntil(900_000, () => Promise.reject(genericError()))).toBe(false);
    expect(await callUntil(960_000, () => 1)).toBe(true);
  });

  test('P13: breakers that open together do not probe together', async () => {
    const clock = new VirtualPlatform();
    const fleet = Array.from({ length: 100 }, () =>
      breaker({ consecutiveFailures: 1, openFor: '10s', runtime: clock.runtime }),
    );
    for (const each of fleet) await each.tryRun(() => Promise.reject(genericError()));
    const openTimesMs = fleet.map((each) => each.state.retryAfterMs);
    expect(Math.min(...openTimesMs)).toBeGreaterThanOrEqual(10_000);
    expect(Math.max(...openTimesMs)).toBeLessThan(12_000);
    expect(new Set(openTimesMs.map((ms) => Math.floor(ms / 200))).size).toBe(10);
  });
});

describe('a half-open breaker', () => {
  async function setUpHalfOpen(options: BreakerOptions) {
    const fixture = await setUpOpen({ ...options });
    await fixture.clock.advance(10_000);
    return fixture;
  }

  test('closes even if a probe takes longer than the open time', async () => {
    const clock = new VirtualPlatform();
    const guard = breaker({ consecutiveFailures: 1, jitter: 0, runtime: clock.runtime });
    await guard.tryRun(() => Promise.reject(genericError()));
    await clock.advance(5_000);
    track(guard.run(() => new Promise((resolve) => void clock.schedule(20_000, () => resolve(1)))));
    await clock.advance(20_000);
    expect(guard.state.state).toBe('closed');
  });

  test('P8, S12: admits only the allowed probes out of 1,000 calls, and gives the rest retryAfterMs', async () => {
    const { clock, guard } = await setUpHalfOpen({ consecutiveFailures: 1, probes: 3 });
    const work = new Deferred<number>();
    let admittedCount = 0;
    const outcomes: unknown[] = [];
    for (let caller = 0; caller < 1_000; caller++) {
      void guard
        .tryRun(() => {
          admittedCount++;
          return work.promise;
        })
        .then((outcome) => outcomes.push(outcome));
    }
    await clock.settle();
    expect(admittedCount).toBe(3);
    expect(outcomes).toHaveLength(997);
    expect(outcomes[0]).toMatchObject({ error: { code: 'CIRCUIT_OPEN', retryAfterMs: 10_000 } });
    work.resolve(1);
    await clock.settle();
    expect(guard.state.state).toBe('closed');
  });

  test('closes after enough successes, and reopens once too many probes have failed', async () => {
    const closingCase = await setUpHalfOpen({ consecutiveFailures: 1, probes: 3, successes: 2 });
    await closingCase.succeed();
    await closingCase.fail();
    expect(closingCase.guard.state.state).toBe('half-open');
    await closingCase.succeed();
    expect(closingCase.guard.state.state).toBe('closed');

    const reopeningCase = await setUpHalfOpen({ consecutiveFailures: 1, probes: 3, successes: 2 });
    await reopeningCase.fail();
    expect(reopeningCase.guard.state.state).toBe('half-open');
    await reopeningCase.fail();
    expect(reopeningCase.guard.state.state).toBe('open');
  });

  test('P9: a probe that hangs eventually frees its permit, and its late result is ignored', async () => {
    const { clock, guard, succeed } = await setUpHalfOpen({ consecutiveFailures: 1, probeFor: '5s' });
    const hungProbe = new Deferred<number>();
    track(guard.run(() => hungProbe.promise));
    await clock.advance(4_999);
    expect(await succeed()).toMatchObject({ ok: false, error: { code: 'CIRCUIT_OPEN', retryAfterMs: 1 } });
    await clock.advance(1);
    const secondProbe = new Deferred<number>();
    track(guard.run(() => secondProbe.promise));
    hungProbe.reject(genericError());
    await clock.settle();
    expect(guard.state.state).toBe('half-open');
    secondProbe.resolve(1);
    await clock.settle();
    expect(guard.state.state).toBe('closed');
  });

  test('P10: a cancelled probe releases its permit without changing the state', async () => {
    const { clock, guard, succeed } = await setUpHalfOpen({ consecutiveFailures: 1 });
    const controller = new AbortController();
    track(guard.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort();
    await clock.settle();
    expect(guard.state.state).toBe('half-open');
    await succeed();
    expect(guard.state.state).toBe('closed');
  });

  test('P10: a probe that fails with an ignored error frees its permit without changing the state', async () => {
    const { guard, succeed, fail } = await setUpHalfOpen({ consecutiveFailures: 1 });
    for (let probe = 0; probe < 5; probe++) await fail(new TypeError('x is undefined'));
    expect(guard.state.state).toBe('half-open');
    await succeed();
    expect(guard.state.state).toBe('closed');
  });

  test.each([
    ['"not found"', httpError(404), {}],
    ['"too many requests"', httpError(429), {}],
    ['an error that `on` does not count', genericError(), { on: () => false }],
  ])('closes when the target answers with %s', async (_, error, options) => {
    const { guard, clock } = setUp({ consecutiveFailures: 1, ...options });
    guard.hydrate({ version: 1, state: 'open', openings: 1, remainingMs: 10_000, consecutive: 0 });
    await clock.advance(10_000);
    await guard.tryRun(() => Promise.reject(error));
    expect(guard.state.state).toBe('closed');
  });

  test('ignores a probe that an inner policy rejected', async () => {
    const { clock, guard } = await setUpHalfOpen({ consecutiveFailures: 1 });
    const fullBulkhead = bulkhead({ limit: 1, runtime: clock.runtime });
    track(fullBulkhead.run(() => new Promise(() => {})));
    expect(await pipeline('users', guard, fullBulkhead).tryRun(() => 1)).toMatchObject({ error: { code: 'REJECTED' } });
    expect(guard.state.state).toBe('half-open');
  });

  test('a slow probe counts as a failure if `slow` is configured', async () => {
    const { clock, guard } = setUp({ failureRate: 1, slow: { after: '1s', rate: 1 }, minimumCalls: 1 });
    await guard.tryRun(() => Promise.reject(genericError()));
    await clock.advance(10_000);
    track(guard.run(() => new Promise((resolve) => void clock.schedule(1_000, () => resolve(1)))));
    await clock.advance(1_000);
    expect(guard.state.state).toBe('open');
  });
});

describe('a breaker’s modes and manual controls', () => {
  test('metrics-only: reports state changes, but rejects no call', async () => {
    const changes: BreakerChange[] = [];
    const { clock, guard, fail, succeed } = setUp({
      consecutiveFailures: 2,
      mode: 'metrics-only',
      onStateChange: (change) => changes.push(change),
    });
    await fail();
    await fail();
    expect(guard.state.state).toBe('open');
    expect(await succeed()).toEqual({ ok: true, value: 'ok' });
    await clock.advance(10_000);
    await succeed();
    expect(changes).toEqual([
      { from: 'closed', to: 'open', reason: 'failures' },
      { from: 'open', to: 'half-open', reason: 'probing' },
      { from: 'half-open', to: 'closed', reason: 'recovered' },
    ]);
  });

  test('forced-closed: never opens', async () => {
    const { guard, fail } = setUp({ consecutiveFailures: 1, mode: 'forced-closed' });
    for (let call = 0; call < 10; call++) await fail();
    expect(guard.state.state).toBe('closed');
  });

  test('P20: a listener that throws changes nothing', async () => {
    const { guard, fail } = setUp({
      consecutiveFailures: 1,
      onStateChange: () => {
        throw new Error('a broken listener');
      },
    });
    expect(await fail()).toMatchObject({ ok: false, error: { message: 'the backend failed' } });
    expect(guard.state.state).toBe('open');
  });

  test('isolation is reference-counted, and ends when the last hold is released', async () => {
    const { guard, succeed } = setUp({ consecutiveFailures: 1 });
    const [first, second] = [guard.isolate(), guard.isolate()];
    first.release();
    first.release();
    expect(await succeed()).toMatchObject({ error: { code: 'ISOLATED' } });
    second[Symbol.dispose]();
    expect(await succeed()).toEqual({ ok: true, value: 'ok' });
  });

  test('a snapshot carries an open breaker over to another process, with a different clock origin', async () => {
    const { clock, guard } = await setUpOpen();
    await clock.advance(4_000);
    const other = setUp({ consecutiveFailures: 1 });
    await other.clock.advance(123_456);
    other.guard.hydrate(JSON.parse(JSON.stringify(guard.snapshot())));
    expect(other.guard.state).toMatchObject({ state: 'open', retryAfterMs: 6_000 });
    await other.clock.advance(6_000);
    await other.succeed();
    expect(other.guard.state.state).toBe('closed');
  });

  test('a snapshot of a closed breaker carries its consecutive failures', async () => {
    const original = setUp({ consecutiveFailures: 3 });
    await original.fail();
    await original.fail();
    const other = setUp({ consecutiveFailures: 3 });
    other.guard.hydrate(original.guard.snapshot());
    await other.fail();
    expect(other.guard.state.state).toBe('open');
  });

  test('reset closes the breaker and clears its counts', async () => {
    const { guard } = await setUpOpen();
    guard.reset();
    expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
  });

  test.each([
    ['state', { version: 1 }],
    ['openings', { version: 1, state: 'open' }],
    ['remainingMs', { version: 1, state: 'open', openings: 1, remainingMs: null, consecutive: 0 }],
    ['consecutive', { version: 1, state: 'open', openings: 1, remainingMs: 5 }],
    ['snapshot', { version: 2, state: 'open', openings: 1, remainingMs: 5, consecutive: 0 }],
    ['snapshot', null],
  ])('a snapshot without a valid %s is rejected, and changes nothing', async (name, snapshot) => {
    const { guard } = await setUpOpen();
    expect(() => guard.hydrate(snapshot as unknown as BreakerSnapshot)).toThrow(
      expect.objectContaining({ code: 'MISCONFIGURED', message: expect.stringContaining(name) }),
    );
    expect(guard.state.state).toBe('open');
  });

  test('invalid options are rejected at construction', () => {
    const constructWith = (options: unknown) => () => breaker(options as BreakerOptions);
    const misconfigured = expect.objectContaining({ code: 'MISCONFIGURED' });
    expect(constructWith({})).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 5, failureRate: 0.5 })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 0 })).toThrow(misconfigured);
    expect(constructWith({ failureRate: 0 })).toThrow(misconfigured);
    expect(constructWith({ failureRate: 0.5, calls: 5, minimumCalls: 6 })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 1, probes: 2, successes: 3 })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 1, openFor: '5 parsecs' })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 1, openFor: '5s', maxOpenFor: '1s' })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 1, maxOpenFor: 0 })).toThrow(misconfigured);
    expect(constructWith({ consecutiveFailures: 1, window: '10s' })).toThrow(misconfigured);
    expect(constructWith({ failureRate: 0.5, window: '10s', calls: 5 })).toThrow(misconfigured);
  });
});

describe('a breaker whose target is seldom called', () => {
  const slow = { after: '1s', rate: 0.5 } as const;

  test.each<[BreakerOptions, 'fails' | 'is slow', number]>([
    [{ failureRate: 0.5 }, 'fails', 10],
    [{ failureRate: 1, window: '1s', minimumCalls: 3 }, 'fails', 3],
    [{ failureRate: 0.5, calls: 4 }, 'fails', 4],
    [{ failureRate: 0.5, slow }, 'fails', 10],
    [{ failureRate: 0.5, slow }, 'is slow', 10],
    [{ slow }, 'is slow', 10],
    [{ slow }, 'fails', 50],
    [{ failureRate: 0.5 }, 'is slow', 50],
  ])('with %j and a target that %s, admits %i of 50 calls', async (options, fault, expected) => {
    const { clock, guard } = setUp({ openFor: '24h', ...options });
    let calls = 0;
    for (let minute = 0; minute < 50; minute++) {
      await guard.tryRun(() => {
        calls++;
        if (fault === 'fails') throw genericError();
        clock.advanceSynchronously(2_000);
      });
      await clock.advance(60_000);
    }
    expect(calls).toBe(expected);
  });

  test('with enough traffic, the failure rate applies instead of consecutive failures', async () => {
    const { guard, succeed, fail } = setUp({ failureRate: 0.5 });
    for (let call = 0; call < 100; call++) await succeed();
    for (let call = 0; call < 20; call++) await fail();
    expect(guard.state.state).toBe('closed');
  });
});

test.each<BreakerOptions>([
  { consecutiveFailures: 5 },
  { failureRate: 0.5, minimumCalls: 5 },
  { failureRate: 1, calls: 5 },
])('with %j, reports the failure count until the breaker closes, even after a restart', async (options) => {
  const { clock, guard, succeed, fail } = setUp({ probes: 2, ...options });
  for (let call = 0; call < 7; call++) await fail();
  await clock.advance(60_000);
  expect(guard.state).toMatchObject({ state: 'open', failures: 5 });
  await fail();
  const restartedBreaker = setUp(options).guard;
  restartedBreaker.hydrate(guard.snapshot());
  expect(restartedBreaker.state).toMatchObject({ state: 'open', failures: 6 });
  await clock.advance(60_000);
  await succeed();
  expect(prometheusText({ inspect: () => [pipeline('users', guard).inspect()] })).toMatch(/breaker_failures\{.*\} 6\n/);
  expect(guard.state).toMatchObject({ state: 'half-open', failures: 6 });
  await succeed();
  expect(guard.state).toMatchObject({ state: 'closed', failures: 0 });
});

test.each([1, 3])('a breaker with %i probes recovers if it is saved and restored around each call', async (probes) => {
  const clock = Object.assign(new VirtualPlatform(), { unixMs: () => clock.now() });
  let saved: BreakerSnapshot | undefined;
  const invoke = async (work: () => unknown) => {
    const circuit = breaker({ consecutiveFailures: 1, openFor: 1_500, jitter: 0, probes, runtime: clock.runtime });
    if (saved !== undefined) circuit.hydrate(JSON.parse(JSON.stringify(saved)));
    const { ok } = await circuit.tryRun(work);
    saved = circuit.snapshot();
    await clock.advance('1s');
    return ok;
  };
  await invoke(() => Promise.reject(new Error('HTTP 503')));
  const results = [];
  while (results.length <= probes) results.push(await invoke(() => 1));
  expect([results, saved?.state]).toEqual([[false, ...Array(probes).fill(true)], 'closed']);
});
