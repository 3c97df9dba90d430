import { classify, isMaskable } from '../base/classify.ts';
import { checkInteger, checkSyncCallback, type Duration, toPositiveDurationMs, withDefaults } from '../base/options.ts';
import type { Outcome, OutcomePredicate } from '../base/outcome.ts';
import { bufferResponse, isUnreadResponse, releaseResponse } from '../base/response.ts';
import type { Call } from '../pipeline/call.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type EnterResult, type LeaveResult, PROPAGATE, SlowPathStage } from '../pipeline/stage.ts';

export interface StaleCacheOptions extends PolicyOptions {
  /** Maximum age of a cached result. Default: 1h. */
  readonly maxAge?: Duration;
  /** Maximum number of cached results. The least recently stored is evicted first. Default: 1,000. */
  readonly maxEntries?: number;
  /**
   * Selects the outcomes that count as failures. A failure is not cached, and the caller gets the last good result
   * instead. Default: all errors except programming errors, client errors and aborts. Regardless of this option, a
   * response with a status of 400 or above is never cached.
   */
  readonly on?: OutcomePredicate;
}

interface Entry {
  /** Returns the cached result. For an HTTP response, each call returns a new copy. */
  readonly read: () => unknown;
  readonly storedMs: number;
}

/** @internal */
export const STALE_CACHE_DEFAULTS = { maxAge: '1h', maxEntries: 1_000, on: undefined } as const;

export class StaleCache extends Policy<never, 'key'> {
  readonly #maxAgeMs: number;
  readonly #maxEntries: number;
  readonly #isFailure: OutcomePredicate | undefined;
  /** The entries, in insertion order. */
  readonly #entries = new Map<string, Entry>();
  #hitCount = 0;

  constructor(options: StaleCacheOptions = {}) {
    const { maxAge, maxEntries, on, ...policyOptions } = withDefaults('staleCache', options, STALE_CACHE_DEFAULTS);
    super('stale-cache', policyOptions);
    this.#maxAgeMs = toPositiveDurationMs(maxAge, 'maxAge');
    this.#maxEntries = checkInteger(maxEntries, 'maxEntries', 1);
    this.#isFailure = checkSyncCallback(on, 'on');
  }

  /** @internal Creates this policy's stage for the given depth in a pipeline. */
  override createPart(depth: number): PipelinePart {
    return { type: 'stage', stage: new StaleCacheStage(this, depth), cancels: false, gate: false };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { entries: this.#entries.size, used: this.#hitCount };
  }

  /** @internal */
  cacheIfSuccessful(key: string, outcome: Outcome<unknown>): void {
    if (!outcome.ok || classify(outcome) !== 'success') return;
    const { value } = outcome;
    const storedMs = this.runtime.now();
    if (!isUnreadResponse(value)) {
      this.#store(key, { read: () => value, storedMs });
      return;
    }
    // Buffer a clone, because the caller reads the original. If reading the body fails, nothing is cached.
    bufferResponse(value.clone()).then(
      (read) => this.#store(key, { read, storedMs }),
      () => {},
    );
  }

  /** @internal Whether a cached result should replace this outcome. */
  shouldReplace(outcome: Outcome<unknown>): boolean {
    return (this.#isFailure ?? isMaskable)(outcome);
  }

  #store(key: string, entry: Entry): void {
    // Keep the newer entry: an older response may finish downloading after a newer one.
    if ((this.#entries.get(key)?.storedMs ?? -Infinity) > entry.storedMs) return;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    if (this.#entries.size <= this.#maxEntries) return;
    for (const oldest of this.#entries.keys()) {
      this.#entries.delete(oldest);
      return;
    }
  }

  /** @internal */
  find(key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (this.runtime.now() - entry.storedMs > this.#maxAgeMs) {
      this.#entries.delete(key);
      return undefined;
    }
    this.#hitCount++;
    return entry;
  }
}

/**
 * Replaces a failure with the last good result for its key, like HTTP's `stale-if-error`. Every call is still attempted
 * first. An outcome that comes from the cache has `degraded: 'stale'`.
 */
export function staleCache(options?: StaleCacheOptions): StaleCache {
  return new StaleCache(options);
}

class StaleCacheStage extends SlowPathStage {
  readonly #cache: StaleCache;
  readonly #depth: number;

  constructor(cache: StaleCache, depth: number) {
    super();
    this.#cache = cache;
    this.#depth = depth;
  }

  override enter(): EnterResult {
    return ADMITTED;
  }

  override leave(call: Call): LeaveResult {
    const key = call.options?.key;
    if (key === undefined || call.isCancelledFromOutside(this.#depth)) return PROPAGATE;
    const outcome = call.outcome();
    if (!this.#cache.shouldReplace(outcome)) {
      // Do not cache a degraded result, such as the fallback value of an inner policy.
      if (call.degraded === undefined) this.#cache.cacheIfSuccessful(key, outcome);
      return PROPAGATE;
    }
    const entry = this.#cache.find(key);
    if (entry === undefined) return PROPAGATE;
    releaseResponse({ ok: true, value: call.value });
    call.succeed(entry.read());
    call.degraded = 'stale';
    call.reporter.degraded('stale');
    return PROPAGATE;
  }
}
