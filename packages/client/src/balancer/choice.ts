/** Which backend gets the next call. Pure: it is given the time and random numbers, and sends nothing. */

import { type BackoffPolicy, backoffDelayMs } from '../support/backoff.ts';
import { wrongArgument } from '../support/error.ts';

export interface Platform {
  /** Milliseconds from any start, never going back. */
  now(): number;
  /** Uniform in [0, 1). */
  random(): number;
}

/** `ignored`: the caller stopped waiting, which says nothing about the backend. */
export type CallResult = 'succeeded' | 'failed' | 'ignored';

export interface BackendStatus {
  readonly address: string;
  /** Calls in progress. */
  readonly calls: number;
  /** Expected duration of a call. */
  readonly latencyMs: number;
  readonly isEjected: boolean;
}

/** A backend that was chosen for one call. */
export interface Picked {
  readonly address: string;
  /** Reports how the call ended. Only the first report counts. */
  end(result: CallResult): void;
}

/** How long a call influences the average latency: after this time it counts a third. */
const AVERAGE_MS = 5_000;
/** Used until the first call has ended. */
const FIRST_GUESS_MS = 10;
/** A failed call counts like one that took this many times as long as usual, because failing quickly must not attract calls. */
const FAILURE_FACTOR = 10;
/** Failures in a row that eject a backend. */
const EJECT_AFTER = 5;
/** Many clients eject a backend at the same moment. The jitter keeps them from all returning to it together. */
const EJECTION_BACKOFF: BackoffPolicy = { initialMs: 10_000, maxMs: 300_000, jitter: [1, 1.2] };
/** At most one backend in three is ejected at a time. */
const EJECTED_ONE_IN = 3;
/** If more than this share of all calls fails, the backends have a common problem, and ejecting some would not help. */
const COMMON_FAILURE_SHARE = 0.5;
/** A new backend gets a tenth of its share of the calls at first, and all of it after this time. */
const SLOW_START_MS = 30_000;
const FIRST_SHARE = 0.1;
const DRAWS = 8;
/** A wait must be shorter than this share of the other one to matter. Otherwise one of two equal backends would get all calls. */
const CLEARLY = 0.75;

/** An average in which each value counts less the older it is. */
class DecayingAverage {
  #sum = 0;
  #weight = 0;
  #atMs = 0;

  add(now: number, value: number): void {
    const decay = this.#decay(now);
    this.#sum = this.#sum * decay + value;
    this.#weight = this.#weight * decay + 1;
    this.#atMs = now;
  }

  /** `otherwise` counts like one recent value. So the average returns to it while there are no new values. */
  at(now: number, otherwise: number): number {
    const decay = this.#decay(now);
    return (this.#sum * decay + otherwise) / (this.#weight * decay + 1);
  }

  #decay(now: number): number {
    return Math.exp((this.#atMs - now) / AVERAGE_MS);
  }
}

class Backend {
  readonly address: string;
  readonly latency = new DecayingAverage();
  calls = 0;
  /** Sum of the times at which the calls in progress started. */
  startsMs = 0;
  /** Since the last success. */
  failures = 0;
  ejections = 0;
  ejectedAtMs = -Infinity;
  ejectedUntilMs = -Infinity;
  /** When its slow start began. */
  joinedMs: number;

  constructor(address: string, joinedMs: number) {
    this.address = address;
    this.joinedMs = joinedMs;
  }

  /** Its part of the calls, compared with a backend that has been there for long. */
  share(now: number): number {
    const started = Math.min(1, Math.max(0, (now - this.joinedMs) / SLOW_START_MS));
    return FIRST_SHARE + (1 - FIRST_SHARE) * started;
  }

  latencyMs(now: number, usualMs: number): number {
    // Calls in progress take at least as long as they have taken already. This reveals a backend that does not answer.
    const waitedMs = this.calls === 0 ? 0 : now - this.startsMs / this.calls;
    return Math.max(waitedMs, this.latency.at(now, usualMs));
  }
}

/**
 * Draws two backends at random and takes the one that promises the shorter wait: its average latency times the calls in
 * progress there. (Mitzenmacher, The Power of Two Choices in Randomized Load Balancing, 2001.) Taking the best of all
 * would send every client to the same backend.
 */
export class Choice {
  readonly #platform: Platform;
  #backends: readonly Backend[] = [];
  /** Of the successful calls to all backends. */
  readonly #usual = new DecayingAverage();
  /** 1 for each failed call, 0 for each successful one. */
  readonly #failing = new DecayingAverage();

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  /** Replaces the list. Backends that stay keep their figures; new ones start slowly, except in the first list. */
  set(addresses: Iterable<string>): void {
    const now = this.#platform.now();
    const known = new Map(this.#backends.map((backend) => [backend.address, backend]));
    const joinedMs = known.size === 0 ? -Infinity : now;
    this.#backends = Array.from(new Set(addresses), (address) => known.get(address) ?? new Backend(address, joinedMs));
    // The limit also holds for a list that has become shorter.
    const ejected = this.#ejected(now).sort((left, right) => left.ejectedAtMs - right.ejectedAtMs);
    for (const backend of ejected.slice(0, Math.max(0, ejected.length - this.#maxEjected()))) returnAt(backend, now);
  }

  /** Returns null if there is no usable backend. Ejected ones are the last resort. */
  pick(isUsable: (address: string) => boolean = () => true): Picked | null {
    const now = this.#platform.now();
    const isAdmitted = (backend: Backend): boolean => backend.ejectedUntilMs <= now && isUsable(backend.address);
    const first = this.#draw(isAdmitted, now) ?? this.#search((backend) => isUsable(backend.address), now);
    if (first === undefined) return null;
    const second = this.#draw((backend) => backend !== first && isAdmitted(backend), now);
    const usualMs = this.#usualMs(now);
    const waitMs = (backend: Backend): number => backend.latencyMs(now, usualMs) * (backend.calls + 1);
    const isBetter = second !== undefined && waitMs(second) < waitMs(first) * CLEARLY;
    return this.#start(isBetter ? second : first, now);
  }

  status(): BackendStatus[] {
    const now = this.#platform.now();
    const usualMs = this.#usualMs(now);
    return this.#backends.map((backend) => ({
      address: backend.address,
      calls: backend.calls,
      latencyMs: backend.latencyMs(now, usualMs),
      isEjected: backend.ejectedUntilMs > now,
    }));
  }

  /** Draws a candidate, each with a probability in proportion to its share. */
  #draw(isCandidate: (backend: Backend) => boolean, now: number): Backend | undefined {
    // Almost always, one of the first draws is a candidate. This spares a look at all backends.
    for (let draw = 0; draw < DRAWS; draw++) {
      const backend = this.#backends[Math.floor(this.#platform.random() * this.#backends.length)];
      if (backend === undefined) return undefined;
      const share = backend.share(now);
      if (isCandidate(backend) && (share === 1 || this.#platform.random() < share)) return backend;
    }
    return this.#search(isCandidate, now);
  }

  #search(isCandidate: (backend: Backend) => boolean, now: number): Backend | undefined {
    const candidates = this.#backends.filter(isCandidate);
    let rest = this.#platform.random() * candidates.reduce((sum, backend) => sum + backend.share(now), 0);
    // Rounding may leave a rest after the last one.
    return candidates.find((backend) => (rest -= backend.share(now)) < 0) ?? candidates.at(-1);
  }

  #start(backend: Backend, startedMs: number): Picked {
    backend.calls++;
    backend.startsMs += startedMs;
    let isOver = false;
    const end = (result: CallResult): void => {
      if (result !== 'succeeded' && result !== 'failed' && result !== 'ignored') {
        throw wrongArgument('The result', result, "'succeeded', 'failed' or 'ignored'", "picked.end('succeeded')");
      }
      if (isOver) return;
      isOver = true;
      backend.calls--;
      backend.startsMs = backend.calls === 0 ? 0 : backend.startsMs - startedMs;
      const now = this.#platform.now();
      if (result === 'succeeded') this.#onSuccess(backend, now, now - startedMs);
      if (result === 'failed') this.#onFailure(backend, now, now - startedMs);
    };
    return { address: backend.address, end };
  }

  #onSuccess(backend: Backend, now: number, tookMs: number): void {
    this.#usual.add(now, tookMs);
    this.#failing.add(now, 0);
    backend.latency.add(now, tookMs);
    backend.failures = 0;
    backend.ejections = 0;
  }

  #onFailure(backend: Backend, now: number, tookMs: number): void {
    backend.latency.add(now, Math.max(tookMs, this.#usualMs(now) * FAILURE_FACTOR));
    backend.failures++;
    const isCommon = this.#failing.at(now, 0) > COMMON_FAILURE_SHARE;
    this.#failing.add(now, 1);
    const isEjected = backend.ejectedUntilMs > now;
    if (isCommon || isEjected || backend.failures < EJECT_AFTER || !this.#backends.includes(backend)) return;
    if (this.#ejected(now).length < this.#maxEjected()) this.#eject(backend, now);
  }

  #eject(backend: Backend, now: number): void {
    const forMs = backoffDelayMs(EJECTION_BACKOFF, backend.ejections, this.#platform.random());
    backend.ejections++;
    backend.ejectedAtMs = now;
    returnAt(backend, now + forMs);
  }

  #ejected(now: number): Backend[] {
    return this.#backends.filter((backend) => backend.ejectedUntilMs > now);
  }

  #maxEjected(): number {
    return Math.floor(this.#backends.length / EJECTED_ONE_IN);
  }

  #usualMs(now: number): number {
    return this.#usual.at(now, FIRST_GUESS_MS);
  }
}

/** From `atMs` on, the backend starts slowly again, and a single failure ejects it again. */
function returnAt(backend: Backend, atMs: number): void {
  backend.ejectedUntilMs = atMs;
  backend.joinedMs = atMs;
  backend.failures = EJECT_AFTER - 1;
}
