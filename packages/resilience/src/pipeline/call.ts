import { type Duration, invalidOption, toDurationMs } from '../base/options.ts';
import {
  createRejection,
  type Degradation,
  type GiveUpReason,
  isResilienceError,
  type Outcome,
  type ResilienceCode,
  type ResilienceError,
} from '../base/outcome.ts';
import type { RequestIdentity } from '../http/request-identity.ts';
import { FailedResponse, findBodyStream, releaseResponse } from '../http/response.ts';
import { STREAM_AFTER_MS, type WatchedBody, watchBody } from '../http/watched-body.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { CallTimer } from './call-timer.ts';
import { Context, cancelWithSignal } from './context.ts';
import type { Reporter } from './reporter.ts';
import { REJECTED, type Waiter } from './stage.ts';
import { type BodyFailure, onBodyVerdict } from './verdict.ts';

export type Work<T> = (context: Context) => T | PromiseLike<T>;

/** Outcomes that `coalesce` took from another call. The mark is kept here, because outcomes are public. */
const sharedOutcomes = new WeakSet<Outcome<unknown>>();

/** Marks an outcome as that of another call, for every policy further out. */
export function markAsShared(outcome: Outcome<unknown>): Outcome<unknown> {
  sharedOutcomes.add(outcome);
  return outcome;
}

/** Options for one call. */
export interface RunOptions {
  /**
   * Aborting this signal rejects the call immediately with the signal's reason. If the call has already returned a
   * response, the response body is aborted.
   */
  readonly signal?: AbortSignal | undefined;
  /** Acts like an outermost timeout policy for this call. The policies' timeouts still apply. Default: 0, for none. */
  readonly timeout?: Duration | null | undefined;
  /** Whether the work is safe to execute twice. Overrides the retry policy's option. */
  readonly idempotent?: boolean | undefined;
  /** Calls with a higher priority leave a bulkhead's queue first. Default: 0. */
  readonly priority?: number | undefined;
  /** The cache key for `coalesce` and `staleCache`. */
  readonly key?: string | undefined;
  /** The context of the enclosing call. This call inherits its signal, its deadline and its retry flag. */
  readonly parent?: Context | undefined;
}

/**
 * A branch is a policy, such as `hedge`, that runs the rest of the pipeline as separate inner calls. These are the
 * extra options that it passes to each inner call.
 */
export interface CallOptions extends RunOptions {
  /** The number of the first attempt, as reported to the work. */
  readonly attempt?: number;
  /** If true, the work must not be started a second time. */
  readonly once?: boolean;
  /** The error of the previous attempt. */
  readonly failure?: unknown;
  /** Set by a service's `fetch`, along with `key`. */
  readonly request?: RequestIdentity | undefined;
  /** Set by a service's `fetch` if it calls a balancer. */
  readonly failover?: Failover | undefined;
}

/** Tells `retry` about the instances of a target. */
export interface Failover {
  /** The address to which the latest attempt went. */
  readonly instance: string | undefined;
  /** Whether the failed attempt may be repeated at an instance that the call has not tried. */
  canFailOver(outcome: Outcome<unknown>): boolean;
}

/** The part of a result that arrives after the call has returned, such as the body of a response. */
export interface PendingResult {
  /** Whether anybody has begun to read it. */
  isRead(): boolean;
  /** Reports a success now, unless the result is being read and is too young to be a stream. */
  presumeSuccess(): void;
}

const NO_SIGNALS: readonly AbortSignal[] = [];

/** The `#cancelDepth` value while the call is not cancelled. */
const NOT_CANCELLED = Number.MAX_SAFE_INTEGER;
/** The `#cancelDepth` value for a cancellation by the caller, who is outside every stage. */
const CALLER_DEPTH = -1;

/**
 * The state of one call as it passes through a pipeline's stages. A `Frame` ("the frame" below) runs the stages, and
 * awaits at most one promise per call at a time.
 * A stage's depth is its position, counted from the outermost stage. When a stage cancels the call, its depth is
 * recorded. That stage later turns the cancellation into an outcome, and deeper stages cannot override it.
 */
export class Call {
  readonly runtime: Runtime;
  readonly reporter: Reporter;
  readonly options: CallOptions | undefined;
  /** Whether a failure is thrown (`run`) rather than returned (`tryRun`). Only thrown rejections get a stack trace. */
  readonly throws: boolean;
  /**
   * Each stage's state for this call, indexed by depth. The array is preallocated for a typical pipeline, because V8
   * reserves excess capacity when an array grows.
   */
  readonly stageState: unknown[] = [undefined, undefined, undefined, undefined];

  // The outcome so far.
  ok = false;
  value: unknown = undefined;
  error: unknown = undefined;
  degraded: Degradation | undefined = undefined;
  gaveUp: GiveUpReason | undefined = undefined;
  /** Whether `coalesce` gave this call the outcome of another. */
  hasJoinedFlight = false;

  // The current attempt.
  attempt = 1;
  deadline = Infinity;
  context: Context | null = null;
  /** Whether the current attempt passed all stages and started the work. */
  hasStarted = false;
  /** Whether the frame is awaiting the work. */
  isRunning = false;
  /** Whether the frame stopped waiting for work that is still running. */
  abandoned = false;

  /** If true, the call is rejected instead of waiting in a queue. */
  immediate = false;
  /** The permits of rate limits, outermost first, which are spent when the work starts. */
  heldPermits: { spend(): void }[] | null = null;

  // This field and the next three are set by a stage to tell the frame what to wait for.
  delayMs = 0;
  /** Work to await before the next attempt. */
  preparation: Work<unknown> | null = null;
  /** The call's entry in a stage's queue. */
  waiter: Waiter | null = null;
  /** A replacement result that is still being computed, such as a fallback value. */
  pending: PromiseLike<unknown> | null = null;

  /** The caller's signals, which cancel the call. */
  #signals: readonly AbortSignal[] = NO_SIGNALS;
  /** The timer of the call's own `timeout`. */
  #timer: CallTimer | null = null;
  #cancelDepth = NOT_CANCELLED;
  #cancelError: unknown = undefined;
  /** Whether the stage that cancelled the call waits for the running work to settle. */
  #isCooperative = false;
  #isAdmitted = false;
  /** The work's promise, while the frame awaits it. */
  #workPromise: Promise<unknown> | null = null;
  /** Resumes the waiting frame. */
  #resumeFrame: ((reason?: unknown) => void) | null = null;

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

  /** Subscribes to the caller's signals and starts its timeout. Returns false if one is invalid or already aborted. */
  open(): boolean {
    if (this.options === undefined) return true;
    const signals = getCallerSignals(this.options);
    for (const signal of signals) {
      if (typeof signal.addEventListener !== 'function') {
        this.fail(invalidOption('signal', signal, 'an AbortSignal, such as controller.signal'));
        return false;
      }
      if (signal.aborted) {
        this.fail(signal.reason);
        return false;
      }
    }
    try {
      this.#startTimer(this.options.timeout);
    } catch (error) {
      this.fail(error);
      return false;
    }
    for (const signal of signals) signal.addEventListener('abort', this);
    this.#signals = signals;
    return true;
  }

  #startTimer(timeout: RunOptions['timeout']): void {
    // Callers may forward the options of an HTTP client, whose `timeout` can be false (ky) or an object (got).
    if ((typeof timeout !== 'number' && typeof timeout !== 'string') || timeout === Infinity) return;
    const afterMs = toDurationMs(timeout, 'timeout');
    if (afterMs === 0) return;
    this.#timer = new CallTimer(this, { name: this.reporter.pipeline, afterMs, coversBody: true }, CALLER_DEPTH, false);
  }

  /** Unsubscribes from the caller's signals, but lets them abort a response body that is still unread. */
  close(): void {
    this.#timer?.onCallLeave(this);
    if (this.#signals.length === 0) return;
    const body = this.unreadBody();
    for (const signal of this.#signals) {
      signal.removeEventListener('abort', this);
      if (body !== null) cancelWithSignal(body, this.context as Context, signal);
    }
  }

  /**
   * Returns the result's body if it can still be aborted, or else null. A body can be aborted only if the work used its
   * signal.
   */
  unreadBody(): object | null {
    if (this.context?.hasSignal !== true) return null;
    if (this.ok) return findBodyStream(this.value);
    return this.error instanceof FailedResponse ? findBodyStream(this.error.response) : null;
  }

  /**
   * Returns the watch on the body of the target's response, or null if the outcome is final as it is. The holder of a
   * slot reports a final outcome.
   */
  watchBody(): WatchedBody | null {
    if (!this.ok || this.degraded !== undefined || this.immediate) return null;
    const body = watchBody(this.value, this.runtime.platform);
    if (this.context !== null) body?.attempts.add(this.context);
    return body;
  }

  /**
   * Reports how the rest of a successful result ends. Returns null if there is no rest. A failure may follow a
   * presumed success. The listener must not reference the call.
   */
  onResultEnd(listener: (failure: BodyFailure | null) => void): PendingResult | null {
    const body = this.watchBody();
    if (body === null) return null;
    const { runtime } = this;
    const streamAtMs = runtime.now() + STREAM_AFTER_MS;
    const reportSuccess = onBodyVerdict(body, this.context, listener);
    return {
      isRead: () => body.hasReader,
      presumeSuccess() {
        if (!body.hasReader || runtime.now() >= streamAtMs) reportSuccess();
      },
    };
  }

  /** Whether anybody outside the frame can cancel the call. */
  get canCallerCancel(): boolean {
    return this.#signals.length > 0 || this.#timer !== null;
  }

  /** Whether this attempt is a retry, or runs within a retry of the enclosing call. */
  get isRetry(): boolean {
    return this.attempt > 1 || (this.options?.parent?.isRetry ?? false);
  }

  /** Returns the options that a branch passes to one of its inner calls. */
  innerOptions(context: Context, signal: AbortSignal): CallOptions {
    return { ...this.options, parent: context, signal, timeout: null, attempt: context.attempt, failure: this.error };
  }

  /** Rejects the call on behalf of a stage. */
  reject(code: ResilienceCode, message: string, retryAfterMs?: number): typeof REJECTED {
    this.fail(this.createRejection(code, message, retryAfterMs));
    return REJECTED;
  }

  /** Counts a rejection and creates its error. The error's `cause` is the failure of this call's previous attempt. */
  createRejection(code: ResilienceCode, message: string, retryAfterMs?: number): ResilienceError {
    this.reporter.recordRejection(code);
    const { error } = this;
    const wasLocalRejection = isResilienceError(error) && (error.code === 'REJECTED' || error.code === 'RATE_LIMITED');
    return createRejection(
      code,
      this.reporter.nameIn(message),
      retryAfterMs,
      this.throws,
      wasLocalRejection ? error.cause : error,
    );
  }

  /** Counts the finished call as succeeded or failed. A call that returns a response ends with its body. */
  count(): void {
    const body = this.watchBody();
    if (body !== null) this.reporter.countAfterBody(body, this.context);
    else if (this.ok) this.reporter.succeeded++;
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

  /** Fails with the work's error, or with the cancellation reason if the call was cancelled. */
  failWith(error: unknown): void {
    if (this.isCancelled) this.failAsCancelled();
    else this.fail(error);
  }

  /** Copies the outcome of a branch into this call. */
  #adoptOutcome(outcome: Outcome<unknown>): void {
    this.hasJoinedFlight = sharedOutcomes.has(outcome);
    if (!outcome.ok) {
      this.fail(outcome.error);
      return;
    }
    this.succeed(outcome.value);
    this.degraded = outcome.degraded;
    this.gaveUp = outcome.gaveUp;
  }

  outcome(): Outcome<unknown> {
    return this.hasJoinedFlight ? markAsShared(this.#createOutcome()) : this.#createOutcome();
  }

  /** Frees what an outcome holds, such as a connection. A policy calls it for each outcome that the caller will not get. */
  discard(outcome: Outcome<unknown>): void {
    releaseResponse(outcome);
  }

  #createOutcome(): Outcome<unknown> {
    if (!this.ok) return { ok: false, error: this.error };
    const { value, degraded, gaveUp } = this;
    const success = degraded === undefined ? ({ ok: true, value } as const) : ({ ok: true, value, degraded } as const);
    return gaveUp === undefined ? success : { ...success, gaveUp };
  }

  /** Starts an attempt. Returns false if the call has been cancelled. */
  begin(): boolean {
    if (this.isCancelled) {
      this.failAsCancelled();
      return false;
    }
    if (this.heldPermits !== null) for (const permit of this.heldPermits) permit.spend();
    this.heldPermits = null;
    this.context = new Context(this.runtime, this.attempt, this.deadline, this.isRetry);
    this.hasStarted = true;
    this.isRunning = true;
    return true;
  }

  /** Ends an attempt that settled or was abandoned. A branch resolves with an `Outcome`, which is unwrapped here. */
  end(isBranch: boolean): void {
    this.isRunning = false;
    this.#isCooperative = false;
    this.#resumeFrame = null;
    this.#workPromise = null;
    if (isBranch && this.ok) this.#adoptOutcome(this.value as Outcome<unknown>);
  }

  /** Resets the per-attempt state before a retry. */
  advanceAttempt(): void {
    this.attempt++;
    this.hasStarted = false;
    this.abandoned = false;
    this.degraded = undefined;
  }

  get isCancelled(): boolean {
    return this.#cancelDepth !== NOT_CANCELLED;
  }

  /**
   * Whether the caller or an outer stage cancelled the call. The stage at this depth must then leave the outcome alone.
   */
  isCancelledFromOutside(depth: number): boolean {
    return this.#cancelDepth < depth;
  }

  /** Fails the call with the reason of the current cancellation. */
  failAsCancelled(): void {
    this.fail(this.#cancelError);
  }

  cancel(depth: number, error: unknown, cooperative: boolean): void {
    if (this.#cancelDepth <= depth) return;
    this.#cancelDepth = depth;
    this.#cancelError = error;
    this.#isCooperative = cooperative && this.isRunning;
    if (this.isRunning || this.pending !== null) this.context?.cancel(error);
    if (this.#isCooperative || this.#resumeFrame === null) return;
    this.#abandon();
    this.#resume();
  }

  /** Clears a cancellation that the stage at this depth caused and has handled. */
  clearCancelled(depth: number): void {
    if (this.#cancelDepth === depth) this.#cancelDepth = NOT_CANCELLED;
  }

  /** Handles the abort event. The call is its own listener, which saves a closure. */
  handleEvent(): void {
    this.cancel(CALLER_DEPTH, this.#signals.find((signal) => signal.aborted)?.reason, false);
  }

  /**
   * Waits in a stage's queue. If the call is rejected or cancelled, records the reason as its error and returns false.
   */
  async waitInQueue(): Promise<boolean> {
    this.#isAdmitted = false;
    await this.#park();
    this.waiter = null;
    return this.#isAdmitted;
  }

  /** Called by the waiter when the call may proceed. */
  admit(): void {
    this.#isAdmitted = true;
    this.#resume();
  }

  /** Called by the waiter when the queued call is rejected. */
  rejectQueued(error: unknown): void {
    this.fail(error);
    this.#resume();
  }

  /** Sleeps for `delayMs`. If the call is cancelled, records the reason as its error and returns false. */
  async sleep(): Promise<boolean> {
    // Park first: some fake timers fire synchronously.
    const parked = this.#park();
    const timer = this.runtime.platform.schedule(this.delayMs, () => this.#resume());
    await parked;
    timer.cancel();
    return !this.isCancelled;
  }

  /**
   * Runs the hook that precedes the next attempt. If the hook fails or is cancelled, records the reason as the call's
   * error and returns false.
   */
  async prepare(preparation: Work<unknown>): Promise<boolean> {
    this.preparation = null;
    this.context = new Context(this.runtime, this.attempt + 1, this.deadline, true);
    this.isRunning = true;
    try {
      await this.race(preparation(this.context));
      return !this.isCancelled;
    } catch (error) {
      this.failWith(error);
      return false;
    } finally {
      this.end(false);
    }
  }

  /**
   * Records the work's result, unless a cancellation abandoned the work just before the result arrived. In that case
   * the work's signal is already aborted, so a response body would be unreadable.
   */
  onResult(value: unknown): void {
    if (!this.abandoned) this.succeed(value);
  }

  /** Waits for the outcome that a stage left pending. A cancellation meanwhile also aborts the attempt's response body. */
  async settlePending(): Promise<void> {
    try {
      this.succeed(await this.race(this.pending));
    } catch (error) {
      this.failWith(error);
    }
    this.pending = null;
    this.#resumeFrame = null;
    this.#workPromise = null;
  }

  /** Awaits the result, but rejects as soon as the call is cancelled. The work then continues unobserved. */
  race(result: unknown): Promise<unknown> {
    const workPromise = Promise.resolve(result);
    this.#workPromise = workPromise;
    return new Promise((resolve, reject) => {
      // Pass `resolve` unwrapped, and add no other listener: otherwise V8 cannot build an async stack trace.
      workPromise.then(resolve, reject);
      this.#resumeFrame = reject;
      if (!this.isCancelled || this.#isCooperative) return;
      this.#abandon();
      this.#resume();
    });
  }

  #park(): Promise<void> {
    if (this.isCancelled) {
      this.#abandon();
      return Promise.resolve();
    }
    return new Promise((resolve) => {
      this.#resumeFrame = resolve as () => void;
    });
  }

  #abandon(): void {
    this.waiter?.cancel();
    this.waiter = null;
    this.abandoned = this.isRunning;
    this.failAsCancelled();
    const { context } = this;
    if (!this.abandoned || context === null) return;
    const settle = (): void => context.settle();
    this.#workPromise?.then(settle, settle);
  }

  #resume(): void {
    const resumeFrame = this.#resumeFrame;
    this.#resumeFrame = null;
    resumeFrame?.(this.#cancelError);
  }
}

/** Returns the caller's signal and that of the enclosing call. */
function getCallerSignals({ signal, parent }: RunOptions): readonly AbortSignal[] {
  const parentSignal = parent?.signal;
  // JavaScript callers may pass null, which `fetch` also accepts.
  const primary = signal ?? parentSignal;
  if (primary === undefined) return NO_SIGNALS;
  return parentSignal === undefined || parentSignal === primary ? [primary] : [primary, parentSignal];
}
