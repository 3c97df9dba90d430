/** Tests the breaker's state machine exhaustively on short paths, and on random long paths. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Verdict } from '../classify/classify.ts';
import { type BreakerChange, BreakerCore, type BreakerRules, NO_PERMIT } from './breaker-core.ts';
import { CountWindow, TimeWindow, type Window } from './window.ts';

const createRules = (overrides: Partial<BreakerRules> = {}): BreakerRules => ({
  consecutiveFailures: 2,
  window: null,
  failureRate: Infinity,
  minimumCalls: 1,
  slowAfterMs: Infinity,
  slowRate: Infinity,
  openForMs: 10,
  maxOpenForMs: 20,
  jitter: 0,
  probes: 2,
  successes: 2,
  probeForMs: 10,
  mode: 'enforcing',
  ...overrides,
});

/**
 * 'call' starts a call, and 'wait' advances the clock. `{ end, verdict }` completes the first or last call in flight.
 */
type Step = 'call' | 'wait' | { readonly end: 'first' | 'last'; readonly verdict: Verdict };

const STEPS: readonly Step[] = [
  'call',
  'wait',
  ...(['first', 'last'] as const).flatMap((end) =>
    (['success', 'failure', 'ignored'] as const).map((verdict) => ({ end, verdict })),
  ),
];

interface InFlightCall {
  readonly permit: number;
  readonly acquiredAtMs: number;
  readonly state: string;
  readonly epoch: number;
}

/** Runs a path of steps and checks the invariants after each one. */
class Explorer {
  readonly rules: BreakerRules;
  readonly core: BreakerCore;
  readonly changes: BreakerChange[] = [];
  readonly inFlight: InFlightCall[] = [];
  now = 0;
  /** The number of state changes so far. */
  epoch = 0;

  constructor(overrides: Partial<BreakerRules> = {}) {
    this.rules = createRules(overrides);
    this.core = new BreakerCore(
      this.rules,
      () => 0,
      (change) => {
        this.changes.push(change);
        this.epoch++;
      },
    );
  }

  step(step: Step): void {
    const before = { state: this.core.state, failures: this.core.failures(this.now), epoch: this.epoch };
    if (step === 'wait') {
      this.now += 5;
    } else if (step === 'call') {
      const retryAfterMs = this.core.retryAfterMs(this.now);
      const permit = this.core.decide(this.now);
      if (permit === NO_PERMIT) {
        if (before.state === 'closed') throw new Error('a closed breaker rejected a call');
        if (before.state === 'open' && retryAfterMs === 0)
          throw new Error('rejected a call although retryAfterMs was 0');
      } else {
        if (before.state === 'open' && retryAfterMs > 0) throw new Error('an open breaker let a call through');
        this.inFlight.push({ permit, acquiredAtMs: this.now, state: this.core.state, epoch: this.epoch });
      }
    } else {
      const endedCall = step.end === 'first' ? this.inFlight.shift() : this.inFlight.pop();
      if (endedCall === undefined) return;
      this.core.settle(this.now, endedCall.permit, step.verdict, 0);
      const isUnchanged = this.core.state === before.state && this.core.failures(this.now) === before.failures;
      // P11, P10: a result must change nothing if it is ignored or if its call began in an earlier epoch.
      if ((endedCall.epoch !== before.epoch || step.verdict === 'ignored') && !isUnchanged)
        throw new Error('a stale or ignored result changed the state');
    }
    this.checkInvariants();
  }

  checkInvariants(): void {
    const activeProbes = this.inFlight.filter(
      (call) =>
        call.state === 'half-open' && call.epoch === this.epoch && call.acquiredAtMs + this.rules.probeForMs > this.now,
    );
    if (this.core.state === 'half-open' && activeProbes.length > this.rules.probes) throw new Error('too many probes');
    if (this.core.retryAfterMs(this.now) < 0) throw new Error('retryAfterMs is negative');
    for (const { from, to } of this.changes) {
      if (from === to || (from === 'closed' && to === 'half-open')) throw new Error(`${from} to ${to}`);
    }
  }
}

describe('the breaker, explored exhaustively', () => {
  test.each([
    ['two consecutive failures, two probes', {}],
    ['one failure, one of two probes must succeed', { consecutiveFailures: 1, successes: 1 }],
    ['a failure rate over three calls', { consecutiveFailures: Infinity, failureRate: 0.5, minimumCalls: 2 }],
  ] as const)('P8, P10, P11: keeps its invariants on every path of 6 steps: %s', (_, overrides) => {
    let paths = 0;
    const reachedStates = new Set<string>();
    const walk = (path: readonly Step[]): void => {
      const window = 'failureRate' in overrides ? { window: new CountWindow(3) } : {};
      const explorer = new Explorer({ ...overrides, ...window });
      for (const step of path) explorer.step(step);
      reachedStates.add(explorer.core.state);
      paths++;
      if (path.length < 6) for (const step of STEPS) walk([...path, step]);
    };
    walk([]);
    // The second walk starts from an open breaker, so that short paths also explore the half-open state in depth.
    const stepsToOpen: Step[] = [
      'call',
      { end: 'first', verdict: 'failure' },
      'call',
      { end: 'first', verdict: 'failure' },
    ];
    const walkFromOpen = (path: readonly Step[]): void => {
      const window = 'failureRate' in overrides ? { window: new CountWindow(3) } : {};
      const explorer = new Explorer({ ...overrides, ...window });
      for (const step of [...stepsToOpen, 'wait', 'wait', ...path] as const) explorer.step(step);
      reachedStates.add(explorer.core.state);
      paths++;
      if (path.length < 5) for (const step of STEPS) walkFromOpen([...path, step]);
    };
    walkFromOpen([]);
    expect(paths).toBeGreaterThan(300_000);
    expect([...reachedStates].sort()).toEqual(['closed', 'half-open', 'open']);
  });
});

describe('the breaker, on random paths', () => {
  test('P8, P9, P11: keeps its invariants on long paths', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(...STEPS), { maxLength: 200 }),
        fc.integer({ min: 1, max: 4 }),
        fc.integer({ min: 1, max: 3 }),
        (path, probes, threshold) => {
          const explorer = new Explorer({ consecutiveFailures: threshold, probes, successes: probes });
          for (const step of path) explorer.step(step);
        },
      ),
      { numRuns: 500 },
    );
  });

  test('closes from any state once the target has recovered', async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...STEPS), { maxLength: 100 }), (path) => {
        const explorer = new Explorer();
        for (const step of path) explorer.step(step);
        for (let round = 0; round < 30; round++) {
          explorer.now += 10;
          const permit = explorer.core.decide(explorer.now);
          if (permit !== NO_PERMIT) explorer.core.settle(explorer.now, permit, 'success', 0);
        }
        expect(explorer.core.state).toBe('closed');
      }),
      { numRuns: 500 },
    );
  });

  test('P12: shifting all times by a constant changes no decision', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(...STEPS), { maxLength: 100 }),
        fc.integer({ min: 0, max: 1e9 }),
        (path, start) => {
          const [original, shifted] = [new Explorer(), new Explorer()];
          shifted.now = start;
          for (const step of path) {
            original.step(step);
            shifted.step(step);
            expect(shifted.core.state).toBe(original.core.state);
            expect(shifted.core.retryAfterMs(shifted.now)).toBe(original.core.retryAfterMs(original.now));
          }
        },
      ),
    );
  });

  test('a breaker restored from any snapshot matches the original, except that half-open becomes open', async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...STEPS), { maxLength: 60 }), (path) => {
        const original = new Explorer();
        for (const step of path) original.step(step);
        const copy = new Explorer();
        copy.now = 5_000;
        copy.core.hydrate(copy.now, original.core.snapshot(original.now));
        expect(copy.core.state).toBe(original.core.state === 'half-open' ? 'open' : original.core.state);
        if (original.core.state === 'open')
          expect(copy.core.retryAfterMs(copy.now)).toBe(original.core.retryAfterMs(original.now));
        expect(copy.core.failures(copy.now)).toBe(original.core.failures(original.now));
      }),
    );
  });
});

describe('windows', () => {
  const arbitraryCalls = fc.array(
    fc.record({ gapMs: fc.integer({ min: 0, max: 40 }), failed: fc.boolean(), slow: fc.boolean() }),
    { maxLength: 200 },
  );

  test('a count window of size n holds exactly the last n calls', async () => {
    await fc.assert(
      fc.property(arbitraryCalls, fc.integer({ min: 1, max: 20 }), (calls, size) => {
        const window: Window = new CountWindow(size);
        for (const call of calls) window.record(0, call.failed, call.slow);
        const lastCalls = calls.slice(-size);
        expect(window.calls).toBe(lastCalls.length);
        expect(window.failures).toBe(lastCalls.filter((call) => call.failed).length);
        expect(window.slow).toBe(lastCalls.filter((call) => call.slow).length);
      }),
    );
  });

  test('P5: a time window covers 90% to 100% of its length, and its counts are never negative', async () => {
    await fc.assert(
      fc.property(arbitraryCalls, (calls) => {
        const window: Window = new TimeWindow(100);
        let now = 0;
        const recordedCalls: { at: number; failed: boolean }[] = [];
        for (const call of calls) {
          now += call.gapMs;
          window.record(now, call.failed, call.slow);
          recordedCalls.push({ at: now, failed: call.failed });
          const callsWithin = (ms: number) => recordedCalls.filter((each) => each.at > now - ms);
          expect(window.calls).toBeGreaterThanOrEqual(callsWithin(90).length);
          expect(window.calls).toBeLessThanOrEqual(callsWithin(100.001).length);
          expect(window.failures).toBeGreaterThanOrEqual(callsWithin(90).filter((each) => each.failed).length);
        }
        window.advance(now + 100);
        expect([window.calls, window.failures, window.slow]).toEqual([0, 0, 0]);
      }),
    );
  });
});
