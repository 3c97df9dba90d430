import {
  checkMethods,
  complete,
  type Duration,
  durationMs,
  misconfigured,
  numberWithin,
  optionalSyncFunction,
  wholeNumber,
} from '../base/options.ts';
import type { Outcome, OutcomePredicate } from '../base/outcome.ts';
import { releaseResponse } from '../base/response.ts';
import type { Call, Work } from '../pipeline/call.ts';
import type { Context } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type Part, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { RetryBudget } from '../retry/retry-core.ts';
import type { Alarm } from '../runtime/runtime.ts';

export interface HedgeOptions extends PolicyOptions {
  /**
   * How long to wait before the work is started once more: fixed, or `{ percentile, initial }`: as long as this share of the calls takes at
   * most, and `initial` until enough calls were seen.
   */
  readonly after: Duration | { readonly percentile: number; readonly initial: Duration };
  /** The work will be done twice: say that this does no harm. */
  readonly idempotent: true;
  /** How often the work is started again at most. Default: 1. */
  readonly maxHedges?: number;
  /**
   * Limits how many calls are started again; null: no limit. `retriesPerSecond` has no effect here, because a slow call gets its answer
   * even if it is not started again. Default: a tenth of the calls.
   */
  readonly budget?: RetryBudget | null;
  /** What counts as a failed start, after which another that is running may still answer. Default: every error, and no returned value. */
  readonly on?: OutcomePredicate;
}

/** @internal */
export const HEDGE_DEFAULTS = {
  after: undefined,
  idempotent: undefined,
  maxHedges: 1,
  budget: undefined,
  on: undefined,
} as const;

/** Latencies seen before a percentile means something. */
const ENOUGH = 20;

export class Hedge extends Policy {
  readonly #percentile: number | null;
  readonly #initialMs: number;
  readonly #maxHedges: number;
  readonly #budget: RetryBudget | null;
  readonly #on: OutcomePredicate;
  readonly #latencies = new Latencies(256);

  constructor(options: HedgeOptions) {
    const { after, idempotent, maxHedges, budget, on, ...own } = complete('hedge', options, HEDGE_DEFAULTS);
    super('hedge', own);
    if (idempotent !== true) {
      throw misconfigured('hedge does the work twice: set idempotent to true to say that this does no harm');
    }
    if (typeof after === 'object' && after !== null) {
      this.#percentile = numberWithin(after.percentile, 'after.percentile', 0, 1);
      this.#initialMs = durationMs(after.initial, 'after.initial');
    } else {
      this.#percentile = null;
      this.#initialMs = durationMs(after, 'after');
    }
    if (budget !== undefined && budget !== null) checkMethods(budget, 'budget', ['deposit', 'tryWithdraw']);
    this.#maxHedges = wholeNumber(maxHedges, 'maxHedges', 1);
    this.#budget = budget === undefined ? new RetryBudget({ ratio: 0.1 }) : budget;
    this.#on = optionalSyncFunction(on, 'on') ?? isError;
  }

  /** @internal */
  override at(): Part {
    const branch: Branch = {
      execute: (inner, work, call, context) => {
        if (!context.repeats) this.#budget?.deposit();
        // A call may say that it is not to be done twice.
        const maxHedges = call.options?.idempotent === false ? 0 : this.#maxHedges;
        const race = new HedgeRace(this, inner, work, call, context, maxHedges);
        return race.run();
      },
    };
    return { type: 'branch', branch };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { delayMs: this.delayMs(), budgetAvailable: this.#budget?.available ?? null };
  }

  delayMs(): number {
    if (this.#percentile === null || this.#latencies.count < ENOUGH) return this.#initialMs;
    return this.#latencies.quantile(this.#percentile);
  }

  /** @internal Whether a start failed. The latencies of the others say when work is slow. */
  judge(outcome: Outcome<unknown>, durationMs: number): boolean {
    const failed = this.#on(outcome);
    if (!failed && outcome.ok && this.#percentile !== null) this.#latencies.record(durationMs);
    return failed;
  }

  /** @internal */
  mayHedge(): boolean {
    return this.#budget === null || this.#budget.tryWithdraw();
  }
}

/** Starts slow work once more, takes whichever succeeds first, and cancels the other. Dean and Barroso, The Tail at Scale, 2013. */
export function hedge(options: HedgeOptions): Hedge {
  return new Hedge(options);
}

function isError(outcome: Outcome<unknown>): boolean {
  return !outcome.ok;
}

/** How one start of the work ended. */
interface End {
  readonly outcome: Outcome<unknown>;
  readonly controller: AbortController;
}

/** One call's starts of the work. */
class HedgeRace {
  readonly #hedge: Hedge;
  readonly #inner: Frame;
  readonly #work: Work<unknown>;
  readonly #call: Call;
  readonly #context: Context;
  readonly #maxHedges: number;
  readonly #controllers: AbortController[] = [];
  #finished = false;
  #running = 0;
  #alarm: Alarm | null = null;
  #firstFailure: End | null = null;
  #resolve: (outcome: Outcome<unknown>) => void = () => {};

  constructor(owner: Hedge, inner: Frame, work: Work<unknown>, call: Call, context: Context, maxHedges: number) {
    this.#hedge = owner;
    this.#inner = inner;
    this.#work = work;
    this.#call = call;
    this.#context = context;
    this.#maxHedges = maxHedges;
  }

  run(): Promise<Outcome<unknown>> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#context.signal.addEventListener('abort', this);
      this.#start();
      this.#await();
    });
  }

  /** The caller has left, perhaps while it was reading the winner's response. */
  handleEvent(): void {
    this.#cancel(this.#controllers, this.#context.signal.reason);
  }

  #await(): void {
    if (this.#controllers.length > this.#maxHedges) return;
    this.#alarm = this.#call.runtime.platform.schedule(this.#hedge.delayMs(), () => this.#onSlow());
  }

  #onSlow(): void {
    if (!this.#hedge.mayHedge()) return;
    this.#call.reporter.hedged(this.#context.attempt);
    this.#start();
    this.#await();
  }

  #start(): void {
    const controller = new AbortController();
    const attempt = this.#context.attempt + this.#controllers.length;
    this.#controllers.push(controller);
    this.#running++;
    const options = { ...this.#call.optionsWithin(this.#context, controller.signal), attempt };
    const startedMs = this.#call.runtime.now();
    void this.#inner.run(this.#work, options, false).then((outcome) => {
      this.#onEnd({ outcome: outcome as Outcome<unknown>, controller }, this.#call.runtime.now() - startedMs);
    });
  }

  #onEnd(end: End, durationMs: number): void {
    if (this.#finished) return;
    this.#running--;
    try {
      if (!this.#hedge.judge(end.outcome, durationMs)) {
        this.#finish(end);
        return;
      }
    } catch (error) {
      // `on` is the user's code: what it throws is the outcome.
      this.#finish({ ...end, outcome: { ok: false, error } });
      return;
    }
    if (this.#firstFailure === null) this.#firstFailure = end;
    else releaseResponse(end.outcome);
    // What failed before it was slow is a retry policy's business.
    if (this.#running === 0) this.#finish(this.#firstFailure);
  }

  /** Stops the other starts. The response that is returned may still have a body to read: only the caller may stop that. */
  #finish(end: End): void {
    this.#finished = true;
    const failure = this.#firstFailure;
    if (failure !== null && failure !== end) releaseResponse(failure.outcome);
    const losers = this.#controllers.filter((controller) => controller !== end.controller);
    this.#cancel(losers, new Error('another start of this work has answered'));
    const { outcome } = end;
    this.#resolve(outcome.ok && end === failure ? { gaveUp: 'attempts', ...outcome } : outcome);
  }

  #cancel(controllers: readonly AbortController[], reason: unknown): void {
    this.#alarm?.cancel();
    for (const controller of controllers) controller.abort(reason);
  }
}

/** The quantile of the last latencies: bounded memory, and sorted only now and then. */
export class Latencies {
  readonly #recent: Float64Array;
  #count = 0;
  #sorted: Float64Array | null = null;

  constructor(size: number) {
    this.#recent = new Float64Array(size);
  }

  get count(): number {
    return Math.min(this.#count, this.#recent.length);
  }

  record(durationMs: number): void {
    this.#recent[this.#count % this.#recent.length] = durationMs;
    this.#count++;
    // An estimate from a few calls ago is as good.
    if (this.#count % 16 === 0) this.#sorted = null;
  }

  quantile(share: number): number {
    this.#sorted ??= this.#recent.slice(0, this.count).sort();
    return this.#sorted[Math.min(this.#sorted.length - 1, Math.floor(this.#sorted.length * share))] ?? 0;
  }
}
