/**
 * The subjects of the resilience benchmark. Each subject sets up a policy, and returns a function that makes one call
 * through that policy. All subjects of a group implement the same policy.
 */
import * as polder from '@polder/resilience';
import * as cockatiel from 'cockatiel';
import CircuitBreaker from 'opossum';
import pLimit from 'p-limit';
import PQueue from 'p-queue';
import pRetry from 'p-retry';

export type Subject = () => (() => unknown) | Promise<() => unknown>;

const work = async (): Promise<number> => 1;
const failingWork = async (): Promise<number> => {
  throw new Error('down');
};

/** An empty async wrapper, as a baseline for the minimum overhead of any policy. */
export async function emptyWrapper(): Promise<number> {
  return await work();
}

const handleAll = cockatiel.handleAll;
const consecutiveBreakerOptions = () => ({ halfOpenAfter: 1e6, breaker: new cockatiel.ConsecutiveBreaker(5) });
const createCockatielPolicies = () =>
  [
    cockatiel.retry(handleAll, { maxAttempts: 3, backoff: new cockatiel.ExponentialBackoff() }),
    cockatiel.circuitBreaker(handleAll, consecutiveBreakerOptions()),
    cockatiel.bulkhead(50),
  ] as const;
const createPolderPolicies = () =>
  [polder.retry(), polder.breaker({ consecutiveFailures: 5 }), polder.bulkhead(50)] as const;

async function createOpenPolderBreaker(): Promise<polder.Breaker> {
  const circuit = polder.breaker({ consecutiveFailures: 1, openFor: '1h' });
  await circuit.tryRun(failingWork);
  return circuit;
}

const ignoreRejection = (promise: Promise<unknown>): Promise<unknown> => promise.catch(() => undefined);

/** Returns, for each library, a breaker that has already recorded `failureCount` failures but is configured to stay closed. */
const breakersAfterFailures = (failureCount: number): Record<string, Subject> => ({
  polder: async () => {
    const circuit = polder.breaker({ failureRate: 1, minimumCalls: 1e9 });
    for (let call = 0; call < failureCount; call++) await circuit.tryRun(failingWork);
    return () => circuit.tryRun(failingWork);
  },
  cockatiel: async () => {
    const breaker = new cockatiel.SamplingBreaker({ threshold: 0.99, duration: 30_000, minimumRps: 1e9 });
    const circuit = cockatiel.circuitBreaker(handleAll, { halfOpenAfter: 1e6, breaker });
    for (let call = 0; call < failureCount; call++) await ignoreRejection(circuit.execute(failingWork));
    return () => ignoreRejection(circuit.execute(failingWork));
  },
  opossum: async () => {
    const circuit = new CircuitBreaker(failingWork, { timeout: false, volumeThreshold: 1e9 });
    for (let call = 0; call < failureCount; call++) await ignoreRejection(circuit.fire());
    return () => ignoreRejection(circuit.fire());
  },
});

export const GROUPS: Readonly<Record<string, Readonly<Record<string, Subject>>>> = {
  'retry + breaker + bulkhead': {
    polder: () => {
      const policy = polder.pipeline('users', ...createPolderPolicies());
      return () => policy.run(work);
    },
    cockatiel: () => {
      const policy = cockatiel.wrap(...createCockatielPolicies());
      return () => policy.execute(work);
    },
  },
  'the same with a failure-rate breaker': {
    polder: () => {
      const policy = polder.pipeline(
        'users',
        polder.retry(),
        polder.breaker({ failureRate: 0.5 }),
        polder.bulkhead(50),
      );
      return () => policy.run(work);
    },
    cockatiel: () => {
      const [retryPolicy, , bulkhead] = createCockatielPolicies();
      const breaker = new cockatiel.SamplingBreaker({ threshold: 0.5, duration: 30_000 });
      const policy = cockatiel.wrap(
        retryPolicy,
        cockatiel.circuitBreaker(handleAll, { halfOpenAfter: 1e6, breaker }),
        bulkhead,
      );
      return () => policy.execute(work);
    },
  },
  'timeout + retry + breaker + bulkhead': {
    polder: () => {
      const policy = polder.pipeline('users', polder.timeout('5s'), ...createPolderPolicies());
      return () => policy.run(work);
    },
    cockatiel: () => {
      const timeout = cockatiel.timeout(5_000, cockatiel.TimeoutStrategy.Aggressive);
      const policy = cockatiel.wrap(timeout, ...createCockatielPolicies());
      return () => policy.execute(work);
    },
  },
  breaker: {
    polder: () => {
      const circuit = polder.breaker({ consecutiveFailures: 5 });
      return () => circuit.run(work);
    },
    cockatiel: () => {
      const circuit = cockatiel.circuitBreaker(handleAll, consecutiveBreakerOptions());
      return () => circuit.execute(work);
    },
    opossum: () => {
      const circuit = new CircuitBreaker(work, { timeout: false });
      return () => circuit.fire();
    },
  },
  retry: {
    polder: () => {
      const retryPolicy = polder.retry();
      return () => retryPolicy.run(work);
    },
    cockatiel: () => {
      const retryPolicy = cockatiel.retry(handleAll, { maxAttempts: 3, backoff: new cockatiel.ExponentialBackoff() });
      return () => retryPolicy.execute(work);
    },
    'p-retry': () => () => pRetry(work, { retries: 3 }),
  },
  bulkhead: {
    polder: () => {
      const limit = polder.bulkhead(50);
      return () => limit.run(work);
    },
    cockatiel: () => {
      const limit = cockatiel.bulkhead(50);
      return () => limit.execute(work);
    },
    'p-limit': () => {
      const limit = pLimit(50);
      return () => limit(work);
    },
    'p-queue': () => {
      const queue = new PQueue({ concurrency: 50 });
      return () => queue.add(work);
    },
  },
  'open breaker, rejection as a value': {
    polder: async () => {
      const circuit = await createOpenPolderBreaker();
      return () => circuit.tryRun(work);
    },
  },
  'open breaker, rejection thrown': {
    polder: async () => {
      const circuit = await createOpenPolderBreaker();
      return () => ignoreRejection(circuit.run(work));
    },
    cockatiel: async () => {
      const breaker = new cockatiel.ConsecutiveBreaker(1);
      const circuit = cockatiel.circuitBreaker(handleAll, { halfOpenAfter: 1e9, breaker });
      await ignoreRejection(circuit.execute(failingWork));
      return () => ignoreRejection(circuit.execute(work));
    },
    opossum: () => {
      const circuit = new CircuitBreaker(work, { timeout: false, resetTimeout: 1e9 });
      circuit.open();
      return () => ignoreRejection(circuit.fire());
    },
  },
  'a failing call, after 1,000 failed calls': breakersAfterFailures(1_000),
};
