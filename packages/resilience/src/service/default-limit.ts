/** The concurrency limit of a service that was given none. It must cost the callers of a healthy server nothing. */
import type { Outcome } from '../base/outcome.ts';
import { classify, isTimeout } from '../classify/classify.ts';
import { AdaptiveLimit, type AdaptiveLimitOptions } from '../limits/adaptive-limit.ts';
import { AimdLimit, type LimitSample } from '../limits/limit-algorithm.ts';

/** An error that comes sooner has not waited in an overloaded server's queue. */
const QUICK_ERROR_MS = 1_000;
const LIGHT_LOAD = 20;
const LATENCY_TOLERANCE = 1.25;
/** The weight of a new sample in the moving average. */
const SMOOTHING = 0.2;

/** Doubles in each round while a full load is as quick as a light one, like TCP's slow start (HyStart, RFC 9406). */
class SlowStartLimit extends AimdLimit {
  /** The latency of the calls that began beside few others. It is null from a drop until the service is next idle. */
  #lightLoadMs: number | null = 0;

  override onSample(sample: LimitSample): void {
    const { dropped, running, durationMs } = sample;
    if (dropped) this.#lightLoadMs = null;
    else if (this.#lightLoadMs === null) this.#lightLoadMs = running === 1 && this.limit > LIGHT_LOAD ? 0 : null;
    else if (running <= LIGHT_LOAD) this.#lightLoadMs += SMOOTHING * (durationMs - this.#lightLoadMs);
    else if (running * 2 >= this.limit && durationMs < LATENCY_TOLERANCE * this.#lightLoadMs) return this.increase(1);
    super.onSample(sample);
  }
}

/** A broken route fails at once however idle its server is. Of the quick errors, only 429 and 503 speak of load. */
function isUnrelatedToLoad(outcome: Outcome<unknown>, durationMs: number): boolean {
  if (outcome.ok || durationMs >= QUICK_ERROR_MS || isTimeout(outcome.error)) return false;
  return !['limited', 'unavailable'].includes(classify(outcome));
}

export function createDefaultLimit(options: AdaptiveLimitOptions): AdaptiveLimit {
  return new AdaptiveLimit(
    { ...options, initial: 100, queue: 10_000 },
    { Algorithm: SlowStartLimit, isUnrelatedToLoad },
  );
}
