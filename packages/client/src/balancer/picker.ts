/** Picks the backend for each call. It does no I/O, and gets time and randomness from its platform. */

import type { Platform } from '@polder/resilience';
import { type BackoffPolicy, backoffDelayMs } from '../support/backoff.ts';
import { BackendCall, type CallResult } from './backend-call.ts';

export interface BackendStatus {
  readonly address: string;
  /** Number of calls in flight. */
  readonly calls: number;
  /** Expected duration of a call. */
  readonly latencyMs: number;
  readonly isEjected: boolean;
}

/** The time constant of the latency average: after this time, a sample has about a third of its weight. */
const DECAY_MS = 5_000;
/** The assumed latency until the first call has completed. */
const INITIAL_LATENCY_MS = 10;
/**
 * A failure is recorded as a latency of at least `FAILURE_LATENCY_FACTOR * average`. Otherwise a backend that fails
 * fast would attract traffic.
 */
const FAILURE_LATENCY_FACTOR = 10;
/** A backend whose latency exceeds this multiple of the average is suspect: probably dead or hung. */
const SUSPECT_LATENCY_FACTOR = 5;
/** Consecutive failures after which a backend is ejected as an outlier. */
const FAILURES_TO_EJECT = 5;
/**
 * How long a backend stays ejected. Many clients eject the same backend simultaneously, so jitter keeps them from
 * all reinstating it at the same moment.
 */
const EJECTION_BACKOFF: BackoffPolicy = { initialMs: 10_000, maxMs: 300_000, jitter: [1, 1.2] };
/** At most one backend in three is ejected at a time. */
const BACKENDS_PER_EJECTION = 3;
/** If more than this share of all calls fails, the backends have a common problem, and ejecting some would not help. */
const WIDESPREAD_FAILURE_RATE = 0.5;
/** A new backend's weight ramps up from a tenth to its full value over this time. */
const SLOW_START_MS = 30_000;
const INITIAL_WEIGHT = 0.1;
const MAX_SAMPLING_ATTEMPTS = 8;
/**
 * The second sampled backend wins only if `secondWait < PREFERENCE_RATIO * firstWait`. Without this margin, one of two
 * nearly equal backends would get all calls.
 */
const PREFERENCE_RATIO = 0.75;

/** An exponentially weighted moving average (EWMA) that decays with time. */
class DecayingAverage {
  #sum = 0;
  #weight = 0;
  #updatedAtMs = 0;

  /** A `weight` of 0 adds the time of a call that did not complete, as in the mean of censored observations. */
  add(now: number, value: number, weight = 1): void {
    const decay = this.#decayFactor(now);
    this.#sum = this.#sum * decay + value;
    this.#weight = this.#weight * decay + weight;
    this.#updatedAtMs = now;
  }

  /** Returns the average. `prior` counts as one recent sample, so the average decays toward it as the samples age. */
  valueAt(now: number, prior: number): number {
    const decay = this.#decayFactor(now);
    return (this.#sum * decay + prior) / (this.#weight * decay + 1);
  }

  #decayFactor(now: number): number {
    return Math.exp((this.#updatedAtMs - now) / DECAY_MS);
  }
}

class Backend {
  readonly address: string;
  readonly latency = new DecayingAverage();
  inFlightCount = 0;
  /** Sum of the times at which the calls in flight started. */
  startTimesSumMs = 0;
  consecutiveFailures = 0;
  lastFailureAtMs = -Infinity;
  hasAnsweredSinceFailure = false;
  /** When a failure last left this backend suspect. */
  lastOutageAtMs = -Infinity;
  consecutiveEjections = 0;
  ejectedAtMs = -Infinity;
  ejectedUntilMs = -Infinity;
  /** When this backend's slow start began. */
  slowStartAtMs: number;

  constructor(address: string, slowStartAtMs: number) {
    this.address = address;
    this.slowStartAtMs = slowStartAtMs;
  }

  /** Returns the backend's weight during slow start, relative to an established backend. */
  weight(now: number): number {
    const rampProgress = Math.min(1, Math.max(0, (now - this.slowStartAtMs) / SLOW_START_MS));
    return INITIAL_WEIGHT + (1 - INITIAL_WEIGHT) * rampProgress;
  }

  isSuspect(now: number, averageMs: number): boolean {
    return this.latencyMs(now, averageMs) > averageMs * SUSPECT_LATENCY_FACTOR;
  }

  latencyMs(now: number, averageMs: number): number {
    // The average age of the calls in flight is a lower bound on their latency. This exposes an unresponsive
    // backend.
    const waitedMs = this.inFlightCount === 0 ? 0 : now - this.startTimesSumMs / this.inFlightCount;
    // In a busy backend's average, the successes before its death would outweigh the failures for seconds.
    const streakFactor = Math.max(0, this.consecutiveFailures - 1) * FAILURE_LATENCY_FACTOR;
    const streakMs =
      streakFactor === 0 ? 0 : averageMs * streakFactor * Math.exp((this.lastFailureAtMs - now) / DECAY_MS);
    return Math.max(waitedMs, streakMs, this.latency.valueAt(now, averageMs));
  }
}

/**
 * Samples two backends and picks the one with the shorter expected wait, `latency * (inFlightCount + 1)`. Always
 * picking the best backend would send every client to the same one. See Mitzenmacher, The Power of Two Choices in
 * Randomized Load Balancing, 2001.
 */
export class Picker {
  readonly #platform: Platform;
  #backends: readonly Backend[] = [];
  /** The latency of successful calls to all backends. */
  readonly #overallLatency = new DecayingAverage();
  /** The failure rate across all backends. */
  readonly #failureRate = new DecayingAverage();

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /**
   * Replaces the list of backends. Existing backends keep their statistics. New backends go through slow start, unless
   * the previous list was empty.
   */
  setBackends(addresses: Iterable<string>): void {
    const now = this.#platform.now();
    const existing = new Map(this.#backends.map((backend) => [backend.address, backend]));
    const slowStartAtMs = existing.size === 0 ? -Infinity : now;
    this.#backends = Array.from(
      new Set(addresses),
      (address) => existing.get(address) ?? new Backend(address, slowStartAtMs),
    );
    // A shorter list allows fewer ejections. Reinstate any excess backends, starting with those ejected first.
    const ejected = this.#ejectedBackends(now).sort((left, right) => left.ejectedAtMs - right.ejectedAtMs);
    for (const backend of ejected.slice(0, Math.max(0, ejected.length - this.#maxEjected()))) reinstateAt(backend, now);
  }

  /** Returns null if there is no usable backend. Ejected ones are the last resort. */
  pick(isUsable: (address: string) => boolean = () => true): BackendCall | null {
    const now = this.#platform.now();
    const isEligible = (backend: Backend): boolean => backend.ejectedUntilMs <= now && isUsable(backend.address);
    const first = this.#sample(isEligible, now) ?? this.#sampleByScan((backend) => isUsable(backend.address), now);
    if (first === undefined) return null;
    const averageMs = this.#averageLatencyMs(now);
    // Compare a suspect backend with a sound one. Otherwise several dead backends would outweigh one in slow start.
    // One that shared its outage does not count, or the first to recover would get every call.
    const isSound = (backend: Backend): boolean =>
      isEligible(backend) &&
      !backend.isSuspect(now, averageMs) &&
      !(Math.abs(backend.lastOutageAtMs - first.lastOutageAtMs) < DECAY_MS);
    const sound = first.isSuspect(now, averageMs) ? this.#sample(isSound, now) : undefined;
    const second = sound ?? this.#sample((backend) => backend !== first && isEligible(backend), now);
    const waitMs = (backend: Backend): number => backend.latencyMs(now, averageMs) * (backend.inFlightCount + 1);
    const isBetter = second !== undefined && waitMs(second) < waitMs(first) * PREFERENCE_RATIO;
    return this.#startCall(isBetter ? second : first);
  }

  status(): BackendStatus[] {
    const now = this.#platform.now();
    const averageMs = this.#averageLatencyMs(now);
    return this.#backends.map((backend) => ({
      address: backend.address,
      calls: backend.inFlightCount,
      latencyMs: backend.latencyMs(now, averageMs),
      isEjected: backend.ejectedUntilMs > now,
    }));
  }

  /** Samples a candidate, with a probability proportional to its weight. */
  #sample(isCandidate: (backend: Backend) => boolean, now: number): Backend | undefined {
    // Rejection sampling almost always succeeds within a few tries, which avoids scanning all backends.
    for (let attempt = 0; attempt < MAX_SAMPLING_ATTEMPTS; attempt++) {
      const backend = this.#backends[Math.floor(this.#platform.random() * this.#backends.length)];
      if (backend === undefined) return undefined;
      const weight = backend.weight(now);
      if (isCandidate(backend) && (weight === 1 || this.#platform.random() < weight)) return backend;
    }
    return this.#sampleByScan(isCandidate, now);
  }

  #sampleByScan(isCandidate: (backend: Backend) => boolean, now: number): Backend | undefined {
    const candidates = this.#backends.filter(isCandidate);
    let remainingWeight = this.#platform.random() * candidates.reduce((sum, backend) => sum + backend.weight(now), 0);
    // Rounding errors may leave a remainder after the last candidate.
    return candidates.find((backend) => (remainingWeight -= backend.weight(now)) < 0) ?? candidates.at(-1);
  }

  #startCall(backend: Backend): BackendCall {
    let hasHeaders = false;
    const recorder = {
      addInFlight: (sinceMs: number): void => {
        backend.inFlightCount++;
        backend.startTimesSumMs += sinceMs;
      },
      removeInFlight: (sinceMs: number): void => {
        backend.inFlightCount--;
        backend.startTimesSumMs = backend.inFlightCount === 0 ? 0 : backend.startTimesSumMs - sinceMs;
      },
      record: (result: CallResult, latencyMs: number): void => {
        const now = this.#platform.now();
        // A stream that is still running separates two failed requests.
        if (result === 'failed' && !hasHeaders && backend.hasAnsweredSinceFailure) backend.consecutiveFailures = 0;
        if (result === 'succeeded') this.#onSuccess(backend, now, latencyMs);
        else if (result === 'failed') this.#onFailure(backend, now, latencyMs);
        else backend.latency.add(now, latencyMs, 0);
      },
      recordHeaders: (): void => {
        hasHeaders = true;
        backend.hasAnsweredSinceFailure = true;
      },
    };
    return new BackendCall(backend.address, recorder, this.#platform);
  }

  #onSuccess(backend: Backend, now: number, latencyMs: number): void {
    this.#overallLatency.add(now, latencyMs);
    this.#failureRate.add(now, 0);
    backend.latency.add(now, latencyMs);
    backend.consecutiveFailures = 0;
    backend.consecutiveEjections = 0;
  }

  #onFailure(backend: Backend, now: number, latencyMs: number): void {
    backend.latency.add(now, Math.max(latencyMs, this.#averageLatencyMs(now) * FAILURE_LATENCY_FACTOR));
    backend.consecutiveFailures++;
    backend.lastFailureAtMs = now;
    backend.hasAnsweredSinceFailure = false;
    if (backend.isSuspect(now, this.#averageLatencyMs(now))) backend.lastOutageAtMs = now;
    const isWidespread = this.#failureRate.valueAt(now, 0) > WIDESPREAD_FAILURE_RATE;
    this.#failureRate.add(now, 1);
    const isEjected = backend.ejectedUntilMs > now;
    if (
      isWidespread ||
      isEjected ||
      backend.consecutiveFailures < FAILURES_TO_EJECT ||
      !this.#backends.includes(backend)
    )
      return;
    if (this.#ejectedBackends(now).length < this.#maxEjected()) this.#eject(backend, now);
  }

  #eject(backend: Backend, now: number): void {
    const durationMs = backoffDelayMs(EJECTION_BACKOFF, backend.consecutiveEjections, this.#platform.random());
    backend.consecutiveEjections++;
    backend.ejectedAtMs = now;
    reinstateAt(backend, now + durationMs);
  }

  #ejectedBackends(now: number): Backend[] {
    return this.#backends.filter((backend) => backend.ejectedUntilMs > now);
  }

  #maxEjected(): number {
    return Math.floor(this.#backends.length / BACKENDS_PER_EJECTION);
  }

  #averageLatencyMs(now: number): number {
    return this.#overallLatency.valueAt(now, INITIAL_LATENCY_MS);
  }
}

/** Reinstates the backend at `atMs`, in slow start and on probation: a single failure ejects it again. */
function reinstateAt(backend: Backend, atMs: number): void {
  backend.ejectedUntilMs = atMs;
  backend.slowStartAtMs = atMs;
  backend.consecutiveFailures = FAILURES_TO_EJECT - 1;
}
