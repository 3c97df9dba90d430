import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { genericError, httpError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { isTransient } from '../classify/classify.ts';
import { coalesce } from '../coalesce/coalesce.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { timeout } from '../timeout/timeout.ts';
import { adaptiveLimit } from './adaptive-limit.ts';
import { AimdLimit, GradientLimit } from './limit-algorithm.ts';
import { rateLimit } from './rate-limit.ts';
import { WindowLimitCore } from './rate-limit-core.ts';
import { throttle } from './throttle.ts';

describe('a rate limit', () => {
  test('admits a burst immediately, then admits at its rate, and reports retryAfterMs', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 10, per: '1s', burst: 3, runtime: clock.runtime });
    const runFourCalls = () => Promise.all(Array.from({ length: 4 }, () => limit.tryRun(() => 1)));
    expect((await runFourCalls()).map((outcome) => outcome.ok)).toEqual([true, true, true, false]);
    expect(await limit.tryRun(() => 1)).toMatchObject({ error: { code: 'RATE_LIMITED', retryAfterMs: 100 } });
    await clock.advance(100);
    expect((await runFourCalls()).map((outcome) => outcome.ok)).toEqual([true, false, false, false]);
    await clock.advance(1_000_000);
    expect(limit.inspect()).toMatchObject({ available: 3 });
  });

  test('admits exactly `permits` calls in the busiest minute', async () => {
    const clock = new VirtualPlatform();
    const quota = rateLimit({ permits: 15, per: '1m', runtime: clock.runtime });
    const admittedSeconds: number[] = [];
    for (let second = 0; second < 600; second++) {
      // Alternate busy and idle periods, so that the busiest minute is not aligned to a fixed window.
      const calls = Math.floor(clock.random() * 3) * (second % 90 < 40 ? 1 : 0);
      for (let call = 0; call < calls; call++) if ((await quota.tryRun(() => 1)).ok) admittedSeconds.push(second);
      await clock.advance(1_000);
    }
    const countsPerMinute = admittedSeconds.map(
      (from) => admittedSeconds.filter((second) => second >= from && second < from + 60).length,
    );
    expect(Math.max(...countsPerMinute)).toBe(15);
  });

  test('never exceeds `permits` in any window, even after waiting calls are cancelled', async () => {
    const step = fc.record({ gapMs: fc.nat(5), cancelIndex: fc.nat(9) });
    const steps = fc.array(step, { minLength: 50, maxLength: 100 });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), steps, (permits, generatedSteps) => {
        const core = new WindowLimitCore(permits, 10);
        let now = 0;
        const starts: number[] = [];
        for (const { gapMs, cancelIndex } of generatedSteps) {
          now += gapMs;
          // Cancel the waiting call at index `cancelIndex`. If there is no such call, add a new one.
          const cancelledStart = starts.filter((start) => start > now)[cancelIndex];
          if (cancelledStart === undefined) {
            starts.push(now + core.decide(now, Infinity));
          } else {
            core.refund(cancelledStart);
            starts.splice(starts.indexOf(cancelledStart), 1);
          }
        }
        const countsPerWindow = starts.map(
          (from) => starts.filter((start) => start >= from && start < from + 10).length,
        );
        expect(Math.max(...countsPerWindow)).toBeLessThanOrEqual(permits);
      }),
      { numRuns: 300 },
    );
  });

  test('with 0.5 permits per second, admits one call every two seconds', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 0.5, runtime: clock.runtime });
    expect(await limit.tryRun(() => 1)).toMatchObject({ ok: true });
    expect(await limit.tryRun(() => 1)).toMatchObject({ error: { retryAfterMs: 2_000 } });
    await clock.advance(2_000);
    expect(await limit.tryRun(() => 1)).toMatchObject({ ok: true });
  });

  test('expires calls that have left the window', () => {
    const core = new WindowLimitCore(2_000, 1_000);
    for (let now = 0; now < 10_000; now++) expect(core.decide(now, 0)).toBe(0);
    expect(core.available(10_000)).toBe(1_001);
    expect(core.available(20_000)).toBe(2_000);
  });

  test('queues calls in order, for at most waitFor', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 1, per: '1s', waitFor: '2s', runtime: clock.runtime });
    const startTimes: number[] = [];
    const calls = Array.from({ length: 4 }, () => track(limit.run(() => startTimes.push(clock.now()))));
    await clock.settle();
    expect(calls[3]).toMatchObject({ state: 'failed', error: { code: 'RATE_LIMITED', retryAfterMs: 3_000 } });
    await clock.advance(10_000);
    expect(startTimes).toEqual([0, 1_000, 2_000]);
  });

  test('P21: an aborted wait rejects immediately and releases its token', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 1, per: '1s', waitFor: '1s', runtime: clock.runtime });
    await limit.run(() => 1);
    const controller = new AbortController();
    const waiting = track(limit.run(() => 2, { signal: controller.signal }));
    await clock.settle();
    expect(await limit.tryRun(() => 3)).toMatchObject({ ok: false });
    controller.abort();
    await clock.settle();
    expect(waiting.state).toBe('failed');
    const next = track(limit.run(() => 4));
    await clock.advance(1_000);
    expect(next).toMatchObject({ state: 'ok', value: 4 });
  });
});

/**
 * Runs the algorithm against a simulated target service, and returns the final limit. The target serves `capacity`
 * calls concurrently and queues the rest. Each call takes 10 ms to serve.
 */
function runUntilConverged(algorithm: AimdLimit | GradientLimit, capacity: number, dropThreshold = Infinity): number {
  for (let round = 0; round < 20_000; round++) {
    const running = algorithm.limit;
    const slowdown = Math.max(1, running / capacity);
    algorithm.onSample({ durationMs: 10 * slowdown, running, dropped: running > dropThreshold });
  }
  return algorithm.limit;
}

describe('an adaptive limit', () => {
  const bounds = { initial: 20, min: 1, max: 1_000 };

  test('gradient: converges near the target’s capacity, from below and from above', () => {
    for (const initial of [2, 20, 400]) {
      const finalLimit = runUntilConverged(new GradientLimit({ ...bounds, initial }), 50);
      expect(finalLimit).toBeGreaterThan(40);
      expect(finalLimit).toBeLessThan(150);
    }
  });

  test('gradient: falls when latency rises, though nothing fails', () => {
    const limit = new GradientLimit(bounds);
    for (let call = 0; call < 300; call++) limit.onSample({ durationMs: 10, running: limit.limit, dropped: false });
    const previousLimit = limit.limit;
    for (let call = 0; call < 150; call++) limit.onSample({ durationMs: 200, running: limit.limit, dropped: false });
    expect(limit.limit).toBeLessThan(previousLimit / 2);
  });

  test('aimd: oscillates just below the concurrency at which the target drops calls', () => {
    const finalLimit = runUntilConverged(new AimdLimit(bounds), 1_000, 100);
    expect(finalLimit).toBeGreaterThanOrEqual(80);
    expect(finalLimit).toBeLessThanOrEqual(101);
  });

  test('aimd: rare failures do not keep the limit low for a high-capacity target', () => {
    const limit = new AimdLimit(bounds);
    for (let call = 0; call < 10_000; call++) {
      limit.onSample({ durationMs: 10, running: limit.limit, dropped: call % 50 === 0 });
    }
    expect(limit.limit).toBeGreaterThan(500);
  });

  test.each(['gradient', 'aimd'] as const)(
    '%s: does not throttle a healthy target whose latency varies widely',
    async (algorithm) => {
      const clock = new VirtualPlatform();
      const limit = adaptiveLimit({ algorithm, queue: 1_000, runtime: clock.runtime });
      const work = () =>
        new Promise((resolve) => void clock.schedule(-Math.log(1 - clock.random()) * 200, () => resolve(1)));
      let successes = 0;
      const callRepeatedly = () => {
        void limit.tryRun(work).then(({ ok }) => {
          if (ok) successes++;
        });
        if (clock.now() < 30_000) clock.schedule(2, callRepeatedly);
      };
      callRepeatedly();
      await clock.advance(10_000);
      successes = 0;
      await clock.advance(20_000);
      expect(successes).toBeGreaterThan(8_000);
    },
  );

  test('does not grow while it is underused', () => {
    const limit = new AimdLimit(bounds);
    for (let call = 0; call < 1_000; call++) limit.onSample({ durationMs: 1, running: 2, dropped: false });
    expect(limit.limit).toBe(20);
  });

  test('rejects calls above its limit, and lowers the limit as calls time out', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime });
    const users = pipeline('users', timeout({ after: '1s', runtime }), limit);
    const calls = Array.from({ length: 11 }, () =>
      track(
        users.run(
          ({ signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
        ),
      ),
    );
    await clock.settle();
    expect(calls[10]).toMatchObject({ state: 'failed', error: { code: 'REJECTED' } });
    await clock.advance(1_000);
    expect(limit.inspect()).toEqual({ limit: 3, running: 0, waiting: 0 });
  });

  test.each(['gradient', 'aimd'] as const)(
    '%s: grows again after an outage, even if all calls are queued',
    async (algorithm) => {
      const clock = new VirtualPlatform();
      const limit = adaptiveLimit({ algorithm, queue: 1_000, runtime: clock.runtime });
      let isDown = false;
      const work = () =>
        new Promise((resolve, reject) => {
          clock.schedule(10, () => (isDown ? reject(httpError(503)) : resolve(1)));
        });
      const caller = async () => {
        while (clock.now() < 6_000) await limit.tryRun(work);
      };
      const callers = Array.from({ length: 50 }, caller);
      await clock.advance(1_000);
      isDown = true;
      await clock.advance(500);
      expect(limit.inspect()['limit']).toBe(1);
      isDown = false;
      await clock.advance(4_000);
      expect(limit.inspect()['limit']).toBeGreaterThan(15);
      await clock.advance(1_000);
      await Promise.all(callers);
    },
  );

  test('does not count time in its own queue as target latency', async () => {
    const clock = new VirtualPlatform();
    const limit = adaptiveLimit({ initial: 1, queue: 1, runtime: clock.runtime });
    const samples: number[] = [];
    limit.algorithm.onSample = ({ durationMs }) => samples.push(durationMs);
    const work = () => new Promise((resolve) => void clock.schedule(10, () => resolve(1)));
    for (let call = 0; call < 2; call++) track(limit.run(work));
    await clock.advance(20);
    expect(samples).toEqual([10, 10]);
  });

  test('P7: a returned 503 can lower the limit, and a throwing predicate does not leak a slot', async () => {
    const { runtime } = new VirtualPlatform();
    const inspectAfter503s = async (on?: typeof isTransient) => {
      const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime, ...(on && { on }) });
      for (let call = 0; call < 5; call++) await limit.tryRun(() => ({ status: 503 }));
      return limit.inspect();
    };
    expect(await inspectAfter503s()).toMatchObject({ limit: 10 });
    expect(await inspectAfter503s(isTransient)).toMatchObject({ limit: 5 });
    const throwingPredicate = () => {
      throw genericError();
    };
    expect(await inspectAfter503s(throwingPredicate)).toEqual({ limit: 10, running: 0, waiting: 0 });
  });

  test('P6: an abort by the caller does not change the limit', async () => {
    const clock = new VirtualPlatform();
    const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime: clock.runtime });
    const controller = new AbortController();
    track(limit.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort(new Error('caller aborted'));
    await clock.settle();
    expect(limit.algorithm.limit).toBe(10);
  });
});

test.each(['adaptive limit', 'throttle'])('the %s ignores rejections by an inner policy', async (kind) => {
  const { runtime } = new VirtualPlatform();
  const limit = adaptiveLimit({ runtime });
  const throttler = throttle({ runtime });
  const fullBulkhead = bulkhead({ limit: 1, runtime });
  track(fullBulkhead.run(() => new Promise(() => {})));
  // This is the hard case: `coalesce` runs the inner policies as part of the work, so the bulkhead's rejection reaches
  // the outer policy in the same way as an error from the work itself.
  const users = pipeline('users', kind === 'throttle' ? throttler : limit, coalesce({ runtime }), fullBulkhead);
  for (let call = 0; call < 50; call++) {
    expect(await users.tryRun(() => 1, { key: 'a' })).toMatchObject({ error: { code: 'REJECTED' } });
  }
  expect(limit.algorithm.limit).toBe(20);
  for (let call = 0; call < 3; call++) await throttler.tryRun(() => Promise.reject(genericError()));
  // Only the three real failures were counted, not the 50 rejections.
  expect(throttler.inspect()).toMatchObject({ refuseProbability: 3 / 4 });
});

describe('a throttle', () => {
  test('rejects nothing while the target accepts at least half of the calls', async () => {
    const { runtime } = new VirtualPlatform();
    const throttler = throttle({ runtime });
    for (let call = 0; call < 500; call++) {
      await throttler.tryRun(() => (call % 2 === 0 ? 1 : Promise.reject(genericError())));
    }
    expect(throttler.inspect()).toEqual({ refuseProbability: 0, refused: 0 });
  });

  test('sends about twice what the target accepts, and rejects the rest locally', async () => {
    const clock = new VirtualPlatform();
    const throttler = throttle({ runtime: clock.runtime, window: '10s' });
    let [sent, accepted, busyUntilMs] = [0, 0, 0];
    const codes = new Set<unknown>();
    for (let call = 0; call < 40_000; call++) {
      if (call === 20_000) [sent, accepted] = [0, 0];
      const outcome = await throttler.tryRun(() => {
        sent++;
        if (clock.now() < busyUntilMs) throw httpError(503);
        accepted++;
        busyUntilMs = clock.now() + 10;
      });
      if (!outcome.ok) codes.add((outcome.error as { code?: unknown }).code);
      clock.advanceSynchronously(1);
    }
    expect(sent / accepted).toBeGreaterThan(1.7);
    expect(sent / accepted).toBeLessThan(2.3);
    expect(codes).toEqual(new Set([undefined, 'THROTTLED']));
  });

  test('rejects calls to a hanging target, even if the timeout is an outer policy', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const throttler = throttle({ runtime });
    const users = pipeline('users', timeout({ after: 10, runtime }), throttler);
    for (let call = 0; call < 30; call++) {
      track(users.run(() => new Promise(() => {})));
      await clock.advance(10);
    }
    expect(throttler.inspect()['refuseProbability']).toBe(0.9);
  });

  test('stops rejecting once the failures have left the window', async () => {
    const clock = new VirtualPlatform();
    const throttler = throttle({ runtime: clock.runtime, window: '10s' });
    for (let call = 0; call < 100; call++) await throttler.tryRun(() => Promise.reject(genericError()));
    expect(throttler.core.rejectionProbability(clock.now())).toBe(0.9);
    await clock.advance(11_000);
    expect(throttler.core.rejectionProbability(clock.now())).toBe(0);
  });

  test('after an outage of two minutes, half of the calls reach the target again within a minute', async () => {
    const clock = new VirtualPlatform();
    const throttler = throttle({ runtime: clock.runtime });
    const countSuccesses = async (seconds: number, work: () => unknown): Promise<number> => {
      let successes = 0;
      for (let call = 0; call < seconds * 50; call++) {
        if ((await throttler.tryRun(work)).ok) successes++;
        clock.advanceSynchronously(20);
      }
      return successes;
    };
    await countSuccesses(30, () => 1);
    await countSuccesses(120, () => Promise.reject(httpError(503)));
    await countSuccesses(59, () => 1);
    expect(await countSuccesses(1, () => 1)).toBeGreaterThan(25);
  });
});
