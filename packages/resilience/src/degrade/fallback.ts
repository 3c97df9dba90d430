import { isWorthHiding } from '../base/classify.ts';
import { complete, misconfigured, optionalSyncFunction, shown } from '../base/options.ts';
import type { Outcome, OutcomePredicate } from '../base/outcome.ts';
import { releaseResponse } from '../base/response.ts';
import type { Call } from '../pipeline/call.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type Admission, type Departure, PASSED, PENDING, type Stage, Turnstile } from '../pipeline/stage.ts';

export interface FallbackOptions extends PolicyOptions {
  /** Which outcomes are replaced. Default: every error but programming errors, client errors and aborts. */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const FALLBACK_DEFAULTS = { on: undefined } as const;

export class Fallback<T> extends Policy<T> {
  readonly #give: (outcome: Outcome<unknown>) => T | PromiseLike<T>;
  readonly #on: OutcomePredicate | undefined;
  #used = 0;

  constructor(give: (outcome: Outcome<unknown>) => T | PromiseLike<T>, options: FallbackOptions = {}) {
    if (typeof give !== 'function') {
      throw misconfigured(
        `fallback got ${shown(give)}: give a function that returns the value, as in fallback(() => value)`,
      );
    }
    const { on, ...own } = complete('fallback', options, FALLBACK_DEFAULTS);
    super('fallback', own);
    this.#give = give;
    this.#on = optionalSyncFunction(on, 'on');
  }

  /** @internal */
  override at(depth: number): Part {
    const stage = new FallbackStage((outcome) => this.#degrade(outcome), this.#on, depth);
    return { type: 'stage', stage, cancels: false, gate: false };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { used: this.#used };
  }

  #degrade(outcome: Outcome<unknown>): unknown {
    this.#used++;
    return this.#give(outcome);
  }
}

/** Answers with something lesser rather than with an error. The outcome says `degraded: 'fallback'`. */
export function fallback<T>(
  give: (outcome: Outcome<unknown>) => T | PromiseLike<T>,
  options?: FallbackOptions,
): Fallback<T> {
  return new Fallback(give, options);
}

class FallbackStage implements Stage {
  readonly turnstile: Turnstile | null;
  readonly #give: (outcome: Outcome<unknown>) => unknown;
  readonly #on: OutcomePredicate | undefined;
  readonly #depth: number;

  constructor(give: (outcome: Outcome<unknown>) => unknown, on: OutcomePredicate | undefined, depth: number) {
    this.#give = give;
    this.#on = on;
    this.#depth = depth;
    this.turnstile = on === undefined ? new Turnstile() : null;
  }

  enter(): Admission {
    return ADMITTED;
  }

  leave(call: Call): Departure {
    if ((call.ok && this.#on === undefined) || call.cancelledOutside(this.#depth)) return PASSED;
    const outcome = call.outcome();
    if (!(this.#on ?? isWorthHiding)(outcome)) return PASSED;
    const given = this.#give(outcome);
    call.degraded = 'fallback';
    if (!isPromiseLike(given)) {
      call.reporter.degraded('fallback');
      call.succeed(replace(outcome, given));
      return PASSED;
    }
    call.pending = Promise.resolve(given).then((value) => {
      if (!call.interrupted) call.reporter.degraded('fallback');
      return replace(outcome, value);
    });
    return PENDING;
  }
}

/** The function that gives the new value may have read the old one, or may return it. */
function replace(outcome: Outcome<unknown>, value: unknown): unknown {
  if (outcome.ok && outcome.value !== value) releaseResponse(outcome);
  return value;
}

function isPromiseLike(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';
}
