/**
 * Checks whether a resilience library follows the rules P1, P2, … in test/repository/pitfalls.ts. A *guard* wraps one
 * of the library's policies, such as a breaker or a retry, in a common interface. The checks use short real timers.
 */
import {
  type BreakerGuard,
  failingWork,
  type Guard,
  hangingWork,
  ignoreRejection,
  type Library,
  sleep,
  successfulWork,
  trackPromise,
} from './library.ts';

/**
 * Whether the library follows the rule (`holds`), and the observed behaviour (`seen`). Null if the library lacks the
 * feature.
 */
export type Verdict = { readonly holds: boolean; readonly seen: string } | null;

export interface Scenario {
  readonly id: string;
  readonly rule: string;
  check(library: Library): Promise<Verdict>;
}

const createVerdict = (holds: boolean, seen: string): Verdict => ({ holds, seen });

async function withGuard<G extends Guard>(guard: G | null, check: (guard: G) => Promise<Verdict>): Promise<Verdict> {
  return guard === null ? null : await check(guard);
}

/** Opens the breaker, then waits until it is half-open. */
async function makeHalfOpen(guard: BreakerGuard, openForMs: number): Promise<void> {
  await ignoreRejection(guard.run(failingWork));
  await sleep(openForMs * 1.3 + 10);
}

async function countAttempts(guard: Guard, createError: () => unknown, waitMs: number): Promise<number> {
  let attempts = 0;
  trackPromise(
    guard.run(() => {
      attempts++;
      return Promise.reject(createError());
    }),
  );
  await sleep(waitMs);
  return attempts;
}

export const scenarios: readonly Scenario[] = [
  {
    id: 'P1',
    rule: '100 parallel calls take as long as one',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(50) ?? library.retry(1, 1), async (guard) => {
        const startMs = performance.now();
        await Promise.all(Array.from({ length: 100 }, () => guard.run(() => sleep(30))));
        const tookMs = performance.now() - startMs;
        return createVerdict(tookMs < 300, `${tookMs < 300 ? 'parallel' : 'sequential'}`);
      }),
  },
  {
    id: 'P4',
    rule: 'a success resets the count of consecutive failures',
    check: (library) =>
      withGuard(library.consecutiveBreaker(5, 1_000), async (guard) => {
        for (const work of [failingWork, failingWork, failingWork, failingWork, successfulWork, failingWork])
          await ignoreRejection(guard.run(work));
        return createVerdict(!guard.isOpen(), guard.isOpen() ? 'open' : 'closed');
      }),
  },
  {
    id: 'P5',
    rule: 'one failure per window does not open the breaker',
    check: (library) =>
      withGuard(library.samplingBreaker(1_500, 60_000), async (guard) => {
        let failures = 0;
        for (; failures < 3 && !guard.isOpen(); failures++) {
          await ignoreRejection(guard.run(failingWork));
          await sleep(1_600);
        }
        return createVerdict(!guard.isOpen(), guard.isOpen() ? `open after ${failures}` : 'closed');
      }),
  },
  {
    id: 'P6',
    rule: "the caller's abort does not count as a failure",
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(10_000), async (guard) => {
        const controller = new AbortController();
        const call = ignoreRejection(
          guard.run(
            () =>
              new Promise((_, reject) => {
                controller.signal.addEventListener('abort', () => reject(controller.signal.reason as Error));
              }),
            controller.signal,
          ),
        );
        controller.abort();
        await call;
        return createVerdict(!guard.isOpen(), guard.isOpen() ? 'counted as a failure' : 'ignored');
      }),
  },
  {
    id: 'P7',
    rule: 'a returned 503 can be a failure',
    check: (library) =>
      withGuard(library.breakerCounting503(1_000), async (guard) => {
        await guard.run(async () => ({ status: 503 }));
        return createVerdict(guard.isOpen(), guard.isOpen() ? 'counted' : 'not counted');
      }),
  },
  {
    id: 'P8',
    rule: 'a half-open breaker admits one of 1,000 callers and rejects the rest immediately',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(200), async (guard) => {
        await makeHalfOpen(guard, 200);
        let admittedCount = 0;
        const calls = Array.from({ length: 1_000 }, () =>
          trackPromise(
            guard.run(() => {
              admittedCount++;
              return sleep(60);
            }),
          ),
        );
        await sleep(20);
        const rejectedCount = calls.filter((call) => call.state === 'failed').length;
        const observation =
          admittedCount === 1 && rejectedCount === 999
            ? 'one passed'
            : `${1_000 - rejectedCount - admittedCount} are kept waiting`;
        return createVerdict(admittedCount === 1 && rejectedCount === 999, observation);
      }),
  },
  {
    id: 'P8',
    rule: 'a rejection says when to retry',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(1_000), async (guard) => {
        await ignoreRejection(guard.run(failingWork));
        const call = trackPromise(guard.run(successfulWork));
        await sleep(1);
        const { retryAfterMs } = (call.error ?? {}) as { retryAfterMs?: unknown };
        return createVerdict(
          typeof retryAfterMs === 'number',
          typeof retryAfterMs === 'number' ? 'it does' : 'it does not',
        );
      }),
  },
  {
    id: 'P9',
    rule: 'a hung probe eventually releases its slot',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(30), async (guard) => {
        await makeHalfOpen(guard, 30);
        trackPromise(guard.run(hangingWork));
        await sleep(200);
        const nextCall = trackPromise(guard.run(successfulWork));
        await sleep(100);
        const observations = {
          ok: 'it does',
          pending: 'all calls wait forever',
          failed: 'all calls are rejected forever',
        };
        return createVerdict(nextCall.state === 'ok', observations[nextCall.state]);
      }),
  },
  {
    id: 'P11',
    rule: 'a late result of a call made before the breaker opened is ignored',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(30), async (guard) => {
        const lateCall = ignoreRejection(guard.run(() => sleep(120).then(failingWork)));
        await makeHalfOpen(guard, 30);
        await guard.run(successfulWork);
        await lateCall;
        return createVerdict(!guard.isOpen(), guard.isOpen() ? 'a late failure opened it again' : 'nothing');
      }),
  },
  {
    id: 'P12',
    rule: 'a wall clock set back by an hour changes nothing',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(30), async (guard) => {
        await ignoreRejection(guard.run(failingWork));
        const realDateNow = Date.now;
        Date.now = () => realDateNow() - 3_600_000;
        try {
          await sleep(80);
          const call = trackPromise(guard.run(successfulWork));
          await sleep(5);
          return createVerdict(call.state === 'ok', call.state === 'ok' ? 'nothing' : 'open for an hour more');
        } finally {
          Date.now = realDateNow;
        }
      }),
  },
  {
    id: 'P13',
    rule: 'breakers that open together do not probe together',
    check: async (library) => {
      const fleet = library.breakerFleet(40, 60);
      if (fleet === null) return null;
      for (const guard of fleet) await ignoreRejection(guard.run(failingWork));
      const startedMs = performance.now();
      const probeTimesMs: number[] = [];
      const unprobedBreakers = new Set(fleet);
      while (unprobedBreakers.size > 0 && performance.now() - startedMs < 1_500) {
        await sleep(1);
        for (const guard of unprobedBreakers) {
          await ignoreRejection(
            guard.run(async () => {
              probeTimesMs.push(performance.now() - startedMs);
              unprobedBreakers.delete(guard);
            }),
          );
        }
      }
      const spreadMs = Math.max(...probeTimesMs) - Math.min(...probeTimesMs);
      return createVerdict(spreadMs > 8, spreadMs > 8 ? 'spread' : 'all simultaneous');
    },
  },
  {
    id: 'P14',
    rule: 'an abort during backoff rejects immediately',
    check: (library) =>
      withGuard(library.retry(3, 300), async (guard) => {
        const controller = new AbortController();
        const call = trackPromise(guard.run(failingWork, controller.signal));
        await sleep(20);
        controller.abort(new Error('cancelled'));
        await sleep(20);
        const hasAbortReason = call.state === 'failed' && (call.error as Error).message === 'cancelled';
        return createVerdict(
          hasAbortReason,
          call.state === 'pending' ? 'keeps waiting' : hasAbortReason ? 'with the reason' : 'with another error',
        );
      }),
  },
  {
    id: 'P15',
    rule: 'an already aborted signal prevents the call',
    check: (library) =>
      withGuard(library.retry(3, 1), async (guard) => {
        let calls = 0;
        await ignoreRejection(guard.run(async () => calls++, AbortSignal.abort()));
        return createVerdict(calls === 0, calls === 0 ? 'none' : 'it calls');
      }),
  },
  {
    id: 'P16',
    rule: 'programming errors are not retried',
    check: (library) =>
      withGuard(library.retry(3, 1), async (guard) => {
        const attempts = [
          await countAttempts(guard, () => new TypeError('x is not a function'), 60),
          await countAttempts(guard, () => new ReferenceError('x is not defined'), 60),
        ];
        const maxAttempts = Math.max(...attempts);
        return createVerdict(maxAttempts === 1, maxAttempts === 1 ? 'they are not' : `${maxAttempts} attempts`);
      }),
  },
  {
    id: 'P16',
    rule: 'a circuit-open error is not retried',
    check: async (library) => {
      const inner = library.breakerWithThresholdOne(10_000);
      const outer = inner === null ? null : library.retry(3, 1);
      if (inner === null || outer === null) return null;
      await ignoreRejection(inner.run(failingWork));
      let attempts = 0;
      await ignoreRejection(
        outer.run(() => {
          attempts++;
          return inner.run(successfulWork);
        }),
      );
      return createVerdict(attempts === 1, attempts === 1 ? 'it is not' : `${attempts} attempts`);
    },
  },
  {
    id: 'P17',
    rule: 'three nested layers of four attempts do not multiply to 64 attempts',
    check: async (library) => {
      const layers = [1, 2, 3].map(() => library.retry(3, 1));
      if (layers.some((layer) => layer === null)) return null;
      const [outer, middle, inner] = layers as [Guard, Guard, Guard];
      let attempts = 0;
      const work = (): Promise<never> => {
        attempts++;
        return failingWork();
      };
      trackPromise(outer.run((signal) => middle.run(() => inner.run(work, signal), signal)));
      await sleep(900);
      return createVerdict(attempts <= 8, `${attempts} attempts`);
    },
  },
  {
    id: 'P17',
    rule: 'in an outage, 300 calls make at most 1.2 times as many attempts, plus a burst allowance',
    check: (library) =>
      withGuard(library.retry(3, 1), async (guard) => {
        let attempts = 0;
        const work = (): Promise<never> => {
          attempts++;
          return failingWork();
        };
        await Promise.all(Array.from({ length: 300 }, () => ignoreRejection(guard.run(work))));
        return createVerdict(attempts <= 300 * 1.2 + 10, `${(attempts / 300).toFixed(2)} times`);
      }),
  },
  {
    id: 'P18',
    rule: 'Retry-After is honoured',
    check: (library) =>
      withGuard(library.retry(1, 1), async (guard) => {
        const attemptTimesMs: number[] = [];
        const error = Object.assign(new Error('HTTP 503'), { status: 503, retryAfterMs: 80, headers: new Headers() });
        error.headers.set('retry-after', '1');
        trackPromise(
          guard.run(() => {
            attemptTimesMs.push(performance.now());
            return Promise.reject(error);
          }),
        );
        await sleep(200);
        const gapMs = (attemptTimesMs[1] ?? Infinity) - (attemptTimesMs[0] ?? 0);
        return createVerdict(gapMs >= 79, gapMs >= 79 ? 'it is' : 'it is not');
      }),
  },
  {
    id: 'P19',
    rule: 'retries of 100 simultaneous failures are jittered by default',
    check: (library) =>
      withGuard(library.retry(1, 200), async (guard) => {
        const startedMs = performance.now();
        const retryTimesMs: number[] = [];
        const calls = Array.from({ length: 100 }, () => {
          let attempts = 0;
          return ignoreRejection(
            guard.run(() => {
              if (++attempts > 1) retryTimesMs.push(performance.now() - startedMs);
              return failingWork();
            }),
          );
        });
        await Promise.all(calls);
        const spreadMs = Math.max(...retryTimesMs) - Math.min(...retryTimesMs);
        return createVerdict(spreadMs > 50, spreadMs > 50 ? 'spread' : 'all simultaneous');
      }),
  },
  {
    id: 'P20',
    rule: 'a listener that throws does not replace the result',
    check: (library) =>
      withGuard(library.breakerWithThresholdOne(1_000), async (guard) => {
        guard.onEvent(() => {
          throw new Error('a broken listener');
        });
        const call = trackPromise(guard.run(successfulWork));
        await sleep(10);
        return createVerdict(call.state === 'ok', call.state === 'ok' ? 'it does not' : 'it does');
      }),
  },
  {
    id: 'P21',
    rule: 'a queued call that is aborted rejects and frees its slot immediately',
    check: (library) =>
      withGuard(library.bulkhead(1, 1), async (guard) => {
        const runningCall = trackPromise(guard.run(() => sleep(100)));
        const controller = new AbortController();
        const queuedCall = trackPromise(guard.run(successfulWork, controller.signal));
        await sleep(5);
        controller.abort();
        await sleep(5);
        const nextCall = trackPromise(guard.run(successfulWork));
        await sleep(5);
        const isFreed =
          queuedCall.state === 'failed' && nextCall.state === 'pending' && runningCall.state === 'pending';
        const observation =
          queuedCall.state === 'pending' ? 'stays in the queue' : isFreed ? 'it does' : 'its slot stays occupied';
        return createVerdict(isFreed, observation);
      }),
  },
  {
    id: 'P22',
    rule: 'a timeout for one call aborts that call only',
    check: (library) =>
      withGuard(library.timeout(40), async (guard) => {
        const slowCall = ignoreRejection(guard.run(hangingWork));
        await sleep(20);
        let wasAborted = false;
        const otherCall = ignoreRejection(
          guard.run(async (signal) => {
            const onAbort = (): void => {
              wasAborted = true;
            };
            signal?.addEventListener('abort', onAbort);
            await sleep(30);
            signal?.removeEventListener('abort', onAbort);
          }),
        );
        await Promise.all([slowCall, otherCall]);
        return createVerdict(!wasAborted, wasAborted ? 'it aborts the others too' : 'that one only');
      }),
  },
];
