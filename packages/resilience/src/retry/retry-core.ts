import { areAmounts, checkUsage, complete, numberWithin } from '../base/options.ts';
import type { GiveUpReason } from '../base/outcome.ts';

export const GROWTHS = ['constant', 'linear', 'exponential'] as const;
export const JITTERS = ['full', 'equal', 'decorrelated', 'none'] as const;

/** How waits grow with the attempts. */
export type Growth = (typeof GROWTHS)[number];

/**
 * How waits are spread, so that clients that failed together do not come back together: `full` draws from [0, wait], `equal` from
 * [wait/2, wait], `decorrelated` from [base, 3 times the last draw], each capped. Brooker, Exponential Backoff and Jitter, 2015.
 */
export type Jitter = (typeof JITTERS)[number];

export interface Backoff {
  readonly growth: Growth;
  readonly jitter: Jitter;
  readonly baseMs: number;
  readonly maxMs: number;
}

/** The wait in ms after the `failures`-th failure, from 1; `previousMs` is the wait before it, 0 at first. */
export function backoffMs(backoff: Backoff, failures: number, previousMs: number, random: () => number): number {
  const isValid = isBackoff(backoff) && areAmounts(failures, previousMs) && typeof random === 'function';
  checkUsage(isValid, 'backoffMs({ growth, jitter, baseMs, maxMs }, failures, previousMs, random)');
  const { baseMs, maxMs } = backoff;
  const fullMs = Math.min(maxMs, baseMs * multiplier(backoff.growth, failures));
  switch (backoff.jitter) {
    case 'none':
      return fullMs;
    case 'full':
      return random() * fullMs;
    case 'equal':
      return fullMs / 2 + (random() * fullMs) / 2;
    case 'decorrelated': {
      const lastMs = Math.max(baseMs, previousMs);
      return Math.min(maxMs, baseMs + random() * (lastMs * 3 - baseMs));
    }
  }
}

function isBackoff(backoff: Backoff): boolean {
  return (
    GROWTHS.includes(backoff?.growth) && JITTERS.includes(backoff.jitter) && areAmounts(backoff.baseMs, backoff.maxMs)
  );
}

function multiplier(growth: Growth, failures: number): number {
  switch (growth) {
    case 'constant':
      return 1;
    case 'linear':
      return failures;
    case 'exponential': {
      let doubled = 1;
      for (let step = 1; step < failures && doubled < Number.MAX_SAFE_INTEGER; step++) doubled *= 2;
      return doubled;
    }
  }
}

export interface RetryBudgetOptions {
  /** Retries per call, in the long run. With 0.2, the load stays within 1.2 times the calls. Default: 0.2. */
  readonly ratio?: number;
  /**
   * Retries per second besides that share, so that a process with few calls keeps its retries. Each process has its own: give 0 where
   * very many processes call one target. Default: 3.
   */
  readonly retriesPerSecond?: number;
  /** Retries that may come at once after quiet times. Default: 10. */
  readonly burst?: number;
}

/** @internal */
export const RETRY_BUDGET_DEFAULTS = { ratio: 0.2, retriesPerSecond: 3, burst: 10 } as const;

/**
 * Bounds retries by a share of the calls and a few per second, whatever fails. Every first attempt puts `ratio` tokens in, every second
 * `retriesPerSecond`, and every retry takes one out.
 * Share one among all that call one target. (A bucket that only successes fill would forbid the retries that end an outage.)
 */
export class RetryBudget {
  readonly ratio: number;
  readonly burst: number;
  readonly retriesPerSecond: number;
  #tokens: number;
  /** When time last put tokens in; undefined while the budget has not been used. */
  #refilledMs: number | undefined = undefined;
  #refused = 0;

  constructor(options: RetryBudgetOptions = {}) {
    const { ratio, retriesPerSecond, burst } = complete('retryBudget', options, RETRY_BUDGET_DEFAULTS);
    this.ratio = numberWithin(ratio, 'ratio', 0, 10);
    this.burst = numberWithin(burst, 'burst', 0, 1_000_000);
    this.retriesPerSecond = numberWithin(retriesPerSecond, 'retriesPerSecond', 0, 1_000_000);
    this.#tokens = this.burst;
  }

  /** A call that repeats nothing. */
  deposit(): void {
    const tokens = this.#tokens + this.ratio;
    this.#tokens = tokens < this.burst ? tokens : Math.max(this.burst, this.#tokens);
  }

  /** Puts in what time has earned. `now` is the runtime's time in ms. */
  refill(now: number): void {
    const earned = (Math.max(0, now - (this.#refilledMs ?? now)) / 1_000) * this.retriesPerSecond;
    this.#refilledMs = now;
    this.#tokens = Math.max(this.#tokens, Math.min(this.burst, this.#tokens + earned));
  }

  /** Whether one more attempt fits. Without `now`, only the share of the calls counts. */
  tryWithdraw(now?: number): boolean {
    if (now !== undefined) this.refill(now);
    // A little less than 1, because five fifths need not add up to one.
    if (this.#tokens < 0.999_999) {
      this.#refused++;
      return false;
    }
    this.#tokens = Math.max(0, this.#tokens - 1);
    return true;
  }

  /** Retries that could be made right now. */
  get available(): number {
    return Math.floor(this.#tokens + 0.000_001);
  }

  get refused(): number {
    return this.#refused;
  }
}

/** Limits the retries of all policies that share it, to a share of the calls and a few per second. */
export function retryBudget(options?: RetryBudgetOptions): RetryBudget {
  return new RetryBudget(options);
}

export interface RetryRules {
  readonly maxRetries: number;
  readonly backoff: Backoff;
  /** The longest Retry-After that is heeded. */
  readonly maxRetryAfterMs: number;
  /** For the call as a whole, from its first attempt; Infinity without. */
  readonly deadlineMs: number;
  readonly budget: RetryBudget | null;
}

/** One call's retries so far. */
export interface RetryProgress {
  /** Attempts that failed. */
  failures: number;
  previousDelayMs: number;
}

/** What is known of the failure at hand. */
export interface FailedAttempt {
  readonly retryable: boolean;
  /** May have been carried out. */
  readonly ambiguous: boolean;
  readonly idempotent: boolean;
  /** A retry policy further in has tried and given up. */
  readonly retriedWithin: boolean;
  /** The retry costs no budget. */
  readonly isFree?: boolean;
  readonly retryAfterMs: number | undefined;
  /** When the call's time ends; Infinity without. */
  readonly deadline: number;
}

export type RetryDecision =
  | { readonly type: 'retry'; readonly delayMs: number }
  | { readonly type: 'give-up'; readonly reason: GiveUpReason };

/** Whether and when a failed call is tried again. */
export class RetryCore {
  readonly rules: RetryRules;

  constructor(rules: RetryRules) {
    checkUsage(
      isBackoff(rules?.backoff) && areAmounts(rules.maxRetries, rules.maxRetryAfterMs),
      'new RetryCore({ maxRetries, backoff: { growth, jitter, baseMs, maxMs }, maxRetryAfterMs, deadlineMs, budget })',
    );
    this.rules = rules;
  }

  /** A call begins; `repeats` when it is itself part of somebody's retry, which has paid for it. */
  begin(repeats: boolean): void {
    if (!repeats) this.rules.budget?.deposit();
  }

  /** After a failed attempt at `now`. Counts the failure in `progress`, and takes the retry out of the budget. */
  decide(now: number, progress: RetryProgress, failed: FailedAttempt, random: () => number): RetryDecision {
    const { rules } = this;
    progress.failures++;
    if (!failed.retryable) return giveUp('not-retryable');
    if (failed.ambiguous && !failed.idempotent) return giveUp('not-idempotent');
    if (failed.retriedWithin) return giveUp('retried-within');
    if (progress.failures > rules.maxRetries) return giveUp('attempts');
    const backoff = backoffMs(rules.backoff, progress.failures, progress.previousDelayMs, random);
    progress.previousDelayMs = backoff;
    const delayMs = Math.max(backoff, Math.min(failed.retryAfterMs ?? 0, rules.maxRetryAfterMs));
    // Waking up at the deadline would leave no time for the work.
    if (now + delayMs >= failed.deadline) return giveUp('deadline');
    if (failed.isFree !== true && rules.budget?.tryWithdraw(now) === false) return giveUp('budget');
    return { type: 'retry', delayMs };
  }
}

function giveUp(reason: GiveUpReason): RetryDecision {
  return { type: 'give-up', reason };
}
