import { describe, expect, test } from 'vitest';
import { Deferred, genericError, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { retry } from '../retry/retry.ts';
import { timeout } from '../timeout/timeout.ts';
import { pipeline } from './pipeline.ts';
import type { PipelineEvent } from './reporter.ts';

function setUp() {
  const clock = new VirtualPlatform();
  return { clock, runtime: clock.runtime };
}

function createFullPipeline(clock: VirtualPlatform) {
  const { runtime } = clock;
  return pipeline(
    'users',
    timeout({ after: '5s', runtime }),
    retry({ runtime, baseDelay: 100, jitter: 'none' }),
    breaker({ consecutiveFailures: 5, runtime, jitter: 0 }),
    bulkhead({ limit: 100, runtime }),
  );
}

describe('a pipeline', () => {
  test('returns what the work returns, and throws what it throws', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    expect(await users.run(() => 7)).toBe(7);
    expect(await users.run(async () => 'later')).toBe('later');
    const workError = new TypeError('work failed');
    await expect(users.run(() => Promise.reject(workError))).rejects.toBe(workError);
    await expect(
      users.run(() => {
        throw workError;
      }),
    ).rejects.toBe(workError);
  });

  test('tryRun returns the outcome instead of throwing', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    expect(await users.tryRun(() => 7)).toEqual({ ok: true, value: 7 });
    const workError = new TypeError('work failed');
    expect(await users.tryRun(() => Promise.reject(workError))).toEqual({ ok: false, error: workError });
  });

  test('P1: a hundred parallel calls of 100 ms take 100 ms', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    const slowWork = () => new Promise<void>((resolve) => void clock.schedule(100, resolve));
    const allCalls = track(Promise.all(Array.from({ length: 100 }, () => users.run(slowWork))));
    await clock.advance(99);
    expect(allCalls.state).toBe('pending');
    await clock.advance(1);
    expect(allCalls.state).toBe('ok');
  });

  test('P2, S12: a nested call through the same pipeline does not deadlock', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    expect(await users.run((context) => users.run(() => 'inner', { parent: context }))).toBe('inner');
  });

  test('P3, S12: a hanging call does not block other calls, reading the state, or isolate()', async () => {
    const { clock } = setUp();
    const circuit = breaker({ consecutiveFailures: 5, runtime: clock.runtime });
    void circuit.run(() => new Promise(() => {}));
    expect(await circuit.run(() => 'other')).toBe('other');
    expect(circuit.state.state).toBe('closed');
    const hold = circuit.isolate();
    expect(circuit.state.state).toBe('isolated');
    await expect(circuit.run(() => 1)).rejects.toMatchObject({ code: 'ISOLATED' });
    hold.release();
    expect(await circuit.run(() => 1)).toBe(1);
  });

  test('P14: an abort during backoff rejects the call with the abort reason, and stops the retries', async () => {
    const { clock, runtime } = setUp();
    const controller = new AbortController();
    let calls = 0;
    const work = () => {
      calls++;
      throw refusedError();
    };
    const call = track(retry({ runtime, baseDelay: '10s', jitter: 'none' }).run(work, { signal: controller.signal }));
    await clock.advance(1);
    expect(call.state).toBe('pending');
    const reason = new Error('the user left');
    controller.abort(reason);
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: reason });
    await clock.advance(100_000);
    expect(calls).toBe(1);
    expect(clock.pending).toBe(0);
  });

  test('P14: an abort rejects the call immediately, even if the running work ignores its signal', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    const controller = new AbortController();
    const call = track(users.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort();
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: controller.signal.reason });
  });

  test('P15: an already aborted signal prevents the work from running', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    let calls = 0;
    const reason = new Error('before');
    await expect(users.run(() => calls++, { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
    expect(calls).toBe(0);
  });

  test('P14: a nested call is aborted with its parent, even if it has its own signal', async () => {
    const { clock, runtime } = setUp();
    const [parentController, nestedController] = [new AbortController(), new AbortController()];
    const inner = retry({ runtime });
    let signal: AbortSignal | undefined;
    const work = (context: { signal: AbortSignal }) => {
      signal = context.signal;
      return new Promise(() => {});
    };
    track(
      retry({ runtime }).run((context) => inner.run(work, { parent: context, signal: nestedController.signal }), {
        signal: parentController.signal,
      }),
    );
    await clock.settle();
    expect(signal?.aborted).toBe(false);
    const reason = new Error('the user left');
    parentController.abort(reason);
    expect(signal?.reason).toBe(reason);
  });

  test('treats null options as no options', async () => {
    const { clock, runtime } = setUp();
    const nullOptions = null as unknown as undefined;
    expect(await retry({ runtime }).run(() => 1, nullOptions)).toBe(1);
    expect(await createFullPipeline(clock).tryRun(() => 1, nullOptions)).toMatchObject({ ok: true, value: 1 });
  });

  test('rejects a signal that is not an AbortSignal, and leaves no call in flight', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    const signal = new AbortController() as unknown as AbortSignal;
    expect(await users.tryRun(() => 1, { signal })).toMatchObject({
      error: { code: 'MISCONFIGURED', message: expect.stringContaining('controller.signal') },
    });
    expect(users.inspect()).toMatchObject({ inFlight: 0 });
  });

  test('P20: a throwing listener does not affect the result or the other listeners', async () => {
    const { clock, runtime } = setUp();
    const events: PipelineEvent[] = [];
    const users = pipeline('users', retry({ runtime, baseDelay: 1, onRetry: () => fail('onRetry failed') }));
    users.subscribe(() => fail('listener failed'));
    users.subscribe((event) => events.push(event));
    let calls = 0;
    const call = track(users.run(() => (++calls < 3 ? fail('backend') : 'good')));
    await clock.advance(1_000);
    expect(call).toMatchObject({ state: 'ok', value: 'good' });
    expect(events.map((event) => event.type)).toEqual(['retry', 'retry']);
    expect(users.counters().listenersThrown).toBe(2);
  });

  test('P22: a timeout inside a retry policy aborts only the current attempt', async () => {
    const { clock, runtime } = setUp();
    const users = pipeline(
      'users',
      retry({ runtime, idempotent: true, baseDelay: 0 }),
      timeout({ after: 100, runtime }),
    );
    const signals: AbortSignal[] = [];
    const call = track(
      users.run((context) => {
        signals.push(context.signal);
        return context.attempt === 1 ? new Promise(() => {}) : `attempt ${context.attempt}`;
      }),
    );
    const other = track(users.run(() => new Promise((resolve) => void clock.schedule(99, () => resolve('other')))));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'ok', value: 'attempt 2' });
    expect(signals.map((signal) => signal.aborted)).toEqual([true, false]);
    expect(other).toMatchObject({ state: 'ok', value: 'other' });
  });

  test('P23: the state does not grow over 10,000 calls', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    for (let call = 0; call < 1_000; call++) await users.run(() => call);
    const sizeBefore = JSON.stringify(users.inspect()).length;
    for (let call = 0; call < 9_000; call++) await users.run(() => call);
    expect(users.counters()).toMatchObject({ calls: 10_000, succeeded: 10_000 });
    expect(JSON.stringify(users.inspect()).length).toBe(sizeBefore + 2);
  });

  test('passes the attempt number and the deadline to the work', async () => {
    const { clock, runtime } = setUp();
    const users = pipeline(
      'users',
      timeout({ after: '2s', runtime }),
      retry({ runtime, baseDelay: 500, jitter: 'none' }),
    );
    const observedContexts: unknown[] = [];
    const call = track(
      users.run((context) => {
        observedContexts.push([context.attempt, context.deadline, context.remainingMs()]);
        if (context.attempt < 3) throw genericError();
      }),
    );
    await clock.advance(1_600);
    expect(call.state).toBe('ok');
    expect(observedContexts).toEqual([
      [1, 2_000, 2_000],
      [2, 2_000, 1_500],
      [3, 2_000, 500],
    ]);
  });

  test('stays isolated until every hold is released', async () => {
    const { clock } = setUp();
    const users = createFullPipeline(clock);
    const first = users.isolate();
    {
      using _second = users.isolate();
      first.release();
      first.release();
      await expect(users.run(() => 1)).rejects.toMatchObject({ code: 'ISOLATED' });
      expect(await users.tryRun(() => 1)).toMatchObject({ ok: false, error: { code: 'ISOLATED' } });
    }
    expect(await users.run(() => 1)).toBe(1);
    expect(users.inspect()).toMatchObject({ isolated: false, counters: { refused: { ISOLATED: 2 } } });
  });

  test('shares a policy with other pipelines', async () => {
    const { clock, runtime } = setUp();
    const shared = breaker({ consecutiveFailures: 1, runtime, jitter: 0 });
    const reads = pipeline('reads', shared);
    const writes = pipeline('writes', bulkhead({ limit: 1, runtime }), shared);
    await expect(reads.run(() => fail('down'))).rejects.toThrow('down');
    await expect(writes.run(() => 1)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN', retryAfterMs: 5_000 });
    await clock.advance(5_000);
    expect(await writes.run(() => 1)).toBe(1);
    expect(await reads.run(() => 2)).toBe(2);
  });

  test('releases every stage when a predicate throws, and rejects with that error', async () => {
    const { runtime } = setUp();
    const limiter = bulkhead({ limit: 1, runtime });
    const throwingPredicate = () => fail('a broken predicate');
    const users = pipeline('users', limiter, breaker({ consecutiveFailures: 1, runtime, on: throwingPredicate }));
    await expect(users.run(() => 1)).rejects.toThrow('a broken predicate');
    expect(limiter.core.running).toBe(0);
  });

  test('throws if its policies use different runtimes, or if a policy appears twice', () => {
    const one = retry({ runtime: new VirtualPlatform().runtime });
    const other = retry({ runtime: new VirtualPlatform().runtime });
    expect(() => pipeline('mixed', one, other)).toThrow(expect.objectContaining({ code: 'MISCONFIGURED' }));
    expect(() => pipeline('twice', one, one)).toThrow(expect.objectContaining({ code: 'MISCONFIGURED' }));
  });
});

describe('a slot from tryAcquire()', () => {
  test('is acquired from breakers and bulkheads, and released at the end of the `using` block', () => {
    const { runtime } = setUp();
    const limiter = bulkhead({ limit: 1, runtime });
    const users = pipeline('users', retry({ runtime }), breaker({ consecutiveFailures: 1, runtime }), limiter);
    {
      using slot = users.tryAcquire();
      expect(slot.ok).toBe(true);
      using second = users.tryAcquire();
      expect(second).toMatchObject({ ok: false, error: { code: 'REJECTED' } });
      expect(limiter.core.running).toBe(1);
    }
    expect(limiter.core.running).toBe(0);
    expect(users.inspect()).toMatchObject({ inFlight: 0 });
  });

  test('fail() opens the breaker; release() alone records no outcome', () => {
    const { runtime } = setUp();
    const circuit = breaker({ consecutiveFailures: 1, runtime });
    const users = pipeline('users', circuit);
    using releasedSlot = users.tryAcquire();
    if (releasedSlot.ok) releasedSlot.release();
    expect(circuit.state.state).toBe('closed');
    using slot = users.tryAcquire();
    if (slot.ok) slot.fail(genericError());
    expect(circuit.state.state).toBe('open');
    expect(users.tryAcquire()).toMatchObject({ ok: false, error: { code: 'CIRCUIT_OPEN' } });
  });
});

describe('calls without options, which take the fast path', () => {
  test('cancel their timeout when they finish in time', async () => {
    const { clock, runtime } = setUp();
    const limiter = bulkhead({ limit: 2, runtime });
    for (const users of [
      pipeline('timeout first', timeout({ after: 100, runtime }), limiter),
      pipeline('bulkhead first', limiter, timeout({ after: 100, runtime })),
    ]) {
      const call = track(users.run(() => new Promise((resolve) => void clock.schedule(99, () => resolve('in time')))));
      await clock.advance(1_000);
      expect(call).toMatchObject({ state: 'ok', value: 'in time' });
      expect(users.counters()).toMatchObject({ calls: 1, succeeded: 1, failed: 0, timeouts: 0 });
      expect(limiter.core.running).toBe(0);
      expect(clock.pending).toBe(0);
    }
  });

  test('hand their bulkhead slot to a waiting call', async () => {
    const { clock, runtime } = setUp();
    const users = pipeline('users', bulkhead({ limit: 1, queue: 2, runtime }));
    const work = new Deferred<string>();
    const calls = [1, 2, 3].map(() => track(users.run(() => work.promise)));
    work.resolve('done');
    await clock.settle();
    expect(calls.map((call) => call.state)).toEqual(['ok', 'ok', 'ok']);
  });

  test('can time out while waiting for a slot', async () => {
    const { clock, runtime } = setUp();
    const limiter = bulkhead({ limit: 1, queue: 1, runtime });
    const users = pipeline('users', timeout({ after: 100, runtime }), limiter);
    void limiter.run(() => new Promise(() => {}));
    const call = track(users.run(() => 1));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } });
    expect(limiter.core.waiting).toBe(0);
  });

  test('are retried under one timeout that covers all attempts', async () => {
    const { clock, runtime } = setUp();
    const users = pipeline(
      'users',
      timeout({ after: 250, runtime }),
      retry({ runtime, baseDelay: 100, jitter: 'none' }),
    );
    let attempts = 0;
    const call = track(
      users.run(() => {
        if (++attempts === 1) throw refusedError();
        return new Promise(() => {});
      }),
    );
    await clock.advance(249);
    expect([call.state, attempts]).toEqual(['pending', 2]);
    await clock.advance(1);
    expect(call).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } });
    expect(users.counters()).toMatchObject({ timeouts: 1, retries: 1, failed: 1 });
  });
});

describe('cancellation', () => {
  test('frees a bulkhead slot only when the abandoned work has ended', async () => {
    const { clock, runtime } = setUp();
    const limiter = bulkhead({ limit: 1, runtime });
    const users = pipeline('users', timeout({ after: 100, runtime }), limiter);
    const work = new Deferred<string>();
    const call = track(users.run(() => work.promise));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } });
    expect(limiter.core.running).toBe(1);
    work.resolve('late');
    await clock.settle();
    expect(limiter.core.running).toBe(0);
  });

  test('a cooperative timeout waits for the aborted work, and accepts a late result', async () => {
    const { clock, runtime } = setUp();
    const cooperative = timeout({ after: 100, mode: 'cooperative', runtime });
    const work = new Deferred<string>();
    const slow = track(cooperative.run(() => work.promise));
    const abortableCall = track(
      cooperative.run(
        ({ signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
      ),
    );
    await clock.advance(200);
    expect(slow.state).toBe('pending');
    expect(abortableCall).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } });
    work.resolve('late');
    await clock.settle();
    expect(slow).toMatchObject({ state: 'ok', value: 'late' });
  });

  test('an abort by the caller does not wait for the work, even under a cooperative timeout', async () => {
    const { clock, runtime } = setUp();
    const cooperative = timeout({ after: 100, mode: 'cooperative', runtime });
    const controller = new AbortController();
    const call = track(cooperative.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.advance(200);
    expect(call.state).toBe('pending');
    controller.abort();
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: controller.signal.reason });
  });

  test('a synchronous abort from inside the work rejects the call with the abort reason', async () => {
    const { clock, runtime } = setUp();
    const controller = new AbortController();
    const reason = new Error('from within');
    const call = track(
      retry({ runtime }).run(
        () => {
          controller.abort(reason);
          return new Promise(() => {});
        },
        { signal: controller.signal },
      ),
    );
    await clock.settle();
    expect(call).toMatchObject({ state: 'failed', error: reason });
  });

  test('a timeout while a retry is queued reports the last failure as its cause', async () => {
    const { clock, runtime } = setUp();
    const limiter = bulkhead({ limit: 1, queue: 1, runtime });
    const users = pipeline(
      'users',
      timeout({ after: 100, runtime }),
      retry({ runtime, baseDelay: 10, jitter: 'none' }),
      limiter,
    );
    const call = track(users.run(() => Promise.reject(refusedError())));
    await clock.settle();
    void limiter.run(() => new Promise(() => {}));
    await clock.advance(100);
    expect(call).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT', cause: { code: 'ECONNREFUSED' } } });
    expect(limiter.core.waiting).toBe(0);
  });
});

function fail(message: string): never {
  throw new Error(message);
}
