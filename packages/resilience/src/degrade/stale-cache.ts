import { classify, isWorthHiding } from '../base/classify.ts';
import { complete, type Duration, optionalSyncFunction, positiveDurationMs, wholeNumber } from '../base/options.ts';
import type { Outcome, OutcomePredicate } from '../base/outcome.ts';
import { isUnreadResponse, readForMany, releaseResponse } from '../base/response.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, type Departure, HeavyStage, PASSED } from '../pipeline/stage.ts';

export interface StaleCacheOptions extends PolicyOptions {
  /** How old an answer may be. Default: 1h. */
  readonly maxAge?: Duration;
  /** How many answers are kept. The least recently stored goes first. Default: 1,000. */
  readonly maxEntries?: number;
  /**
   * What counts as a failed answer: it is not kept, and the last good one replaces it. Returned values with a status from 400 are never
   * kept. Default: every error but programming errors, client errors and aborts.
   */
  readonly on?: OutcomePredicate;
}

interface Entry {
  /** Returns the answer; a response is a new one each time. */
  readonly give: () => unknown;
  readonly storedMs: number;
}

/** @internal */
export const STALE_CACHE_DEFAULTS = { maxAge: '1h', maxEntries: 1_000, on: undefined } as const;

export class StaleCache extends Policy<never, 'key'> {
  readonly #maxAgeMs: number;
  readonly #maxEntries: number;
  readonly #on: OutcomePredicate | undefined;
  /** In the order in which they were stored. */
  readonly #entries = new Map<string, Entry>();
  #used = 0;

  constructor(options: StaleCacheOptions = {}) {
    const { maxAge, maxEntries, on, ...own } = complete('staleCache', options, STALE_CACHE_DEFAULTS);
    super('stale-cache', own);
    this.#maxAgeMs = positiveDurationMs(maxAge, 'maxAge');
    this.#maxEntries = wholeNumber(maxEntries, 'maxEntries', 1);
    this.#on = optionalSyncFunction(on, 'on');
  }

  /** @internal */
  override at(depth: number): Part {
    return { type: 'stage', stage: new StaleCacheStage(this, depth), cancels: false, gate: false };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { entries: this.#entries.size, used: this.#used };
  }

  /** @internal Keeps an answer if it is a good one. */
  offer(key: string, outcome: Outcome<unknown>): void {
    if (!outcome.ok || classify(outcome) !== 'success') return;
    const { value } = outcome;
    const storedMs = this.runtime.now();
    if (!isUnreadResponse(value)) {
      this.#store(key, { give: () => value, storedMs });
      return;
    }
    // The caller reads the original. A body that breaks off is no good answer, so it is not kept.
    readForMany(value.clone()).then(
      (give) => this.#store(key, { give, storedMs }),
      () => {},
    );
  }

  /** @internal */
  replaces(outcome: Outcome<unknown>): boolean {
    return (this.#on ?? isWorthHiding)(outcome);
  }

  #store(key: string, entry: Entry): void {
    // A body may have been read in full only after a newer answer's.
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
    this.#used++;
    return entry;
  }
}

/**
 * Answers a call that failed with the last good answer under its key, if that is not too old. It is no cache otherwise: every
 * call goes to the target. The outcome says `degraded: 'stale'`.
 */
export function staleCache(options?: StaleCacheOptions): StaleCache {
  return new StaleCache(options);
}

class StaleCacheStage extends HeavyStage {
  readonly #cache: StaleCache;
  readonly #depth: number;

  constructor(cache: StaleCache, depth: number) {
    super();
    this.#cache = cache;
    this.#depth = depth;
  }

  override enter(): Admission {
    return ADMITTED;
  }

  override leave(call: Call): Departure {
    const key = call.options?.key;
    if (key === undefined || call.cancelledOutside(this.#depth)) return PASSED;
    const outcome = call.outcome();
    if (!this.#cache.replaces(outcome)) {
      // What was degraded further in is not the target's answer.
      if (call.degraded === undefined) this.#cache.offer(key, outcome);
      return PASSED;
    }
    const entry = this.#cache.find(key);
    if (entry === undefined) return PASSED;
    releaseResponse({ ok: true, value: call.value });
    call.succeed(entry.give());
    call.degraded = 'stale';
    call.reporter.degraded('stale');
    return PASSED;
  }
}
