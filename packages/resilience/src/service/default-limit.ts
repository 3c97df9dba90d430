/** The concurrency limit of a service that was given none. It must cost the callers of a healthy server nothing. */
import type { Outcome } from '../base/outcome.ts';
import { classify, isTimeout } from '../classify/classify.ts';
import { AdaptiveLimit, type AdaptiveLimitOptions } from '../limits/adaptive-limit.ts';
import { AimdLimit, type LimitBounds, type LimitSample } from '../limits/limit-algorithm.ts';

/** An error that comes sooner has not waited in an overloaded server's queue. */
const QUICK_ERROR_MS = 1_000;
const LIGHT_LOAD = 20;
const LATENCY_TOLERANCE = 1.25;
/** The weight of a new sample in the moving average. */
const SMOOTHING = 0.2;
/** The share of the attempt timeout that calls may need if the server merely queues the additional ones. */
const MAX_TIMEOUT_SHARE = 0.9;

/**
 * Lets a burst exceed the AIMD limit, like TCP's slow start (HyStart, RFC 9406). The limit up to doubles after each full
 * round that was as quick as a light load. A slower round or a drop withdraws that until the service is next idle.
 */
class SlowStartLimit extends AimdLimit {
  readonly #maxLimit: number;
  readonly #attemptTimeoutMs: number;
  readonly #isIdle: () => boolean;
  /** The latency of the calls that began beside few others, or null once the slow start has ended. */
  #lightLoadMs: number | null = 0;
  #burstLimit = 0;
  /** A round has as many calls as the limit, because those that the server has queued end last. */
  #round = this.#createRound();

  constructor(bounds: LimitBounds, attemptTimeoutMs: number, isIdle: () => boolean) {
    super(bounds);
    this.#maxLimit = bounds.max;
    this.#attemptTimeoutMs = attemptTimeoutMs;
    this.#isIdle = isIdle;
  }

  override get limit(): number {
    return Math.max(super.limit, this.#burstLimit);
  }

  override onSample(sample: LimitSample): void {
    super.onSample(sample);
    const { dropped, running, durationMs } = sample;
    if (dropped) return this.#reset(null);
    if (this.#isIdle()) return this.#reset(super.limit > LIGHT_LOAD ? 0 : null);
    if (this.#lightLoadMs === null) return;
    if (running <= LIGHT_LOAD) this.#lightLoadMs += SMOOTHING * (durationMs - this.#lightLoadMs);
    const round = this.#round;
    round.totalMs += durationMs;
    round.isFull ||= running >= round.limit;
    if (++round.count < round.limit) return;
    if (round.isFull) {
      const meanMs = round.totalMs / round.count;
      if (meanMs >= LATENCY_TOLERANCE * this.#lightLoadMs) return this.#reset(null);
      const factor = Math.min(2, (MAX_TIMEOUT_SHARE * this.#attemptTimeoutMs) / meanMs);
      this.#burstLimit = Math.min(this.#maxLimit, Math.floor(factor * round.limit));
    }
    this.#round = this.#createRound();
  }

  #reset(lightLoadMs: 0 | null): void {
    this.#lightLoadMs = lightLoadMs;
    this.#burstLimit = 0;
    this.#round = this.#createRound();
  }

  #createRound(): { readonly limit: number; count: number; totalMs: number; isFull: boolean } {
    return { limit: this.limit, count: 0, totalMs: 0, isFull: false };
  }
}

/** A broken route fails at once however idle its server is. Of the quick errors, only 429 and 503 speak of load. */
function isUnrelatedToLoad(outcome: Outcome<unknown>, durationMs: number): boolean {
  if (outcome.ok || durationMs >= QUICK_ERROR_MS || isTimeout(outcome.error)) return false;
  return !['limited', 'unavailable'].includes(classify(outcome));
}

export function createDefaultLimit(options: AdaptiveLimitOptions, attemptTimeoutMs: number): AdaptiveLimit {
  // A call still holds its slot while it is sampled.
  const isIdle = (): boolean => policy.slots.running <= 1;
  const policy: AdaptiveLimit = new AdaptiveLimit(
    { ...options, initial: 100, queue: 10_000 },
    { createAlgorithm: (bounds) => new SlowStartLimit(bounds, attemptTimeoutMs, isIdle), isUnrelatedToLoad },
  );
  return policy;
}
