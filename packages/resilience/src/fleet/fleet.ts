import { areNonNegative, checkUsage } from '../base/options.ts';
import { BreakerCore, NO_PERMIT } from '../breaker/breaker-core.ts';
import { TimeWindow } from '../breaker/window.ts';
import { GradientLimit, type LimitAlgorithm } from '../limits/limit-algorithm.ts';
import { ThrottleCore } from '../limits/throttle-core.ts';
import { JITTER_MODES, type Jitter, RetryBudget, RetryCore } from '../retry/retry-core.ts';
import { VirtualPlatform } from '../testing/virtual-platform.ts';

export interface BackendOptions {
  /** The number of requests served concurrently. */
  readonly workers: number;
  /** Mean service time of a request. */
  readonly serviceMs: number;
  /** Maximum queue length. Further requests are rejected. */
  readonly queue: number;
}

/** The policies that every client of the fleet uses. */
export interface FleetPolicies {
  /** Maximum number of retries per call. */
  readonly maxRetries: number;
  readonly jitter: Jitter;
  /** The retry budget's ratio, or null for no budget. */
  readonly budgetRatio: number | null;
  readonly breaker: boolean;
  readonly adaptiveLimit: boolean;
  readonly throttle: boolean;
}

export interface FleetOptions {
  readonly clients: number;
  /** Total calls per second across all clients. */
  readonly callsPerSecond: number;
  readonly timeoutMs: number;
  readonly backend: BackendOptions;
  /** The interval of the brownout, and the number of workers that the backend has during it. */
  readonly brownout: { readonly fromMs: number; readonly toMs: number; readonly workers: number };
  /** The duration of the simulation. */
  readonly untilMs: number;
  /** The sampling interval. */
  readonly sampleMs: number;
  readonly policies: FleetPolicies;
  readonly seed: number;
}

/** The fleet's metrics over one sampling interval. Counts are rates per second. */
export interface FleetSample {
  readonly atMs: number;
  /** New calls. */
  readonly offered: number;
  /** Attempts sent to the backend. */
  readonly load: number;
  /** Calls that succeeded in time. */
  readonly goodput: number;
  /** Calls and attempts that a policy rejected at the client. */
  readonly refused: number;
  /** The attempts in `load` that are retries. */
  readonly retries: number;
  /** Attempts that the backend finished, including those whose client had timed out. */
  readonly served: number;
  /** Mean latency of the served attempts, including queueing, or 0 if there were none. */
  readonly latencyMs: number;
}

const BACKOFF = { growth: 'exponential', baseMs: 100, maxMs: 2_000 } as const;

/**
 * The default scenario: a backend that can serve 1,000 calls per second receives 800 per second, and loses 70% of its
 * workers for ten seconds.
 */
export const BROWNOUT: Omit<FleetOptions, 'policies'> = {
  clients: 100,
  callsPerSecond: 800,
  timeoutMs: 1_000,
  backend: { workers: 50, serviceMs: 50, queue: 2_000 },
  brownout: { fromMs: 10_000, toMs: 20_000, workers: 15 },
  untilMs: 60_000,
  sampleMs: 500,
  seed: 1,
};

/**
 * Simulates a fleet of clients through a brownout, using the same decision logic as the production policies. The
 * simulation is deterministic.
 */
export function simulateFleet(options: FleetOptions): FleetSample[] {
  checkUsage(
    isValidFleet(options),
    "simulateFleet({ ...BROWNOUT, policies: { maxRetries: 3, jitter: 'full', budgetRatio: 0.2, breaker: true, adaptiveLimit: false, throttle: false } })",
  );
  const clock = new VirtualPlatform(options.seed);
  const random = (): number => clock.random();
  const backend = new Backend(clock, options.backend, random);
  const counters = new Counters(clock, options.sampleMs, options.untilMs);
  clock.schedule(options.brownout.fromMs, () => backend.setWorkers(options.brownout.workers));
  clock.schedule(options.brownout.toMs, () => backend.setWorkers(options.backend.workers));
  const callIntervalMs = (options.clients * 1_000) / options.callsPerSecond;
  for (let index = 0; index < options.clients; index++) {
    const client = new Client(clock, backend, counters, options, random);
    const callAndReschedule = (): void => {
      client.call();
      clock.schedule(callIntervalMs * (0.5 + random()), callAndReschedule);
    };
    clock.schedule(callIntervalMs * random(), callAndReschedule);
  }
  clock.advanceSynchronously(options.untilMs);
  return counters.samples();
}

function isValidFleet(options: FleetOptions | undefined): boolean {
  const { clients, callsPerSecond, timeoutMs, untilMs, sampleMs, backend, brownout, policies } = options ?? {};
  return (
    [clients, callsPerSecond, timeoutMs, untilMs, sampleMs].every(
      (value) => Number.isFinite(value) && Number(value) >= 0,
    ) &&
    sampleMs !== 0 &&
    areNonNegative(
      backend?.workers,
      backend?.serviceMs,
      backend?.queue,
      brownout?.fromMs,
      brownout?.toMs,
      brownout?.workers,
    ) &&
    areNonNegative(policies?.maxRetries, policies?.budgetRatio ?? 0) &&
    JITTER_MODES.includes(policies?.jitter as Jitter)
  );
}

const ZERO_COUNTS = { offered: 0, load: 0, goodput: 0, refused: 0, retries: 0, served: 0, servedMs: 0 };

class Counters {
  readonly #clock: VirtualPlatform;
  readonly #sampleMs: number;
  readonly #counts: (typeof ZERO_COUNTS)[];

  constructor(clock: VirtualPlatform, sampleMs: number, untilMs: number) {
    this.#clock = clock;
    this.#sampleMs = sampleMs;
    const sampleCount = Math.ceil(untilMs / sampleMs);
    this.#counts = Array.from({ length: sampleCount }, () => ({ ...ZERO_COUNTS }));
  }

  add(counter: keyof typeof ZERO_COUNTS, amount = 1): void {
    const sample = this.#counts[Math.floor(this.#clock.now() / this.#sampleMs)];
    if (sample !== undefined) sample[counter] += amount;
  }

  samples(): FleetSample[] {
    const perSecond = 1_000 / this.#sampleMs;
    return this.#counts.map(({ offered, load, goodput, refused, retries, served, servedMs }, index) => ({
      atMs: index * this.#sampleMs,
      offered: offered * perSecond,
      load: load * perSecond,
      goodput: goodput * perSecond,
      refused: refused * perSecond,
      retries: retries * perSecond,
      served: served * perSecond,
      latencyMs: served === 0 ? 0 : servedMs / served,
    }));
  }
}

/**
 * A service with a pool of workers and a FIFO queue. Like most services, it keeps working on requests whose client has
 * timed out, which makes overload self-sustaining.
 */
class Backend {
  readonly #clock: VirtualPlatform;
  readonly #options: BackendOptions;
  readonly #random: () => number;
  readonly #queue: ((served: boolean) => void)[] = [];
  #head = 0;
  #busyWorkers = 0;
  #workers: number;

  constructor(clock: VirtualPlatform, options: BackendOptions, random: () => number) {
    this.#clock = clock;
    this.#options = options;
    this.#random = random;
    this.#workers = options.workers;
  }

  /** Starts or ends a brownout. */
  setWorkers(workers: number): void {
    this.#workers = workers;
    this.#startQueuedRequests();
  }

  get queueLength(): number {
    return this.#queue.length - this.#head;
  }

  /** Calls back with true when the request was served, or immediately with false if the queue is full. */
  request(done: (served: boolean) => void): void {
    if (this.#busyWorkers >= this.#workers && this.queueLength >= this.#options.queue) {
      done(false);
      return;
    }
    this.#queue.push(done);
    this.#startQueuedRequests();
  }

  #startQueuedRequests(): void {
    while (this.#busyWorkers < this.#workers && this.queueLength > 0) {
      const done = this.#queue[this.#head++] as (served: boolean) => void;
      // Dequeuing only advances the head, and the array is compacted occasionally.
      if (this.#head > 1_000) {
        this.#queue.splice(0, this.#head);
        this.#head = 0;
      }
      this.#busyWorkers++;
      this.#clock.schedule(this.#options.serviceMs * (0.5 + this.#random()), () => {
        this.#busyWorkers--;
        done(true);
        this.#startQueuedRequests();
      });
    }
  }
}

/** One process that calls the backend. */
class Client {
  readonly #clock: VirtualPlatform;
  readonly #backend: Backend;
  readonly #counters: Counters;
  readonly #timeoutMs: number;
  readonly #random: () => number;
  readonly #retry: RetryCore;
  readonly #breaker: BreakerCore | null;
  readonly #limit: LimitAlgorithm | null;
  readonly #throttle: ThrottleCore | null;
  #inFlight = 0;

  constructor(
    clock: VirtualPlatform,
    backend: Backend,
    counters: Counters,
    options: FleetOptions,
    random: () => number,
  ) {
    const { policies } = options;
    this.#clock = clock;
    this.#backend = backend;
    this.#counters = counters;
    this.#timeoutMs = options.timeoutMs;
    this.#random = random;
    this.#retry = new RetryCore({
      maxRetries: policies.maxRetries,
      backoff: { ...BACKOFF, jitter: policies.jitter },
      maxRetryAfterMs: 0,
      deadlineMs: Infinity,
      budget:
        policies.budgetRatio === null
          ? null
          : new RetryBudget({ ratio: policies.budgetRatio, retriesPerSecond: 0, burst: 3 }),
    });
    this.#breaker = policies.breaker ? createBreaker(random) : null;
    this.#limit = policies.adaptiveLimit ? new GradientLimit({ initial: 4, min: 1, max: 50 }) : null;
    this.#throttle = policies.throttle ? new ThrottleCore(2, 10_000) : null;
  }

  call(): void {
    this.#counters.add('offered');
    this.#retry.begin(false);
    this.#attempt({ failures: 0, previousDelayMs: 0 });
  }

  #attempt(progress: { failures: number; previousDelayMs: number }): void {
    const startedMs = this.#clock.now();
    const permit = this.#admit();
    if (permit === null) {
      this.#counters.add('refused');
      return;
    }
    this.#inFlight++;
    this.#counters.add('load');
    if (progress.failures > 0) this.#counters.add('retries');
    const running = this.#inFlight;
    let isFinished = false;
    const finishAttempt = (wasServed: boolean): void => {
      if (isFinished) return;
      isFinished = true;
      this.#inFlight--;
      const now = this.#clock.now();
      this.#breaker?.settle(now, permit, wasServed ? 'success' : 'failure', now - startedMs);
      this.#throttle?.settle(now, wasServed);
      this.#limit?.onSample({ durationMs: now - startedMs, running, dropped: !wasServed });
      if (wasServed) this.#counters.add('goodput');
      else this.#onFailure(progress);
    };
    this.#clock.schedule(this.#timeoutMs, () => finishAttempt(false));
    this.#backend.request((wasServed) => {
      if (wasServed) {
        this.#counters.add('served');
        this.#counters.add('servedMs', this.#clock.now() - startedMs);
      }
      finishAttempt(wasServed);
    });
  }

  /** Returns the breaker's permit, or null if a policy rejects the attempt. */
  #admit(): number | null {
    const now = this.#clock.now();
    if (this.#throttle?.decide(now, this.#random()) === false) return null;
    if (this.#limit !== null && this.#inFlight >= this.#limit.limit) return null;
    const permit = this.#breaker?.decide(now) ?? 0;
    return permit === NO_PERMIT ? null : permit;
  }

  #onFailure(progress: { failures: number; previousDelayMs: number }): void {
    const failure = {
      retryable: true,
      ambiguous: true,
      idempotent: true,
      retriedWithin: false,
      retryAfterMs: undefined,
      deadline: Infinity,
    };
    const decision = this.#retry.decide(this.#clock.now(), progress, failure, this.#random);
    if (decision.type === 'retry') this.#clock.schedule(decision.delayMs, () => this.#attempt(progress));
  }
}

function createBreaker(random: () => number): BreakerCore {
  const rules = {
    consecutiveFailures: Infinity,
    window: new TimeWindow(5_000),
    failureRate: 0.5,
    minimumCalls: 10,
    slowAfterMs: Infinity,
    slowRate: Infinity,
    openForMs: 1_000,
    maxOpenForMs: 4_000,
    jitter: 0.5,
    probes: 2,
    successes: 2,
    probeForMs: 1_000,
    mode: 'enforcing',
  } as const;
  return new BreakerCore(rules, random, () => {});
}
