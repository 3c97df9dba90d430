/**
 * Simulates an outage in virtual time, under open-loop and closed-loop load: a service becomes slow, then fails, and
 * recovers. Each library is configured as in the first example of its README. The results depend only on the seeds.
 */
import { service } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import * as cockatiel from 'cockatiel';
import CircuitBreaker from 'opossum';

/** Creates the policies of one process, and returns a function that makes a call through them. */
type ClientFactory = (target: SimulatedService, clock: VirtualPlatform) => () => Promise<unknown>;

export const CLIENT_FACTORIES = {
  'no policy': (target) => () => target.get(),
  Polder: (target, { runtime }) => {
    const policy = service('users', { runtime, fetch: (_, init) => target.fetch(init?.signal) });
    return () => policy.fetch('http://users/');
  },
  cockatiel: (target) => {
    const retryPolicy = cockatiel.retry(cockatiel.handleAll, {
      maxAttempts: 3,
      backoff: new cockatiel.ExponentialBackoff(),
    });
    const breaker = cockatiel.circuitBreaker(cockatiel.handleAll, {
      halfOpenAfter: 10_000,
      breaker: new cockatiel.ConsecutiveBreaker(5),
    });
    const policy = cockatiel.wrap(retryPolicy, breaker);
    return () => policy.execute(() => target.get());
  },
  opossum: (target) => {
    const options = { timeout: 3_000, errorThresholdPercentage: 50, resetTimeout: 30_000 };
    const policy = new CircuitBreaker(() => target.get(), options);
    return () => policy.fire();
  },
} satisfies Readonly<Record<string, ClientFactory>>;

/** The loads under which the outage is simulated: `waiting` is closed-loop, and `steady` is open-loop. */
export const LOAD_MODELS = {
  waiting: 'closed loop, 200 callers',
  steady: 'open loop, 700 calls per second',
} as const;

/** Start and end of each phase of the outage, in seconds. The service is healthy otherwise. */
const SLOW_PHASE = [20, 40] as const;
const FAILING_PHASE = [40, 55] as const;
const RECOVERING_PHASE = [55, 65] as const;
const DURATION_SECONDS = 100;

const WORKERS = 20;
/** Mean service time of a request. */
const SERVICE_MS = 20;
/** A call that takes longer than this does not count as successful. */
const TIMEOUT_MS = 5_000;

interface ServiceResponse {
  /** The request's sequence number. */
  readonly id: number;
  readonly status: number;
}

/** The simulated service. Like most services, it keeps working on requests that the caller has abandoned. */
class SimulatedService {
  requestCount = 0;
  readonly #clock: VirtualPlatform;
  readonly #queue: ((response: ServiceResponse) => void)[] = [];
  #busyWorkers = 0;

  constructor(clock: VirtualPlatform) {
    this.#clock = clock;
  }

  /** Throws on an error response, as many clients do. */
  async get(): Promise<ServiceResponse> {
    const response = await this.#send();
    if (response.status === 200) return response;
    throw Object.assign(new Error(`HTTP ${response.status}`), response);
  }

  /** Behaves like `fetch`: it resolves even for an error status, and rejects if the signal is aborted. */
  async fetch(signal: AbortSignal | null | undefined): Promise<Response> {
    const aborted = new Promise<never>((_, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error));
    });
    const { id, status } = await Promise.race([this.#send(), aborted]);
    return Object.assign(new Response(null, { status }), { id });
  }

  #send(): Promise<ServiceResponse> {
    return new Promise((resolve) => {
      this.#queue.push(resolve);
      this.#serveNext();
    });
  }

  #serveNext(): void {
    const resolve = this.#busyWorkers < WORKERS ? this.#queue.shift() : undefined;
    if (resolve === undefined) return;
    this.#busyWorkers++;
    const id = ++this.requestCount;
    const isFailing = this.#isInPhase(FAILING_PHASE);
    const slowdown = this.#isInPhase(SLOW_PHASE) ? 15 : this.#isInPhase(RECOVERING_PHASE) ? 2 : 1;
    this.#clock.schedule(isFailing ? SERVICE_MS : randomExponential(this.#clock, SERVICE_MS * slowdown), () => {
      this.#busyWorkers--;
      resolve({ id, status: isFailing ? 503 : 200 });
      this.#serveNext();
    });
  }

  #isInPhase([from, to]: readonly [number, number]): boolean {
    const seconds = this.#clock.now() / 1_000;
    return seconds >= from && seconds < to;
  }
}

export interface OutageResult {
  /** Calls that succeeded in time. */
  readonly answered: number;
  /** Wasted requests: the service handled them, but no caller received the response. */
  readonly unheard: number;
  /** Seconds from the service's recovery until goodput returns to normal, or null if it never does. */
  readonly recoveredS: number | null;
}

export async function simulateOutage(
  library: keyof typeof CLIENT_FACTORIES,
  loadModel: keyof typeof LOAD_MODELS,
  seed: number,
): Promise<OutageResult> {
  const clock = new VirtualPlatform(seed);
  const restore = installFakeTime(clock);
  try {
    const target = new SimulatedService(clock);
    const receivedIds = new Set<number>();
    const successesPerSecond = new Array<number>(DURATION_SECONDS).fill(0);
    const callWithPolicies = CLIENT_FACTORIES[library](target, clock);
    const call = async (): Promise<void> => {
      const startedMs = clock.now();
      const { id, status } = (await callWithPolicies().catch((error: unknown) => error)) as Partial<ServiceResponse>;
      if (id !== undefined) receivedIds.add(id);
      const second = Math.floor(clock.now() / 1_000);
      const isOnTime = clock.now() - startedMs <= TIMEOUT_MS && second < DURATION_SECONDS;
      if (status === 200 && isOnTime) successesPerSecond[second] = (successesPerSecond[second] ?? 0) + 1;
    };
    startLoad(loadModel, clock, call);
    // Run for an extra minute, so that calls in flight can finish.
    await clock.advance(DURATION_SECONDS * 1_000 + 60_000);
    const successfulCalls = successesPerSecond.reduce((sum, count) => sum + count, 0);
    return {
      answered: successfulCalls,
      unheard: target.requestCount - receivedIds.size,
      recoveredS: measureRecoverySeconds(successesPerSecond),
    };
  } finally {
    restore();
  }
}

function startLoad(loadModel: keyof typeof LOAD_MODELS, clock: VirtualPlatform, call: () => Promise<void>): void {
  const isOver = (): boolean => clock.now() >= DURATION_SECONDS * 1_000;
  if (loadModel === 'steady') {
    const issueNextCall = (): void => {
      if (isOver()) return;
      void call();
      clock.schedule(randomExponential(clock, 1_000 / 700), issueNextCall);
    };
    issueNextCall();
    return;
  }
  const runCaller = async (): Promise<void> => {
    if (isOver()) return;
    await call();
    clock.schedule(randomExponential(clock, 250), () => void runCaller());
  };
  for (let index = 0; index < 200; index++) clock.schedule(clock.random() * 250, () => void runCaller());
}

/** Returns the time from the end of the outage until goodput stays at 90 % of normal or more for three seconds. */
function measureRecoverySeconds(successesPerSecond: readonly number[]): number | null {
  const normalGoodput =
    successesPerSecond.slice(5, SLOW_PHASE[0]).reduce((sum, count) => sum + count, 0) / (SLOW_PHASE[0] - 5);
  const [, outageEnd] = RECOVERING_PHASE;
  const recoverySecond = successesPerSecond.findIndex(
    (_, second) =>
      second >= outageEnd &&
      successesPerSecond.slice(second, second + 3).every((count) => count >= 0.9 * normalGoodput),
  );
  return recoverySecond === -1 ? null : recoverySecond - outageEnd;
}

function randomExponential(clock: VirtualPlatform, meanMs: number): number {
  return -Math.log(1 - clock.random()) * meanMs;
}

const SEEDS = [1, 2, 3];

/** One library's results: the counts are means over all seeds, and the recovery time is the maximum. */
export interface MeasuredOutage extends OutageResult {
  /** The load model under which the outage was simulated. */
  readonly outage: keyof typeof LOAD_MODELS;
  readonly library: string;
}

export async function measureOutages(): Promise<MeasuredOutage[]> {
  const results: MeasuredOutage[] = [];
  for (const loadModel of Object.keys(LOAD_MODELS) as (keyof typeof LOAD_MODELS)[]) {
    for (const library of Object.keys(CLIENT_FACTORIES) as (keyof typeof CLIENT_FACTORIES)[]) {
      const runs: OutageResult[] = [];
      for (const seed of SEEDS) runs.push(await simulateOutage(library, loadModel, seed));
      const recoveries = runs.map(({ recoveredS }) => recoveredS ?? Infinity);
      const slowestRecovery = Math.max(...recoveries);
      results.push({
        outage: loadModel,
        library,
        answered: mean(runs.map(({ answered }) => answered)),
        unheard: mean(runs.map(({ unheard }) => unheard)),
        recoveredS: slowestRecovery === Infinity ? null : slowestRecovery,
      });
    }
  }
  return results;
}

export function formatOutages(outages: readonly MeasuredOutage[]): string {
  const lines = [
    '| load (100 s) | library | successful calls | wasted requests | recovery time |',
    '|---|---|---:|---:|---:|',
  ];
  for (const { outage, library, answered, unheard: wasted, recoveredS } of outages) {
    const recovery = recoveredS === null ? 'never' : recoveredS === 0 ? 'less than 1 s' : `${recoveredS} s`;
    lines.push(
      `| ${LOAD_MODELS[outage]} | ${library} | ${answered.toLocaleString('en')} | ${wasted.toLocaleString('en')} | ${recovery} |`,
    );
  }
  return lines.join('\n');
}

function mean(values: readonly number[]): number {
  return Math.round(values.reduce((sum, value) => sum + value, 0) / values.length);
}

/**
 * Replaces the global timers, `Date.now` and `Math.random`, which the other libraries use. Returns a function that
 * restores them.
 */
function installFakeTime(clock: VirtualPlatform): () => void {
  type Callback = (...parameters: unknown[]) => void;
  const createTimerHandle = (cancel: () => void) => {
    const self = { cancel, ref: () => self, unref: () => self };
    return self;
  };
  const clear = (handle?: { cancel?(): void }): void => handle?.cancel?.();
  const restorers = [
    overrideProperties(globalThis, {
      setTimeout: (callback: Callback, delayMs = 1, ...parameters: unknown[]) => {
        const timer = clock.schedule(delayMs, () => callback(...parameters));
        return createTimerHandle(() => timer.cancel());
      },
      setInterval: (callback: Callback, intervalMs = 1, ...parameters: unknown[]) => {
        const fire = (): void => {
          timer = clock.schedule(intervalMs, fire);
          callback(...parameters);
        };
        let timer = clock.schedule(intervalMs, fire);
        return createTimerHandle(() => timer.cancel());
      },
      clearTimeout: clear,
      clearInterval: clear,
    }),
    overrideProperties(Date, { now: () => clock.now() }),
    overrideProperties(Math, { random: () => clock.random() }),
  ];
  return () => {
    for (const restoreOriginals of restorers) restoreOriginals();
  };
}

function overrideProperties(target: object, values: Readonly<Record<string, unknown>>): () => void {
  const originals = Object.keys(values).map((name) => [name, Object.getOwnPropertyDescriptor(target, name)] as const);
  for (const [name, value] of Object.entries(values)) {
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
  }
  return () => {
    for (const [name, descriptor] of originals) Object.defineProperty(target, name, descriptor ?? {});
  };
}
