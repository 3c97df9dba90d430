import { classify, type Ending, meaningOf } from '../base/classify.ts';
import { Listeners } from '../base/listeners.ts';
import {
  checkMethods,
  complete,
  type Duration,
  durationMs,
  oneOf,
  optionalFunction,
  optionalSyncFunction,
  positiveDurationMs,
  wholeNumber,
} from '../base/options.ts';
import { type GiveUpReason, type Outcome, type OutcomePredicate, ResilienceError } from '../base/outcome.ts';
import { mayFollowRedirect, observeRedirects } from '../base/redirects.ts';
import { releaseResponse, retryAfterOf } from '../base/response.ts';
import { endedSafeRequest, type OwnRetries, ownRetriesOf } from '../base/service-error.ts';
import type { Call } from '../pipeline/call.ts';
import { type Context, FailedResponse } from '../pipeline/context.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, AGAIN, type Departure, PASSED, type Stage, Turnstile } from '../pipeline/stage.ts';
import {
  GROWTHS,
  type Growth,
  JITTERS,
  type Jitter,
  RetryBudget,
  RetryCore,
  type RetryProgress,
} from './retry-core.ts';

export interface RetryEvent {
  /** The attempt that failed, from 1. */
  readonly attempt: number;
  readonly delayMs: number;
  readonly outcome: Outcome<unknown>;
}

export interface RetryOptions extends PolicyOptions {
  /** Attempts after the first. Default: 3. */
  readonly maxRetries?: number;
  /** The first wait, before jitter. Default: 100ms. */
  readonly baseDelay?: Duration;
  /** The longest wait. Default: 20s. */
  readonly maxDelay?: Duration;
  /** How the waits grow: `constant`, `linear` or `exponential`. Default: exponential. */
  readonly growth?: Growth;
  /** How the waits are spread: `full`, `equal`, `decorrelated` or `none`. `full` ends contention with the fewest calls. Default: full. */
  readonly jitter?: Jitter;
  /** For all attempts and waits together: no wait goes past it. It stops no attempt; `timeout` does. Default: no limit. */
  readonly deadline?: Duration;
  /** Limits the retries; null: no limit. Share one among all that call the target. Default: a `retryBudget()` of its own, which does not limit polling. */
  readonly budget?: RetryBudget | null;
  /**
   * What to try again. Default: every error but programming errors, aborts and client errors (4xx, or a database's violated
   * constraint), and no returned value.
   */
  readonly on?: OutcomePredicate;
  /**
   * Whether doing the work twice does no harm. If not, what may have been carried out is not tried again. Default: whether the error
   * names a GET, HEAD or OPTIONS.
   */
  readonly idempotent?: boolean;
  /** Try again also what a retry policy further in, or a client that repeats by itself, gave up on. Default: false. */
  readonly nested?: boolean;
  /** The longest Retry-After that is heeded. Default: `maxDelay`. */
  readonly maxRetryAfter?: Duration;
  /** Returns how many milliseconds the target asked to wait. Default: `retryAfterOf`, which reads Retry-After. */
  readonly retryAfter?: (outcome: Outcome<unknown>) => number | undefined;
  /** Is told of each retry before its wait. Nobody waits for what it returns: see `beforeRetry`. */
  readonly onRetry?: (event: RetryEvent) => void;
  /**
   * Is called and awaited after each wait, for example to refresh a token. The second argument is the context of the next attempt, whose
   * signal ends with the call's time. If it fails, so does the call.
   */
  readonly beforeRetry?: (event: RetryEvent, context: Context) => unknown;
}

/** @internal */
export const RETRY_DEFAULTS = {
  maxRetries: 3,
  baseDelay: '100ms',
  maxDelay: '20s',
  growth: 'exponential',
  jitter: 'full',
  deadline: undefined,
  budget: undefined,
  on: undefined,
  idempotent: undefined,
  nested: false,
  maxRetryAfter: undefined,
  retryAfter: undefined,
  onRetry: undefined,
  beforeRetry: undefined,
} as const;

/** The first and the last attempt, by serial number, of a call that a retry policy gave up on. */
interface GivenUp {
  readonly first: number;
  readonly last: number;
}

/** By the error that was let stand, so that layers of retries do not multiply. */
const givenUp = new WeakMap<object, GivenUp>();

export class Retry extends Policy {
  readonly core: RetryCore;
  readonly options: RetryOptions;
  readonly #listeners = new Listeners<RetryEvent>();

  constructor(options: RetryOptions = {}) {
    const given = complete('retry', options, RETRY_DEFAULTS);
    const { budget, deadline, maxRetryAfter } = given;
    for (const option of ['on', 'retryAfter'] as const) optionalSyncFunction(given[option], option);
    for (const option of ['onRetry', 'beforeRetry'] as const) optionalFunction(given[option], option);
    for (const option of ['idempotent', 'nested'] as const) oneOf(given[option] ?? false, option, [true, false]);
    if (budget !== undefined && budget !== null) checkMethods(budget, 'budget', ['deposit', 'tryWithdraw']);
    super('retry', given);
    const maxMs = durationMs(given.maxDelay, 'maxDelay');
    this.options = given;
    this.core = new RetryCore({
      maxRetries: wholeNumber(given.maxRetries, 'maxRetries', 0),
      backoff: {
        growth: oneOf(given.growth, 'growth', GROWTHS),
        jitter: oneOf(given.jitter, 'jitter', JITTERS),
        baseMs: Math.min(maxMs, durationMs(given.baseDelay, 'baseDelay')),
        maxMs,
      },
      maxRetryAfterMs: maxRetryAfter === undefined ? maxMs : durationMs(maxRetryAfter, 'maxRetryAfter'),
      deadlineMs: deadline === undefined ? Infinity : positiveDurationMs(deadline, 'deadline'),
      budget: budget === undefined ? new RetryBudget() : budget,
    });
    observeRedirects();
    if (given.onRetry !== undefined) this.#listeners.subscribe(given.onRetry);
  }

  /** @internal */
  override at(depth: number): Part {
    const stage = new RetryStage(this.core, this.options, this.#listeners, depth);
    return { type: 'stage', stage, cancels: false, gate: false };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    const { budget, maxRetries } = this.core.rules;
    // A budget of another copy of this package may be older.
    if (budget !== null && 'refill' in budget) budget.refill(this.runtime.now());
    return { maxRetries, budgetAvailable: budget?.available ?? null, budgetRefused: budget?.refused ?? 0 };
  }
}

/** Tries failed work again: waits that grow and are spread, within a budget, and only where that can help. */
export function retry(options?: RetryOptions): Retry {
  return new Retry(options);
}

interface RetryNote extends RetryProgress {
  /** By this policy's own deadline; Infinity without. */
  readonly deadline: number;
  /** The serial number of the first attempt that failed; 0 before. */
  first: number;
}

class RetryStage implements Stage {
  readonly turnstile: Turnstile | null;
  readonly #core: RetryCore;
  readonly #options: RetryOptions;
  readonly #listeners: Listeners<RetryEvent>;
  readonly #depth: number;

  constructor(core: RetryCore, options: RetryOptions, listeners: Listeners<RetryEvent>, depth: number) {
    this.#core = core;
    this.#options = options;
    this.#listeners = listeners;
    this.#depth = depth;
    const light = core.rules.deadlineMs === Infinity && options.on === undefined;
    this.turnstile = light ? new Turnstile() : null;
    if (this.turnstile !== null) this.turnstile.budget = core.rules.budget;
  }

  enter(call: Call): Admission {
    const { deadlineMs } = this.#core.rules;
    this.#core.begin(call.repeats);
    // A policy further out may send the call in again, which then has its own retries.
    call.notes[this.#depth] = deadlineMs === Infinity ? undefined : note(call.runtime.now() + deadlineMs);
    return ADMITTED;
  }

  leave(call: Call): Departure {
    if (call.ok && this.#options.on === undefined) return PASSED;
    // The caller has cancelled the call.
    if (call.interrupted) return PASSED;
    const outcome = call.outcome();
    const ending = classify(outcome);
    const retryable = this.#options.on === undefined ? meaningOf(ending).retry : this.#options.on(outcome);
    if (outcome.ok && !retryable) return PASSED;
    return this.#decide(call, outcome, ending, retryable);
  }

  #decide(call: Call, outcome: Outcome<unknown>, ending: Ending, retryable: boolean): Departure {
    const progress = this.#progress(call);
    const serial = call.context?.serial ?? 0;
    if (progress.failures === 0) progress.first = serial;
    const retryAfterMs = this.#retryAfterMs(call, outcome);
    const wasTurnedAway = ending === 'unavailable' && retryAfterMs !== undefined;
    const isOver = call.options?.once === true && call.begun;
    const isRedirected = call.begun && call.context !== null && mayFollowRedirect(call.context, outcome);
    const failed = {
      retryable: retryable && ending !== 'aborted' && ending !== 'final',
      ambiguous:
        isOver || (meaningOf(ending).ambiguous && !wasTurnedAway) || (isRedirected && mayBeHttp(ending, outcome)),
      idempotent: !isOver && this.#isIdempotent(call, outcome, isRedirected),
      retriedWithin: this.#options.nested !== true && !outcome.ok && wasRetriedWithin(serial, outcome.error),
      // Polling a target that works is no retry storm. A budget that the user gave limits it all the same.
      isFree: ending === 'success' && this.#options.budget === undefined,
      retryAfterMs,
      deadline: Math.min(call.deadline, progress.deadline),
    };
    const decision = this.#core.decide(call.runtime.now(), progress, failed, call.runtime.random);
    const attempt = progress.failures;
    if (decision.type === 'retry') {
      const { delayMs } = decision;
      const { beforeRetry } = this.#options;
      call.delayMs = delayMs;
      call.preparation =
        beforeRetry === undefined ? null : (context) => beforeRetry({ attempt, delayMs, outcome }, context);
      call.reporter.retry(attempt, delayMs, outcome);
      if (this.#listeners.any) this.#listeners.emit({ attempt, delayMs, outcome });
      releaseResponse(outcome);
      return AGAIN;
    }
    call.reporter.gaveUp(attempt, decision.reason, outcome);
    if (!outcome.ok) this.#fail(call, outcome.error, decision.reason, { first: progress.first, last: serial });
    // Other calls may have used up the budget, and nothing in this value would tell the caller.
    else if (decision.reason === 'budget' && ending === 'success') call.fail(budgetExhausted(outcome.value));
    else call.gaveUp = decision.reason;
    return PASSED;
  }

  /** After a redirect, an error may name the GET that followed a POST. */
  #isIdempotent(call: Call, outcome: Outcome<unknown>, isRedirected: boolean): boolean {
    const told = call.options?.idempotent ?? this.#options.idempotent;
    return told ?? (!outcome.ok && !isRedirected && endedSafeRequest(outcome.error));
  }

  #retryAfterMs(call: Call, outcome: Outcome<unknown>): number | undefined {
    const { retryAfter } = this.#options;
    return retryAfter === undefined ? retryAfterOf(outcome, call.runtime.platform) : retryAfter(outcome);
  }

  #fail(call: Call, error: unknown, reason: GiveUpReason, attempts: GivenUp): void {
    const isFinal = reason === 'attempts' || reason === 'deadline';
    if (isFinal && typeof error === 'object' && error !== null) givenUp.set(error, attempts);
    if (error instanceof FailedResponse) error.gaveUp = reason;
    else if (reason === 'budget') call.fail(budgetExhausted(error));
  }

  #progress(call: Call): RetryNote {
    const known = call.notes[this.#depth] as RetryNote | undefined;
    if (known !== undefined) return known;
    const fresh = note(Infinity);
    call.notes[this.#depth] = fresh;
    return fresh;
  }
}

/** Whether an HTTP request can have ended like this. Unclassified errors of clients, such as those of TLS, have a code. */
function mayBeHttp(ending: Ending, outcome: Outcome<unknown>): boolean {
  if (ending !== 'failed') return ending === 'refused' || ending === 'limited' || ending === 'unavailable';
  return outcome.ok || typeof (outcome.error as { readonly code?: unknown } | null | undefined)?.code === 'string';
}

function budgetExhausted(cause: unknown): ResilienceError {
  const message = 'the call failed (see cause), and the retry budget allows no other attempt: let the target recover';
  return new ResilienceError('BUDGET_EXHAUSTED', message, undefined, { cause });
}

function note(deadline: number): RetryNote {
  return { failures: 0, previousDelayMs: 0, deadline, first: 0 };
}

/** Whether a retry policy further in, or the client itself, has repeated the work and given up. */
function wasRetriedWithin(serial: number, error: unknown): boolean {
  if (wasGivenUpWithin(serial, error)) return true;
  const own = ownRetriesOf(error);
  if (own !== null) warnOnce(own);
  return own !== null;
}

/** Clients that a warning has named. */
const named = new Set<string>();

function warnOnce({ client, attempts, remedy }: OwnRetries): void {
  if (named.has(client)) return;
  named.add(client);
  // Browsers have none.
  const { process } = globalThis as { process?: { emitWarning?(message: string, options: object): void } };
  process?.emitWarning?.(
    `${client} made ${attempts} requests for one attempt of retry(), which therefore does not repeat the call. To let retry() decide, ${remedy}.`,
    { type: 'ResilienceWarning', code: 'POLDER_CLIENT_RETRIES' },
  );
}

/**
 * Whether a retry policy further in gave up on this error during the attempt with this serial number. Work may throw the same object
 * again in a later call, which has its own retries.
 */
function wasGivenUpWithin(serial: number, error: unknown): boolean {
  const attempts = typeof error === 'object' && error !== null ? givenUp.get(error) : undefined;
  return attempts !== undefined && (attempts.first > serial || attempts.last === serial);
}
