import { misconfigured, shown } from '../base/options.ts';
import {
  type Degradation,
  type GiveUpReason,
  isResilienceError,
  type Outcome,
  type ResilienceCode,
  type ResilienceError,
  refusal,
} from '../base/outcome.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { bodyOf, Context, cancelWithSignal, FailedResponse } from './context.ts';
import type { Reporter } from './reporter.ts';
import { REFUSED, type Waiter } from './stage.ts';

export type Work<T> = (context: Context) => T | PromiseLike<T>;

/** What a caller may say about one call. */
export interface RunOptions {
  /**
   * Aborting it settles the call at once with the signal's reason, wherever the call is. If the call has returned a response, this also
   * stops its body.
   */
  readonly signal?: AbortSignal | undefined;
  /** Whether doing the work twice does no harm; overrides the retry policy's word. */
  readonly idempotent?: boolean | undefined;
  /** Higher goes first in a bulkhead's queue; 0 unless told. */
  readonly priority?: number | undefined;
  /** Names the result, for coalescing and stale caches. */
  readonly key?: string | undefined;
  /** The context of the call within which this one is made: its signal, deadline and repetitions count here too. */
  readonly parent?: Context | undefined;
}

/** What a branch adds when it runs the inner frame. */
export interface CallOptions extends RunOptions {
  /** The number of its first attempt, as the work sees it. */
  readonly attempt?: number;
  /** The work cannot be started again. */
  readonly once?: boolean;
  /** Why the attempt before this one failed. */
  readonly failure?: unknown;
}

const NO_SIGNALS: readonly AbortSignal[] = [];

/** No stage has cancelled the call. */
const NOT_CANCELLED = Number.MAX_SAFE_INTEGER;
/** The caller cancelled it: further out than every stage. */
const BY_CALLER = -1;

/**
 * One call on its way through the stages. It is cancelled *at a depth*: the stage there turns that into its own outcome, and
 * stages further in are left without a say. Its frame is parked on at most one promise at a time.
 */
export class Call {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly options: CallOptions | undefined;
  /** Whether the outcome is thrown; then refusals carry stacks. */
  readonly throws: boolean;
  /** What the stages remember of this call, by depth. */
  // Room for most pipelines at once: an array that grows takes room for many more.
  readonly notes: unknown[] = [undefined, undefined, undefined, undefined];

  // The outcome so far.
  ok = false;
  value: unknown = undefined;
  error: unknown = undefined;
  degraded: Degradation | undefined = undefined;
  gaveUp: GiveUpReason | undefined = undefined;

  // The attempt.
  attempt = 1;
  deadline = Infinity;
  context: Context | null = null;
  /** This attempt has got as far as the work. */
  begun = false;
  /** The work is being awaited. */
  underWay = false;
  /** The frame went on without waiting for the work's end. */
  abandoned = false;

  /** The call cannot wait in a queue. */
  immediate = false;

  // What a stage asks of the frame.
  delayMs = 0;
  /** What has to be done before the next attempt. */
  preparation: Work<unknown> | null = null;
  waiter: Waiter | null = null;
  pending: PromiseLike<unknown> | null = null;

  /** Those that end the call when they are aborted. */
  #signals: readonly AbortSignal[] = NO_SIGNALS;
  #cancelledAt = NOT_CANCELLED;
  #cancelError: unknown = undefined;
  /** The cancelling stage lets the work under way end by itself. */
  #patient = false;
  #admitted = false;
  /** What the frame waits for, if that is a result. */
  #awaited: Promise<unknown> | null = null;
  /** Ends the frame's waiting. */
  #wake: ((reason?: unknown) => void) | null = null;

  constructor(runtime: Runtime, reporter: Reporter, options: CallOptions | undefined, throws: boolean) {
    this.runtime = runtime;
    this.reporter = reporter;
    this.options = options;
    this.throws = throws;
    if (options === undefined) return;
    this.attempt = options.attempt ?? 1;
    this.error = options.failure;
    this.deadline = options.parent?.deadline ?? Infinity;
  }

  /** Listens to the caller's signals. False when one was aborted beforehand. */
  open(): boolean {
    if (this.options === undefined) return true;
    const signals = callerSignals(this.options);
    for (const signal of signals) {
      if (typeof signal.addEventListener !== 'function') {
        this.fail(misconfigured(`signal is ${shown(signal)}: give an AbortSignal, such as controller.signal`));
        return false;
      }
      if (signal.aborted) {
        this.fail(signal.reason);
        return false;
      }
    }
    for (const signal of signals) signal.addEventListener('abort', this);
    this.#signals = signals;
    return true;
  }

  /** The caller's abort still reaches a body that the caller reads after the call. */
  close(): void {
    if (!this.watched) return;
    const body = this.unreadBody();
    for (const signal of this.#signals) {
      signal.removeEventListener('abort', this);
      if (body !== null) cancelWithSignal(body, this.context as Context, signal);
    }
  }

  /** The body that came with the result, if it may still heed the signal of the work. */
  unreadBody(): object | null {
    if (this.context?.hasSignal !== true) return null;
    if (this.ok) return bodyOf(this.value);
    return this.error instanceof FailedResponse ? bodyOf(this.error.response) : null;
  }

  /** Whether anybody outside the frame can cancel the call. */
  get watched(): boolean {
    return this.#signals.length > 0;
  }

  /** Whether this attempt repeats earlier work, or was called by one that does. */
  get repeats(): boolean {
    return this.attempt > 1 || (this.options?.parent?.repeats ?? false);
  }

  /** For a branch that runs the inner frame once: the options of that call. */
  optionsWithin(context: Context, signal: AbortSignal): CallOptions {
    return { ...this.options, parent: context, signal, attempt: context.attempt, failure: this.error };
  }

  /** For a stage that does not let the call in. */
  refuse(code: ResilienceCode, message: string, retryAfterMs?: number): typeof REFUSED {
    this.fail(this.refusal(code, message, retryAfterMs));
    return REFUSED;
  }

  /** Counts a refusal. Its cause is what the earlier attempts of this very call failed with. */
  refusal(code: ResilienceCode, message: string, retryAfterMs?: number): ResilienceError {
    this.reporter.refused(code);
    const { error } = this;
    const wasHeld = isResilienceError(error) && (error.code === 'REJECTED' || error.code === 'RATE_LIMITED');
    return refusal(code, message, retryAfterMs, this.throws, wasHeld ? error.cause : error);
  }

  /** The call is over. */
  count(): void {
    if (this.ok) this.reporter.succeeded++;
    else this.reporter.failed++;
  }

  succeed(value: unknown): void {
    this.ok = true;
    this.value = value;
    this.error = undefined;
    this.gaveUp = undefined;
  }

  fail(error: unknown): void {
    this.ok = false;
    this.value = undefined;
    this.error = error;
  }

  /** The work threw: that is the outcome, unless it stopped because it was told to. */
  failWith(error: unknown): void {
    if (this.interrupted) this.failAsCancelled();
    else this.fail(error);
  }

  /** A branch ended with this outcome. */
  #adopt(outcome: Outcome<unknown>): void {
    if (!outcome.ok) {
      this.fail(outcome.error);
      return;
    }
    this.succeed(outcome.value);
    this.degraded = outcome.degraded;
    this.gaveUp = outcome.gaveUp;
  }

  outcome(): Outcome<unknown> {
    if (!this.ok) return { ok: false, error: this.error };
    const { value, degraded, gaveUp } = this;
    const success = degraded === undefined ? ({ ok: true, value } as const) : ({ ok: true, value, degraded } as const);
    return gaveUp === undefined ? success : { ...success, gaveUp };
  }

  /** Starts an attempt at the work. False when the call has been cancelled meanwhile. */
  begin(): boolean {
    if (this.interrupted) {
      this.failAsCancelled();
      return false;
    }
    this.context = new Context(this.runtime, this.attempt, this.deadline, this.repeats);
    this.begun = true;
    this.underWay = true;
    return true;
  }

  /** The attempt has ended, or was abandoned. A branch's result is itself an outcome. */
  end(branched: boolean): void {
    this.underWay = false;
    this.#patient = false;
    this.#wake = null;
    this.#awaited = null;
    if (branched && this.ok) this.#adopt(this.value as Outcome<unknown>);
  }

  /** Forgets the attempt that ended, before the next one. */
  repeat(): void {
    this.attempt++;
    this.begun = false;
    this.abandoned = false;
    this.degraded = undefined;
  }

  get interrupted(): boolean {
    return this.#cancelledAt !== NOT_CANCELLED;
  }

  /** Cancelled by a stage further out than this depth, or by the caller: whatever comes of it is not this stage's to change. */
  cancelledOutside(depth: number): boolean {
    return this.#cancelledAt < depth;
  }

  /** The reason for the cancelling in force becomes the outcome. */
  failAsCancelled(): void {
    this.fail(this.#cancelError);
  }

  cancel(depth: number, error: unknown, cooperative: boolean): void {
    if (this.#cancelledAt <= depth) return;
    this.#cancelledAt = depth;
    this.#cancelError = error;
    this.#patient = cooperative && this.underWay;
    if (this.underWay) this.context?.cancel(error);
    if (this.#patient || this.#wake === null) return;
    this.#abandon();
    this.#resume();
  }

  /** The stage at this depth has dealt with its own cancelling. */
  clearCancelled(depth: number): void {
    if (this.#cancelledAt === depth) this.#cancelledAt = NOT_CANCELLED;
  }

  /** The call is itself the listener to its caller's signals, which spares a closure. */
  handleEvent(): void {
    this.cancel(BY_CALLER, this.#signals.find((signal) => signal.aborted)?.reason, false);
  }

  /** Waits for the waiter's word. False when there is no place or the call was cancelled: the reason is the outcome. */
  async queued(): Promise<boolean> {
    this.#admitted = false;
    await this.#park();
    this.waiter = null;
    return this.#admitted;
  }

  /** By the waiter. */
  admit(): void {
    this.#admitted = true;
    this.#resume();
  }

  /** By the waiter. */
  turnAway(error: unknown): void {
    this.fail(error);
    this.#resume();
  }

  /** Sleeps for `delayMs`. False when cancelled meanwhile: the reason is the outcome. */
  async sleep(): Promise<boolean> {
    // Parked first: tests replace timers by some that ring at once.
    const parked = this.#park();
    const alarm = this.runtime.platform.schedule(this.delayMs, () => this.#resume());
    await parked;
    alarm.cancel();
    return !this.interrupted;
  }

  /** Does what the next attempt needs, as if that was the work. False if it failed or was cancelled: the reason is the outcome. */
  async prepare(preparation: Work<unknown>): Promise<boolean> {
    this.preparation = null;
    this.context = new Context(this.runtime, this.attempt + 1, this.deadline, true);
    this.underWay = true;
    try {
      await this.race(preparation(this.context));
      return !this.interrupted;
    } catch (error) {
      this.failWith(error);
      return false;
    } finally {
      this.end(false);
    }
  }

  /** The work returned this. A call that was cancelled in the same moment stays cancelled, as its signal is aborted. */
  returned(value: unknown): void {
    if (!this.abandoned) this.succeed(value);
  }

  /** Waits for the outcome that a stage left pending. */
  async settlePending(): Promise<void> {
    try {
      this.succeed(await this.race(this.pending));
    } catch (error) {
      this.failWith(error);
    }
    this.#wake = null;
    this.#awaited = null;
  }

  /** Waits as `await` does. Rejects as soon as the call is cancelled; the work is then left to itself. */
  race(result: unknown): Promise<unknown> {
    const awaited = Promise.resolve(result);
    this.#awaited = awaited;
    return new Promise((resolve, reject) => {
      // V8 finds the callers for an error's stack only through a promise's own `resolve`, and only if nothing else listens.
      awaited.then(resolve, reject);
      this.#wake = reject;
      if (!this.interrupted || this.#patient) return;
      this.#abandon();
      this.#resume();
    });
  }

  #park(): Promise<void> {
    if (this.interrupted) {
      this.#abandon();
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      this.#wake = resolve as () => void;
    });
  }

  #abandon(): void {
    this.waiter?.cancel();
    this.waiter = null;
    this.abandoned = this.underWay;
    this.failAsCancelled();
    const { context } = this;
    if (!this.abandoned || context === null) return;
    const settle = (): void => context.settle();
    this.#awaited?.then(settle, settle);
  }

  #resume(): void {
    const wake = this.#wake;
    this.#wake = null;
    wake?.(this.#cancelError);
  }
}

/** The caller's own signal, and that of the call within which this one is made. */
function callerSignals({ signal, parent }: RunOptions): readonly AbortSignal[] {
  const outer = parent?.signal;
  // Programs in JavaScript may give null, as they may to fetch.
  const own = signal ?? outer;
  if (own === undefined) return NO_SIGNALS;
  return outer === undefined || outer === own ? [own] : [own, outer];
}
