/** Checks that misuse does not compile: `tsc -b` fails unless the compiler reports each expected error below. */
import { describe, expect, expectTypeOf, test } from 'vitest';
import {
  breaker,
  bulkhead,
  coalesce,
  fallback,
  hedge,
  isResilienceError,
  type Outcome,
  pipeline,
  rateLimit,
  retry,
  staleCache,
  timeout,
} from './index.ts';

const users = pipeline('users', timeout('5s'), retry(), breaker({ failureRate: 0.5 }), bulkhead(50));

/** Type-checks the given functions without running them. */
const typeCheckOnly = (...calls: readonly (() => unknown)[]): number => calls.length;

describe('types', () => {
  test('run() infers the work’s return type', async () => {
    expectTypeOf(await users.run(async () => 7)).toEqualTypeOf<number>();
    expectTypeOf(await users.run(() => 'x')).toEqualTypeOf<string>();
    expectTypeOf(await users.tryRun(() => 7)).toEqualTypeOf<Outcome<number>>();
    expect(true).toBe(true);
  });

  test('a fallback adds its value to the result type, through any number of policies', async () => {
    const policies = [timeout(1), timeout(2), timeout(3), timeout(4), timeout(5), timeout(6), timeout(7)] as const;
    const longPipeline = pipeline(
      'long',
      ...policies,
      fallback(() => null),
      retry(),
      fallback(async () => 'none' as const),
    );
    expectTypeOf(await longPipeline.run(() => 7)).toEqualTypeOf<number | 'none' | null>();
  });

  test('a key is required if a policy needs one', () => {
    const cached = pipeline('cached', coalesce(), staleCache(), retry());
    typeCheckOnly(() => cached.run(() => 1, { key: 'a' }));
    // @ts-expect-error: a cache requires a key
    typeCheckOnly(() => cached.run(() => 1));
    // @ts-expect-error: the key must not be undefined
    typeCheckOnly(() => cached.run(() => 1, { key: undefined }));
    // @ts-expect-error: a standalone cache also requires a key
    typeCheckOnly(() => staleCache().run(() => 1));
    typeCheckOnly(() => users.run(() => 1));
  });

  test("a breaker's trigger options must be present and mutually compatible", () => {
    typeCheckOnly(
      () => breaker({ consecutiveFailures: 5 }),
      () => breaker({ failureRate: 0.5, window: '10s' }),
      () => breaker({ failureRate: 0.5, calls: 100, slow: { after: '1s', rate: 0.5 } }),
      () => breaker({ slow: { after: '1s', rate: 0.5 } }),
      // @ts-expect-error: it would never open
      () => breaker({}),
      // @ts-expect-error: two triggers
      () => breaker({ consecutiveFailures: 5, failureRate: 0.5 }),
      // @ts-expect-error: `calls` and `window` are mutually exclusive
      () => breaker({ failureRate: 0.5, calls: 100, window: '10s' }),
      // @ts-expect-error: `consecutiveFailures` takes no window
      () => breaker({ consecutiveFailures: 5, window: '10s' }),
    );
  });

  test('a duration string needs a valid unit', () => {
    typeCheckOnly(
      () => timeout('1.5m'),
      () => timeout(250),
      // @ts-expect-error: no such unit
      () => timeout('5 parsecs'),
      // @ts-expect-error: no unit
      () => timeout('5'),
    );
  });

  test('invalid policies, options and work do not compile', () => {
    typeCheckOnly(
      // @ts-expect-error: a pipeline needs policies
      () => pipeline('empty'),
      // @ts-expect-error: functions are not policies
      () => pipeline('wrong', () => 1),
      // @ts-expect-error: the first argument must be a name
      () => pipeline(retry()),
      // @ts-expect-error: hedging requires `idempotent: true`
      () => hedge({ after: '50ms' }),
      // @ts-expect-error: no limit
      () => bulkhead(),
      // @ts-expect-error: no such option
      () => retry({ attempts: 3 }),
      // @ts-expect-error: no such jitter
      () => retry({ jitter: 'gaussian' }),
      // @ts-expect-error: the options are `permits` and `per`
      () => rateLimit({ perSecond: 5 }),
      // @ts-expect-error: the work must be a function
      () => users.run(Promise.resolve(1)),
    );
  });

  test('errors can be discriminated by code', () => {
    const explain = (error: unknown): string => {
      if (!isResilienceError(error)) return 'the work failed';
      switch (error.code) {
        case 'CIRCUIT_OPEN':
        case 'RATE_LIMITED':
          return `retry in ${error.retryAfterMs} ms`;
        case 'ISOLATED':
        case 'TIMEOUT':
        case 'REJECTED':
        case 'THROTTLED':
        case 'BUDGET_EXHAUSTED':
        case 'MISCONFIGURED':
          return error.message;
      }
    };
    expect(explain(new Error('x'))).toBe('the work failed');
  });
});
