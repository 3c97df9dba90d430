import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isTransient } from '../base/classify.ts';
import { bulkhead } from '../bulkhead/bulkhead.ts';
import { coalesce } from '../coalesce/coalesce.ts';
import { pipeline } from '../pipeline/pipeline.ts';
import { failure, status, VirtualPlatform, watch } from '../testing/support.test-support.ts';
import { timeout } from '../timeout/timeout.ts';
import { adaptiveLimit } from './adaptive-limit.ts';
import { AimdLimit, GradientLimit } from './limit-algorithm.ts';
import { rateLimit } from './rate-limit.ts';
import { WindowLimitCore } from './rate-limit-core.ts';
import { throttle } from './throttle.ts';

describe('a rate limit', () => {
  test('lets its burst through at once, then its rate, and says when the next may come', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 10, per: '1s', burst: 3, runtime: clock.runtime });
    const outcomes = () => Promise.all(Array.from({ length: 4 }, () => limit.tryRun(() => 1)));
    expect((await outcomes()).map((outcome) => outcome.ok)).toEqual([true, true, true, false]);
    expect(await limit.tryRun(() => 1)).toMatchObject({ error: { code: 'RATE_LIMITED', retryAfterMs: 100 } });
    await clock.advance(100);
    expect((await outcomes()).map((outcome) => outcome.ok)).toEqual([true, false, false, false]);
    await clock.advance(1_000_000);
    expect(limit.inspect()).toMatchObject({ available: 3 });
  });

  test('lets no more than its permits through in any minute, and no fewer', async () => {
    const clock = new VirtualPlatform();
    const quota = rateLimit({ permits: 15, per: '1m', runtime: clock.runtime });
    const passed: number[] = [];
    for (let second = 0; second < 600; second++) {
      // Busy and quiet times, so that the busiest minute begins anywhere.
      const calls = Math.floor(clock.random() * 3) * (second % 90 < 40 ? 1 : 0);
      for (let call = 0; call < calls; call++) if ((await quota.tryRun(() => 1)).ok) passed.push(second);
      await clock.advance(1_000);
    }
    const inMinuteFrom = passed.map((from) => passed.filter((at) => at >= from && at < from + 60).length);
    expect(Math.max(...inMinuteFrom)).toBe(15);
  });

  test('lets no more than its permits through in any time, also after calls gave up waiting', () => {
    const step = fc.record({ gapMs: fc.nat(5), leaves: fc.nat(9) });
    const steps = fc.array(step, { minLength: 50, maxLength: 100 });
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 4 }), steps, (permits, all) => {
        const core = new WindowLimitCore(permits, 10);
        let now = 0;
        const starts: number[] = [];
        for (const { gapMs, leaves } of all) {
          now += gapMs;
          // One of those that wait leaves, or if they are fewer, another call comes.
          const left = starts.filter((start) => start > now)[leaves];
          if (left === undefined) {
            starts.push(now + core.decide(now, Infinity));
          } else {
            core.giveBack(left);
            starts.splice(starts.indexOf(left), 1);
          }
        }
        const inTimeFrom = starts.map((from) => starts.filter((start) => start >= from && start < from + 10).length);
        expect(Math.max(...inTimeFrom)).toBeLessThanOrEqual(permits);
      }),
      { numRuns: 300 },
    );
  });

  test('with less than one permit, lets one call through in a longer time', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 0.5, runtime: clock.runtime });
    expect(await limit.tryRun(() => 1)).toMatchObject({ ok: true });
    expect(await limit.tryRun(() => 1)).toMatchObject({ error: { retryAfterMs: 2_000 } });
    await clock.advance(2_000);
    expect(await limit.tryRun(() => 1)).toMatchObject({ ok: true });
  });

  test('forgets calls that no longer count', () => {
    const core = new WindowLimitCore(2_000, 1_000);
    for (let now = 0; now < 10_000; now++) expect(core.decide(now, 0)).toBe(0);
    expect(core.available(10_000)).toBe(1_001);
    expect(core.available(20_000)).toBe(2_000);
  });

  test('queues calls in order, for at most waitFor', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 1, per: '1s', waitFor: '2s', runtime: clock.runtime });
    const at: number[] = [];
    const calls = Array.from({ length: 4 }, () => watch(limit.run(() => at.push(clock.now()))));
    await clock.settle();
    expect(calls[3]).toMatchObject({ state: 'failed', error: { code: 'RATE_LIMITED', retryAfterMs: 3_000 } });
    await clock.advance(10_000);
    expect(at).toEqual([0, 1_000, 2_000]);
  });

  test('P21: an aborted wait rejects immediately and gives its token back', async () => {
    const clock = new VirtualPlatform();
    const limit = rateLimit({ permits: 1, per: '1s', waitFor: '1s', runtime: clock.runtime });
    await limit.run(() => 1);
    const controller = new AbortController();
    const waiting = watch(limit.run(() => 2, { signal: controller.signal }));
    await clock.settle();
    expect(await limit.tryRun(() => 3)).toMatchObject({ ok: false });
    controller.abort();
    await clock.settle();
    expect(waiting.state).toBe('failed');
    const next = watch(limit.run(() => 4));
    await clock.advance(1_000);
    expect(next).toMatchObject({ state: 'ok', value: 4 });
  });
});

/** A target that works on `capacity` calls at a time, each for 10 ms, and lets the others wait. */
function settleAt(algorithm: AimdLimit | GradientLimit, capacity: number, dropsAbove = Infinity): number {
  for (let round = 0; round < 20_000; round++) {
    const running = algorithm.limit;
    const waits = Math.max(1, running / capacity);
    algorithm.onSample({ durationMs: 10 * waits, running, dropped: running > dropsAbove });
  }
  return algorithm.limit;
}

describe('an adaptive limit', () => {
  const bounds = { initial: 20, min: 1, max: 1_000 };

  test('gradient: settles near what the target can do, from below and from above', () => {
    for (const initial of [2, 20, 400]) {
      const settled = settleAt(new GradientLimit({ ...bounds, initial }), 50);
      expect(settled).toBeGreaterThan(40);
      expect(settled).toBeLessThan(150);
    }
  });

  test('gradient: falls when latency rises, though nothing fails', () => {
    const limit = new GradientLimit(bounds);
    for (let call = 0; call < 300; call++) limit.onSample({ durationMs: 10, running: limit.limit, dropped: false });
    const before = limit.limit;
    for (let call = 0; call < 150; call++) limit.onSample({ durationMs: 200, running: limit.limit, dropped: false });
    expect(limit.limit).toBeLessThan(before / 2);
  });

  test('aimd: saws below the limit at which the target drops calls', () => {
    const settled = settleAt(new AimdLimit(bounds), 1_000, 100);
    expect(settled).toBeGreaterThanOrEqual(80);
    expect(settled).toBeLessThanOrEqual(101);
  });

  test('aimd: rare failures do not hold back a target for many calls', () => {
    const limit = new AimdLimit(bounds);
    for (let call = 0; call < 10_000; call++) {
      limit.onSample({ durationMs: 10, running: limit.limit, dropped: call % 50 === 0 });
    }
    expect(limit.limit).toBeGreaterThan(500);
  });

  test.each(['gradient', 'aimd'] as const)(
    '%s: lets a healthy target work whose calls take very different times',
    async (algorithm) => {
      const clock = new VirtualPlatform();
      const limit = adaptiveLimit({ algorithm, queue: 1_000, runtime: clock.runtime });
      const work = () =>
        new Promise((resolve) => void clock.schedule(-Math.log(1 - clock.random()) * 200, () => resolve(1)));
      let answered = 0;
      const call = () => {
        void limit.tryRun(work).then(({ ok }) => {
          if (ok) answered++;
        });
        if (clock.now() < 30_000) clock.schedule(2, call);
      };
      call();
      await clock.advance(10_000);
      answered = 0;
      await clock.advance(20_000);
      expect(answered).toBeGreaterThan(8_000);
    },
  );

  test('does not grow while it is not used', () => {
    const limit = new AimdLimit(bounds);
    for (let call = 0; call < 1_000; call++) limit.onSample({ durationMs: 1, running: 2, dropped: false });
    expect(limit.limit).toBe(20);
  });

  test('rejects above its limit, and lowers it as calls time out', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime });
    const users = pipeline('users', timeout({ after: '1s', runtime }), limit);
    const calls = Array.from({ length: 11 }, () =>
      watch(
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
    '%s: grows again after an outage, also when all calls queue',
    async (algorithm) => {
      const clock = new VirtualPlatform();
      const limit = adaptiveLimit({ algorithm, queue: 1_000, runtime: clock.runtime });
      let isDown = false;
      const work = () =>
        new Promise((resolve, reject) => {
          clock.schedule(10, () => (isDown ? reject(status(503)) : resolve(1)));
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

  test('does not take time in its own queue for latency of the target', async () => {
    const clock = new VirtualPlatform();
    const limit = adaptiveLimit({ initial: 1, queue: 1, runtime: clock.runtime });
    const samples: number[] = [];
    limit.algorithm.onSample = ({ durationMs }) => samples.push(durationMs);
    const work = () => new Promise((resolve) => void clock.schedule(10, () => resolve(1)));
    for (let call = 0; call < 2; call++) watch(limit.run(work));
    await clock.advance(20);
    expect(samples).toEqual([10, 10]);
  });

  test('P7: a returned 503 can lower it, and a predicate that throws keeps no slot', async () => {
    const { runtime } = new VirtualPlatform();
    const limitAfter = async (on?: typeof isTransient) => {
      const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime, ...(on && { on }) });
      for (let call = 0; call < 5; call++) await limit.tryRun(() => ({ status: 503 }));
      return limit.inspect();
    };
    expect(await limitAfter()).toMatchObject({ limit: 10 });
    expect(await limitAfter(isTransient)).toMatchObject({ limit: 5 });
    const wrong = () => {
      throw failure();
    };
    expect(await limitAfter(wrong)).toEqual({ limit: 10, running: 0, waiting: 0 });
  });

  test("P6: the caller's abort teaches it nothing", async () => {
    const clock = new VirtualPlatform();
    const limit = adaptiveLimit({ algorithm: 'aimd', initial: 10, runtime: clock.runtime });
    const controller = new AbortController();
    watch(limit.run(() => new Promise(() => {}), { signal: controller.signal }));
    await clock.settle();
    controller.abort(new Error('left'));
    await clock.settle();
    expect(limit.algorithm.limit).toBe(10);
  });
});

test.each(['adaptive limit', 'throttle'])(
  'the %s learns nothing from what a policy further in refuses',
  async (kind) => {
    const { runtime } = new VirtualPlatform();
    const limit = adaptiveLimit({ runtime });
    const guard = throttle({ runtime });
    const full = bulkhead({ limit: 1, runtime });
    watch(full.run(() => new Promise(() => {})));
    // Behind a policy that splits the pipeline, the rejection looks like the work's own error.
    const users = pipeline('users', kind === 'throttle' ? guard : limit, coalesce({ runtime }), full);
    for (let call = 0; call < 50; call++) {
      expect(await users.tryRun(() => 1, { key: 'a' })).toMatchObject({ error: { code: 'REJECTED' } });
    }
    expect(limit.algorithm.limit).toBe(20);
    for (let call = 0; call < 3; call++) await guard.tryRun(() => Promise.reject(failure()));
    // Three failures of three calls.
    expect(guard.inspect()).toMatchObject({ refuseProbability: 3 / 4 });
  },
);

describe('a throttle', () => {
  test('rejects nothing while the target accepts at least half', async () => {
    const { runtime } = new VirtualPlatform();
    const guard = throttle({ runtime });
    for (let call = 0; call < 500; call++) {
      await guard.tryRun(() => (call % 2 === 0 ? 1 : Promise.reject(failure())));
    }
    expect(guard.inspect()).toEqual({ refuseProbability: 0, refused: 0 });
  });

  test('sends about twice as much as the target can take, rejecting the rest here', async () => {
    const clock = new VirtualPlatform();
    const guard = throttle({ runtime: clock.runtime, window: '10s' });
    let [sent, accepted, freeMs] = [0, 0, 0];
    const codes = new Set<unknown>();
    for (let call = 0; call < 40_000; call++) {
      if (call === 20_000) [sent, accepted] = [0, 0];
      const outcome = await guard.tryRun(() => {
        sent++;
        if (clock.now() < freeMs) throw status(503);
        accepted++;
        freeMs = clock.now() + 10;
      });
      if (!outcome.ok) codes.add((outcome.error as { code?: unknown }).code);
      clock.advanceSynchronously(1);
    }
    expect(sent / accepted).toBeGreaterThan(1.7);
    expect(sent / accepted).toBeLessThan(2.3);
    expect(codes).toEqual(new Set([undefined, 'THROTTLED']));
  });

  test('rejects calls to a target that hangs, also when the timeout is further out', async () => {
    const clock = new VirtualPlatform();
    const { runtime } = clock;
    const guard = throttle({ runtime });
    const users = pipeline('users', timeout({ after: 10, runtime }), guard);
    for (let call = 0; call < 30; call++) {
      watch(users.run(() => new Promise(() => {})));
      await clock.advance(10);
    }
    expect(guard.inspect()['refuseProbability']).toBe(0.9);
  });

  test('forgets, so that a target that recovered gets its calls', async () => {
    const clock = new VirtualPlatform();
    const guard = throttle({ runtime: clock.runtime, window: '10s' });
    for (let call = 0; call < 100; call++) await guard.tryRun(() => Promise.reject(failure()));
    expect(guard.core.refuseProbability(clock.now())).toBe(0.9);
    await clock.advance(11_000);
    expect(guard.core.refuseProbability(clock.now())).toBe(0);
  });

  test('after an outage of two minutes, half of the calls reach the target again within a minute', async () => {
    const clock = new VirtualPlatform();
    const guard = throttle({ runtime: clock.runtime });
    const callsIn = async (seconds: number, work: () => unknown): Promise<number> => {
      let answered = 0;
      for (let call = 0; call < seconds * 50; call++) {
        if ((await guard.tryRun(work)).ok) answered++;
        clock.advanceSynchronously(20);
      }
      return answered;
    };
    await callsIn(30, () => 1);
    await callsIn(120, () => Promise.reject(status(503)));
    await callsIn(59, () => 1);
    expect(await callsIn(1, () => 1)).toBeGreaterThan(25);
  });
});
