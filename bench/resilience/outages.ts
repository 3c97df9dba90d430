/**
 * Two outages in faked time: a service becomes slow, then fails, and recovers. Each library guards the calls as its README shows it first.
 * The same seeds give the same numbers on every machine.
 */
import { service } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import * as cockatiel from 'cockatiel';
import CircuitBreaker from 'opossum';

/** Creates the policies of one process, and returns a function that makes a call through them. */
type SetUp = (target: Target, clock: VirtualPlatform) => () => Promise<unknown>;

export const SET_UPS = {
  'no policy': (target) => () => target.get(),
  Polder: (target, { runtime }) => {
    const users = service('users', { runtime, fetch: (_, init) => target.fetch(init?.signal) });
    return () => users.fetch('http://users/');
  },
  cockatiel: (target) => {
    const again = cockatiel.retry(cockatiel.handleAll, { maxAttempts: 3, backoff: new cockatiel.ExponentialBackoff() });
    const breaker = cockatiel.circuitBreaker(cockatiel.handleAll, {
      halfOpenAfter: 10_000,
      breaker: new cockatiel.ConsecutiveBreaker(5),
    });
    const users = cockatiel.wrap(again, breaker);
    return () => users.execute(() => target.get());
  },
  opossum: (target) => {
    const options = { timeout: 3_000, errorThresholdPercentage: 50, resetTimeout: 30_000 };
    const users = new CircuitBreaker(() => target.get(), options);
    return () => users.fire();
  },
} satisfies Readonly<Record<string, SetUp>>;

export const OUTAGES = {
  waiting: '200 callers, who wait for their answers',
  steady: '700 calls per second, whatever happens',
} as const;

/** Start and end of each outage, in seconds. The service is healthy otherwise. */
const SLOW = [20, 40] as const;
const FAILING = [40, 55] as const;
const HALF_SLOW = [55, 65] as const;
const SECONDS = 100;

const WORKERS = 20;
/** How long a worker needs for a request, on average. */
const SERVICE_MS = 20;
/** Callers abandon a request after this time. */
const TIMEOUT_MS = 5_000;

interface Answer {
  /** Number of the request. */
  readonly id: number;
  readonly status: number;
}

/** The service. Like most, it does not notice when a caller has given up. */
class Target {
  requests = 0;
  readonly #clock: VirtualPlatform;
  readonly #queue: ((answer: Answer) => void)[] = [];
  #busy = 0;

  constructor(clock: VirtualPlatform) {
    this.#clock = clock;
  }

  /** Throws on an error response, as many clients do. */
  async get(): Promise<Answer> {
    const answer = await this.#send();
    if (answer.status === 200) return answer;
    throw Object.assign(new Error(`HTTP ${answer.status}`), answer);
  }

  /** Like `fetch`, returns every response, and rejects when its signal is aborted. */
  async fetch(signal: AbortSignal | null | undefined): Promise<Response> {
    const aborted = new Promise<never>((_, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error));
    });
    const { id, status } = await Promise.race([this.#send(), aborted]);
    return Object.assign(new Response(null, { status }), { id });
  }

  #send(): Promise<Answer> {
    return new Promise((resolve) => {
      this.#queue.push(resolve);
      this.#next();
    });
  }

  #next(): void {
    const resolve = this.#busy < WORKERS ? this.#queue.shift() : undefined;
    if (resolve === undefined) return;
    this.#busy++;
    const id = ++this.requests;
    const isFailing = this.#isIn(FAILING);
    const times = this.#isIn(SLOW) ? 15 : this.#isIn(HALF_SLOW) ? 2 : 1;
    this.#clock.schedule(isFailing ? SERVICE_MS : exponential(this.#clock, SERVICE_MS * times), () => {
      this.#busy--;
      resolve({ id, status: isFailing ? 503 : 200 });
      this.#next();
    });
  }

  #isIn([from, to]: readonly [number, number]): boolean {
    const seconds = this.#clock.now() / 1_000;
    return seconds >= from && seconds < to;
  }
}

export interface OutageResult {
  /** Calls that succeeded in time. */
  readonly answered: number;
  /** Requests whose response no caller received. */
  readonly unheard: number;
  /** Time from the service's recovery until goodput is back, or null if it never is. */
  readonly recoveredS: number | null;
}

export async function simulateOutage(
  setUp: keyof typeof SET_UPS,
  outage: keyof typeof OUTAGES,
  seed: number,
): Promise<OutageResult> {
  const clock = new VirtualPlatform(seed);
  const restore = fakeTime(clock);
  try {
    const target = new Target(clock);
    const heard = new Set<number>();
    const perSecond = new Array<number>(SECONDS).fill(0);
    const guarded = SET_UPS[setUp](target, clock);
    const call = async (): Promise<void> => {
      const startedMs = clock.now();
      const { id, status } = (await guarded().catch((error: unknown) => error)) as Partial<Answer>;
      if (id !== undefined) heard.add(id);
      const second = Math.floor(clock.now() / 1_000);
      const inTime = clock.now() - startedMs <= TIMEOUT_MS && second < SECONDS;
      if (status === 200 && inTime) perSecond[second] = (perSecond[second] ?? 0) + 1;
    };
    start(outage, clock, call);
    // Calls in flight at the end may still end.
    await clock.advance(SECONDS * 1_000 + 60_000);
    const answered = perSecond.reduce((sum, count) => sum + count, 0);
    return { answered, unheard: target.requests - heard.size, recoveredS: recoveredAfter(perSecond) };
  } finally {
    restore();
  }
}

function start(outage: keyof typeof OUTAGES, clock: VirtualPlatform, call: () => Promise<void>): void {
  const isOver = (): boolean => clock.now() >= SECONDS * 1_000;
  if (outage === 'steady') {
    const next = (): void => {
      if (isOver()) return;
      void call();
      clock.schedule(exponential(clock, 1_000 / 700), next);
    };
    next();
    return;
  }
  const caller = async (): Promise<void> => {
    if (isOver()) return;
    await call();
    clock.schedule(exponential(clock, 250), () => void caller());
  };
  for (let index = 0; index < 200; index++) clock.schedule(clock.random() * 250, () => void caller());
}

/** Returns the time until three consecutive seconds have 90 % of the normal goodput. */
function recoveredAfter(perSecond: readonly number[]): number | null {
  const usual = perSecond.slice(5, SLOW[0]).reduce((sum, count) => sum + count, 0) / (SLOW[0] - 5);
  const [, well] = HALF_SLOW;
  const at = perSecond.findIndex(
    (_, second) => second >= well && perSecond.slice(second, second + 3).every((count) => count >= 0.9 * usual),
  );
  return at === -1 ? null : at - well;
}

function exponential(clock: VirtualPlatform, meanMs: number): number {
  return -Math.log(1 - clock.random()) * meanMs;
}

const SEEDS = [1, 2, 3];

/** Means over the seeds; the longest recovery. */
export interface MeasuredOutage extends OutageResult {
  readonly outage: keyof typeof OUTAGES;
  readonly library: string;
}

export async function measureOutages(): Promise<MeasuredOutage[]> {
  const measured: MeasuredOutage[] = [];
  for (const outage of Object.keys(OUTAGES) as (keyof typeof OUTAGES)[]) {
    for (const library of Object.keys(SET_UPS) as (keyof typeof SET_UPS)[]) {
      const runs: OutageResult[] = [];
      for (const seed of SEEDS) runs.push(await simulateOutage(library, outage, seed));
      const recoveries = runs.map(({ recoveredS }) => recoveredS ?? Infinity);
      const worst = Math.max(...recoveries);
      measured.push({
        outage,
        library,
        answered: mean(runs.map(({ answered }) => answered)),
        unheard: mean(runs.map(({ unheard }) => unheard)),
        recoveredS: worst === Infinity ? null : worst,
      });
    }
  }
  return measured;
}

export function formatOutages(outages: readonly MeasuredOutage[]): string {
  const lines = [
    '| 100 seconds of | library | calls answered | requests that nobody got an answer to | as before after |',
    '|---|---|---:|---:|---:|',
  ];
  for (const { outage, library, answered, unheard, recoveredS } of outages) {
    const back = recoveredS === null ? 'not at all' : recoveredS === 0 ? 'less than 1 s' : `${recoveredS} s`;
    lines.push(
      `| ${OUTAGES[outage]} | ${library} | ${answered.toLocaleString('en')} | ${unheard.toLocaleString('en')} | ${back} |`,
    );
  }
  return lines.join('\n');
}

function mean(values: readonly number[]): number {
  return Math.round(values.reduce((sum, value) => sum + value, 0) / values.length);
}

/** The other libraries use the global timers, dates and random numbers. Returns a function that brings the real ones back. */
function fakeTime(clock: VirtualPlatform): () => void {
  type Callback = (...parameters: unknown[]) => void;
  const timer = (cancel: () => void) => {
    const self = { cancel, ref: () => self, unref: () => self };
    return self;
  };
  const clear = (each?: { cancel?(): void }): void => each?.cancel?.();
  const restore = [
    replace(globalThis, {
      setTimeout: (callback: Callback, delayMs = 1, ...parameters: unknown[]) => {
        const alarm = clock.schedule(delayMs, () => callback(...parameters));
        return timer(() => alarm.cancel());
      },
      setInterval: (callback: Callback, everyMs = 1, ...parameters: unknown[]) => {
        const ring = (): void => {
          alarm = clock.schedule(everyMs, ring);
          callback(...parameters);
        };
        let alarm = clock.schedule(everyMs, ring);
        return timer(() => alarm.cancel());
      },
      clearTimeout: clear,
      clearInterval: clear,
    }),
    replace(Date, { now: () => clock.now() }),
    replace(Math, { random: () => clock.random() }),
  ];
  return () => {
    for (const each of restore) each();
  };
}

function replace(target: object, values: Readonly<Record<string, unknown>>): () => void {
  const before = Object.keys(values).map((name) => [name, Object.getOwnPropertyDescriptor(target, name)] as const);
  for (const [name, value] of Object.entries(values)) {
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
  }
  return () => {
    for (const [name, descriptor] of before) Object.defineProperty(target, name, descriptor ?? {});
  };
}
