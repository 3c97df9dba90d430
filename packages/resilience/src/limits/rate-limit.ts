import { checkRange, type Duration, toDurationMs, toPositiveDurationMs, withDefaults } from '../base/options.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { PermitQueue } from './permit-queue.ts';
import { RateLimitCore, WindowLimitCore } from './rate-limit-core.ts';

export interface RateLimitOptions extends PolicyOptions {
  /** Maximum number of calls in any interval of length `per`. */
  readonly permits: number;
  /** The length of the interval to which `permits` applies. Default: 1s. */
  readonly per?: Duration;
  /**
   * If set, calls are paced by a token bucket of this size. The burst is in addition to `permits`: with 100 `permits` and
   * a `burst` of 10, up to 110 calls pass in one interval. Default: calls are not spaced.
   */
  readonly burst?: number;
  /** Maximum time that a call waits for a permit. Default: 0. */
  readonly waitFor?: Duration;
}

/** @internal */
export const RATE_LIMIT_DEFAULTS = { permits: undefined, per: '1s', burst: undefined, waitFor: 0 } as const;

export class RateLimit extends Policy {
  readonly core: RateLimitCore;
  readonly #queue: PermitQueue;

  constructor(options: RateLimitOptions) {
    const { permits, per, burst, waitFor, ...policyOptions } = withDefaults('rateLimit', options, RATE_LIMIT_DEFAULTS);
    super('rate-limit', policyOptions);
    this.core = createCore(permits, per, burst);
    this.#queue = new PermitQueue(this.core, toDurationMs(waitFor, 'waitFor'), this.name, this.runtime);
  }

  /** @internal */
  override createPart(): PipelinePart {
    return { type: 'stage', stage: this.#queue, cancels: false, gate: true };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    const { permits, perMs, burst } = this.core;
    return { permits, perMs, burst, available: this.core.available(this.runtime.now()) };
  }
}

/**
 * Limits the number of calls that start per time interval. A call holds its permit while an inner policy queues it.
 *
 * @param options The rate, its pacing, and how long a call may wait for a permit.
 */
export function rateLimit(options: RateLimitOptions): RateLimit {
  return new RateLimit(options);
}

function createCore(permits: number, per: Duration, burst: number | undefined): RateLimitCore {
  checkRange(permits, 'permits', 0.001, 1e9);
  const perMs = toPositiveDurationMs(per, 'per');
  if (burst !== undefined) return new RateLimitCore(permits, perMs, checkRange(burst, 'burst', 1, 1e9));
  // A sliding window needs a whole number of permits: 0.5 per second becomes 1 per 2 seconds, and 2.5 is rounded down
  // to 2.
  return permits < 1 ? new WindowLimitCore(1, perMs / permits) : new WindowLimitCore(Math.floor(permits), perMs);
}
