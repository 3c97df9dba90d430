/** Property tests of random pipelines with random work: calls settle, and no slot, timer or queue entry leaks. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { genericError, httpError, refusedError, track, VirtualPlatform } from '../../test/policy-support.ts';
import { breaker } from '../breaker/breaker.ts';
import { type Bulkhead, bulkhead } from '../bulkhead/bulkhead.ts';
import { coalesce } from '../coalesce/coalesce.ts';
import { fallback } from '../degrade/fallback.ts';
import { staleCache } from '../degrade/stale-cache.ts';
import { hedge } from '../hedge/hedge.ts';
import { type AdaptiveLimit, adaptiveLimit } from '../limits/adaptive-limit.ts';
import { rateLimit } from '../limits/rate-limit.ts';
import { throttle } from '../limits/throttle.ts';
import { retry } from '../retry/retry.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { timeout } from '../timeout/timeout.ts';
import type { Work } from './call.ts';
import { Pipeline } from './pipeline.ts';
import type { AnyPolicy } from './policy.ts';

const POLICY_KINDS = [
  'retry',
  'breaker',
  'timed breaker',
  'bulkhead',
  'queue',
  'timeout',
  'cooperative',
  'rate',
  'adaptive',
  'throttle',
  'hedge',
  'fallback',
  'stale',
  'coalesce',
] as const;

function createPolicy(kind: (typeof POLICY_KINDS)[number], runtime: Runtime): AnyPolicy {
  switch (kind) {
    case 'retry':
      return retry({ runtime, baseDelay: 10, idempotent: true }) as AnyPolicy;
    case 'breaker':
      return breaker({ runtime, consecutiveFailures: 2, openFor: 50 }) as AnyPolicy;
    case 'timed breaker':
      return breaker({ runtime, slow: { after: 30, rate: 0.5 }, minimumCalls: 2, openFor: 50 }) as AnyPolicy;
    case 'bulkhead':
      return bulkhead({ runtime, limit: 2 }) as AnyPolicy;
    case 'queue':
      return bulkhead({ runtime, limit: 1, queue: 2, queueFor: 40 }) as AnyPolicy;
    case 'timeout':
      return timeout({ runtime, after: 60 }) as AnyPolicy;
    case 'cooperative':
      return timeout({ runtime, after: 45, mode: 'cooperative' }) as AnyPolicy;
    case 'rate':
      return rateLimit({ runtime, permits: 2, per: 50, waitFor: 60 }) as AnyPolicy;
    case 'adaptive':
      return adaptiveLimit({ runtime, initial: 2, queue: 1 }) as AnyPolicy;
    case 'throttle':
      return throttle({ runtime, window: 100 }) as AnyPolicy;
    case 'hedge':
      return hedge({ runtime, after: 20, idempotent: true }) as AnyPolicy;
    case 'fallback':
      return fallback((outcome) => (outcome.ok ? 'never' : Promise.resolve('degraded')), { runtime }) as AnyPolicy;
    case 'stale':
      return staleCache({ runtime }) as AnyPolicy;
    case 'coalesce':
      return coalesce({ runtime }) as AnyPolicy;
  }
}

interface CallPlan {
  readonly atMs: number;
  /** How the work behaves. */
  readonly kind: 'value' | 'refused' | 'failure' | 'clientError' | 'throws' | 'ignoresAbort' | 'waitsForAbort';
  readonly durationMs: number;
  readonly abortAfterMs: number | null;
  readonly key: string;
  readonly priority: number;
  readonly usesTryRun: boolean;
  /** Whether the call passes no options, which lets it take the fast path. */
  readonly omitsOptions: boolean;
}

const arbitraryPlans: fc.Arbitrary<CallPlan[]> = fc.array(
  fc.record({
    atMs: fc.integer({ min: 0, max: 200 }),
    kind: fc.constantFrom('value', 'refused', 'failure', 'clientError', 'throws', 'ignoresAbort', 'waitsForAbort'),
    durationMs: fc.integer({ min: 0, max: 120 }),
    abortAfterMs: fc.option(fc.integer({ min: 0, max: 150 })),
    key: fc.constantFrom('a', 'b'),
    priority: fc.integer({ min: 0, max: 2 }),
    usesTryRun: fc.boolean(),
    omitsOptions: fc.boolean(),
  }),
  { minLength: 1, maxLength: 12 },
);

/** Creates work that behaves as the plan specifies. `running` counts the work in flight. */
function createWork(plan: CallPlan, clock: VirtualPlatform, running: { count: number }): Work<unknown> {
  return (context) => {
    const { kind } = plan;
    if (kind === 'throws') throw genericError();
    running.count++;
    return new Promise<unknown>((resolve, reject) => {
      const finishWith = (settle: () => void) => () => {
        running.count--;
        settle();
      };
      if (kind === 'waitsForAbort') {
        context.signal.addEventListener(
          'abort',
          finishWith(() => reject(context.signal.reason)),
        );
        return;
      }
      const settlersByKind: Record<Exclude<CallPlan['kind'], 'throws' | 'waitsForAbort'>, () => void> = {
        value: () => resolve(context.attempt),
        ignoresAbort: () => resolve('late'),
        refused: () => reject(refusedError()),
        failure: () => reject(genericError()),
        clientError: () => reject(httpError(404)),
      };
      clock.schedule(kind === 'ignoresAbort' ? 2_000 : plan.durationMs, finishWith(settlersByKind[kind]));
    });
  };
}

async function runPlans(kinds: readonly (typeof POLICY_KINDS)[number][], callPlans: readonly CallPlan[]) {
  const clock = new VirtualPlatform();
  const policies = kinds.map((kind) => createPolicy(kind, clock.runtime));
  const first = policies[0] as AnyPolicy;
  const pipeline = new Pipeline('random', [first, ...policies.slice(1)]);
  const running = { count: 0 };
  const calls = [...callPlans]
    .sort((left, right) => left.atMs - right.atMs)
    .map((plan) => {
      const controller = new AbortController();
      const trackedCall: { call?: ReturnType<typeof track>; reason: Error; plan: CallPlan; afterAbort?: unknown } = {
        reason: new Error('caller aborted'),
        plan,
      };
      clock.schedule(plan.atMs, () => {
        const options = { signal: controller.signal, key: plan.key, priority: plan.priority };
        // Calls without a signal take a different code path, so test those too.
        const { signal: _, ...withoutSignal } = options;
        const runOptions = (
          plan.abortAfterMs !== null ? options : plan.omitsOptions ? undefined : withoutSignal
        ) as never;
        const work = createWork(plan, clock, running);
        trackedCall.call = track<unknown>(
          plan.usesTryRun ? pipeline.tryRun(work, runOptions) : pipeline.run(work, runOptions),
        );
      });
      if (plan.abortAfterMs !== null) {
        const abortMs = plan.atMs + plan.abortAfterMs;
        clock.schedule(abortMs, () => {
          const wasPending = trackedCall.call?.state === 'pending';
          controller.abort(trackedCall.reason);
          // A zero-delay timer fires after all microtasks that the abort triggered.
          clock.schedule(0, () => {
            if (wasPending) trackedCall.afterAbort = trackedCall.call?.error;
          });
        });
      }
      return trackedCall;
    });
  await clock.advance(20_000);
  return { clock, pipeline, policies, calls, running };
}

describe('random pipelines', () => {
  test('settle every call that can settle, and leak no slots, timers or queue entries', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.constantFrom(...POLICY_KINDS), { minLength: 1, maxLength: 5 }),
        arbitraryPlans,
        async (kinds, callPlans) => {
          const { clock, pipeline, policies, calls, running } = await runPlans(kinds, callPlans);
          const endsOnlyOnAbort = (plan: CallPlan) => plan.kind === 'waitsForAbort';
          for (const { call, plan } of calls) {
            // Work that ends only on abort can block other calls forever. Without such work, every call must have
            // settled.
            if (!callPlans.some(endsOnlyOnAbort)) expect(call?.state, JSON.stringify(plan)).not.toBe('pending');
          }
          const counters = pipeline.counters();
          const pendingCount = calls.filter(({ call }) => call?.state === 'pending').length;
          expect(counters.calls).toBe(callPlans.length);
          expect(counters.succeeded + counters.failed).toBe(callPlans.length - pendingCount);
          if (running.count > 0 || pendingCount > 0) return;
          expect(clock.pending, 'pending timers').toBe(0);
          for (const policy of policies) {
            if (policy.kind === 'bulkhead') expect((policy as unknown as Bulkhead).core.running).toBe(0);
            if (policy.kind === 'bulkhead') expect((policy as unknown as Bulkhead).core.waiting).toBe(0);
            if (policy.kind === 'adaptive-limit') expect((policy as unknown as AdaptiveLimit).slots.running).toBe(0);
            if (policy.kind === 'coalesce') expect(policy.inspect()).toMatchObject({ flights: 0 });
          }
        },
      ),
      { numRuns: 400 },
    );
  });

  test('P14: an aborted call fails immediately with the abort reason, unless it has already settled', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.constantFrom(...POLICY_KINDS), { minLength: 1, maxLength: 4 }),
        arbitraryPlans,
        async (kinds, callPlans) => {
          const { calls } = await runPlans(
            kinds,
            callPlans.map((plan) => ({ ...plan, abortAfterMs: plan.abortAfterMs ?? 40, usesTryRun: false })),
          );
          for (const trackedCall of calls) {
            expect(trackedCall.call?.state, JSON.stringify(trackedCall.plan)).not.toBe('pending');
            if ('afterAbort' in trackedCall)
              expect(trackedCall.afterAbort, JSON.stringify(trackedCall.plan)).toBe(trackedCall.reason);
          }
        },
      ),
      { numRuns: 200 },
    );
  });
});
