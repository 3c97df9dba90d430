import {
  checkInteger,
  checkMethods,
  checkRange,
  checkSyncCallback,
  type Duration,
  misconfigured,
  toDurationMs,
  withDefaults,
} from '../base/options.ts';
import type { Outcome, OutcomePredicate } from '../base/outcome.ts';
import { claimsNoEffect } from '../classify/service-error.ts';
import type { Call, Work } from '../pipeline/call.ts';
import type { Context } from '../pipeline/context.ts';
import type { Branch, Frame } from '../pipeline/frame.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { RetryBudget } from '../retry/retry-core.ts';
import type { TimerHandle } from '../runtime/runtime.ts';

export interface HedgeOptions extends PolicyOptions {
  /**
   * The delay before a hedged attempt starts: a fixed duration, or `{ percentile, initial }` to use a percentile of
   * recent latencies. `initial` applies until there are enough samples.
   */
  readonly after: Duration | { readonly percentile: number; readonly initial: Duration };
  /** Must be true, to confirm that the work is safe to execute twice. */
  readonly idempotent: true;
  /** Maximum number of hedged attempts per call. Default: 1. */
  readonly maxHedges?: number;
  /**
   * The budget for hedged attempts, or null for no limit. The budget's minimum rate, `retriesPerSecond`, is ignored:
   * hedges need no minimum, because a slow call completes without them. By default, up to 10% of calls are hedged,
   * after a first burst of about ten.
   */
  readonly budget?: RetryBudget | null;
  /**
   * Selects the outcomes that count as a failed attempt. If one attempt fails, another attempt in flight may still win.
   * By default, every error counts, and a returned value never counts.
   */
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

/** Minimum number of latency samples before the percentile is used. */
const MIN_SAMPLES = 20;

export class Hedge extends Policy {
  readonly #percentile: number | null;
  readonly #initialMs: number;
  readonly #maxHedges: number;
  readonly #budget: RetryBudget | null;
  readonly #isFailure: OutcomePredicate;
  readonly #latencies = new LatencyWindow(256);

  constructor(options: HedgeOptions) {
    const { after, idempotent, maxHedges, budget, on, ...policyOptions } = withDefaults(
      'hedge',
      options,
      HEDGE_DEFAULTS,
    );
    super('hedge', policyOptions);
    if (idempotent !== true) {
      throw misconfigured('hedge may execute the work twice. Set idempotent to true to confirm that this is safe.');
    }
    if (typeof after === 'object' && after !== null) {
      this.#percentile = checkRange(after.percentile, 'after.percentile', 0, 1);
      this.#initialMs = toDurationMs(after.initial, 'after.initial');
    } else {
      this.#percentile = null;
      this.#initialMs = toDurationMs(after, 'after');
    }
    if (budget !== undefined && budget !== null) checkMethods(budget, 'budget', ['deposit', 'tryWithdraw']);
    this.#maxHedges = checkInteger(maxHedges, 'maxHedges', 1);
    this.#budget = budget === undefined ? new RetryBudget({ ratio: 0.1 }) : budget;
    this.#isFailure = checkSyncCallback(on, 'on') ?? isError;
  }

  /**
   * @internal Creates this policy's pipeline part. It is a `Branch`, which means that it runs the inner policies
   * itself.
   */
  override createPart(): PipelinePart {
    const branch: Branch = {
      execute: (inner, work, call, context) => {
        if (!context.isRetry) this.#budget?.deposit();
        // An individual call can opt out with `idempotent: false`.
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
    if (this.#percentile === null || this.#latencies.count < MIN_SAMPLES) return this.#initialMs;
    return this.#latencies.quantile(this.#percentile);
  }

  /** @internal Returns whether an attempt failed, and records the latency of a successful one. */
  recordAndCheckFailure(outcome: Outcome<unknown>, durationMs: number): boolean {
    const failed = this.#isFailure(outcome);
    if (!failed && outcome.ok && this.#percentile !== null) this.#latencies.record(durationMs);
    return failed;
  }

  /** @internal Withdraws one hedged attempt from the budget. Returns false if the budget is exhausted. */
  tryReserveHedge(): boolean {
    return this.#budget === null || this.#budget.tryWithdraw();
  }
}

/**
 * Hedges slow calls: starts another attempt, takes the first success and cancels the rest. Dean and Barroso, The Tail
 * at Scale, 2013.
 *
 * @param options The delay, number and budget of hedged attempts. `after` and `idempotent` are required.
 */
export function hedge(options: HedgeOptions): Hedge {
  return new Hedge(options);
}

function isError(outcome: Outcome<unknown>): boolean {
  return !outcome.ok;
}

interface FinishedAttempt {
  readonly outcome: Outcome<unknown>;
  readonly controller: AbortController;
}

function hadNoEffect({ outcome }: FinishedAttempt): boolean {
  return !outcome.ok && claimsNoEffect(outcome.error);
}

/** Lets the caller abort the winner's body. The listener must not reference the response, which must remain collectable. */
function forwardAbort(signal: AbortSignal, controller: AbortController): void {
  signal.addEventListener('abort', { handleEvent: () => controller.abort(signal.reason) });
}

/** The racing attempts of one call. */
class HedgeRace {
  readonly #hedge: Hedge;
  readonly #inner: Frame;
  readonly #work: Work<unknown>;
  readonly #call: Call;
  readonly #context: Context;
  readonly #maxHedges: number;
  readonly #controllers: AbortController[] = [];
  #finished = false;
  #runningCount = 0;
  #timer: TimerHandle | null = null;
  #firstFailure: FinishedAttempt | null = null;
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
      this.#startAttempt();
      this.#scheduleHedge();
    });
  }

  /** Handles the caller's abort during the race. */
  handleEvent(): void {
    this.#cancel(this.#controllers, this.#context.signal.reason);
  }

  #scheduleHedge(): void {
    if (this.#controllers.length > this.#maxHedges) return;
    this.#timer = this.#call.runtime.platform.schedule(this.#hedge.delayMs(), () => this.#onHedgeDelayElapsed());
  }

  #onHedgeDelayElapsed(): void {
    if (!this.#hedge.tryReserveHedge()) return;
    this.#call.reporter.hedged(this.#context.attempt);
    this.#startAttempt();
    this.#scheduleHedge();
  }

  #startAttempt(): void {
    const controller = new AbortController();
    const attempt = this.#context.attempt + this.#controllers.length;
    this.#controllers.push(controller);
    this.#runningCount++;
    const options = { ...this.#call.innerOptions(this.#context, controller.signal), attempt };
    const startedMs = this.#call.runtime.now();
    void this.#inner.run(this.#work, options, false).then((outcome) => {
      this.#onAttemptEnd({ outcome: outcome as Outcome<unknown>, controller }, this.#call.runtime.now() - startedMs);
    });
  }

  #onAttemptEnd(attempt: FinishedAttempt, durationMs: number): void {
    if (this.#finished) return;
    this.#runningCount--;
    try {
      if (!this.#hedge.recordAndCheckFailure(attempt.outcome, durationMs)) {
        this.#finish(attempt);
        return;
      }
    } catch (error) {
      // `on` is user code. If it throws, the call fails with that error.
      this.#finish({ ...attempt, outcome: { ok: false, error } });
      return;
    }
    if (this.#firstFailure === null || (hadNoEffect(this.#firstFailure) && !hadNoEffect(attempt)))
      this.#firstFailure = attempt;
    else this.#call.discard(attempt.outcome);
    // A failure does not trigger a hedge: retrying after a failure is the retry policy's job.
    if (this.#runningCount === 0) this.#finish(this.#firstFailure);
  }

  /**
   * Cancels the other attempts. The winner is not aborted, because the caller may still be reading the response body.
   */
  #finish(winner: FinishedAttempt): void {
    this.#finished = true;
    const failure = this.#firstFailure;
    if (failure !== null && failure !== winner) this.#call.discard(failure.outcome);
    const losers = this.#controllers.filter((controller) => controller !== winner.controller);
    this.#cancel(losers, new Error('Cancelled because another hedged attempt finished first.'));
    this.#context.signal.removeEventListener('abort', this);
    forwardAbort(this.#context.signal, winner.controller);
    const { outcome } = winner;
    this.#resolve(outcome.ok && winner === failure ? { gaveUp: 'attempts', ...outcome } : outcome);
  }

  #cancel(controllers: readonly AbortController[], reason: unknown): void {
    this.#timer?.cancel();
    for (const controller of controllers) controller.abort(reason);
  }
}

/** Estimates quantiles from a ring buffer of recent latencies. */
export class LatencyWindow {
  readonly #samples: Float64Array;
  #totalRecorded = 0;
  #sorted: Float64Array | null = null;

  constructor(size: number) {
    this.#samples = new Float64Array(size);
  }

  get count(): number {
    return Math.min(this.#totalRecorded, this.#samples.length);
  }

  record(durationMs: number): void {
    this.#samples[this.#totalRecorded % this.#samples.length] = durationMs;
    this.#totalRecorded++;
    // Refresh the sorted copy only every 16 samples. Slightly stale quantiles are accurate enough.
    if (this.#totalRecorded % 16 === 0) this.#sorted = null;
  }

  quantile(fraction: number): number {
    this.#sorted ??= this.#samples.slice(0, this.count).sort();
    return this.#sorted[Math.min(this.#sorted.length - 1, Math.floor(this.#sorted.length * fraction))] ?? 0;
  }
}
