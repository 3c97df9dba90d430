import { ResilienceError } from '../base/outcome.ts';
import type { WatchedBody } from '../http/watched-body.ts';
import type { TimerHandle } from '../runtime/runtime.ts';
import { scheduleInSteps } from '../runtime/stepped-timer.ts';
import type { Call } from './call.ts';
import { type Context, whenCollected } from './context.ts';
import type { Reporter } from './reporter.ts';

const ATTEMPT_TIMEOUT_REMEDY =
  "To wait longer, raise the service's option attemptTimeout. A call's own timeout cannot extend it.";

/** The settings of a timeout policy, or of a call's own `timeout`. */
interface TimeLimit {
  readonly name: string;
  readonly afterMs: number;
  readonly coversBody: boolean;
  /** Whether this is a service's `attemptTimeout`, which judges the target rather than setting a deadline. */
  readonly isAttemptTimeout?: boolean;
}

/**
 * The timer of a single call. Timers are not shared, because a shared timer would run in the async context of the call
 * that created it. A shared timer could also be lost: Cloudflare Workers cancels a timer when the HTTP request that
 * created it ends, and a test may uninstall its fake timers.
 */
export class CallTimer {
  readonly outerDeadline: number;
  readonly #limit: TimeLimit;
  readonly #reporter: Reporter;
  readonly #depth: number;
  readonly #isCooperative: boolean;
  readonly #timer: TimerHandle;
  /**
   * Null once the call has left the stage. The timer may keep running for a response body, and must not keep that body
   * from being garbage-collected.
   */
  #call: Call | null;
  #context: Context | null = null;
  #error: Error | null = null;

  constructor(call: Call, limit: TimeLimit, depth: number, cooperative: boolean) {
    this.outerDeadline = call.deadline;
    this.#limit = limit;
    this.#reporter = call.reporter;
    this.#depth = depth;
    this.#isCooperative = cooperative;
    this.#call = call;
    const { platform } = call.runtime;
    const expire = (): void => this.#expire();
    this.#timer =
      limit.isAttemptTimeout === true
        ? scheduleInSteps(platform, limit.afterMs, expire)
        : platform.schedule(limit.afterMs, expire);
    call.deadline = Math.min(call.deadline, call.runtime.now() + limit.afterMs);
  }

  /** By default the timer keeps running for the response body, which the caller reads after the call has returned. */
  onCallLeave(call: Call): void {
    const timer = this.#timer;
    const body = this.#limit.coversBody ? call.unreadBody() : null;
    this.#context = call.context;
    this.#call = null;
    if (call.throws && this.#error !== null && call.error === this.#error) recaptureStack(this.#error);
    if (body === null) {
      timer.cancel();
      return;
    }
    timer.keepAlive?.(false);
    whenCollected(body, () => timer.cancel());
    const watchedBody = call.watchBody();
    if (watchedBody !== null) this.#countTimeoutOf(watchedBody);
  }

  /** Counts a timeout if this timer aborts a body that somebody reads. */
  #countTimeoutOf(body: WatchedBody): void {
    body.onVerdict((failure) => {
      const wasAborted = this.#error !== null && this.#context?.cancelReason === this.#error;
      if (failure !== null && wasAborted) this.#reporter.timedOut(this.#limit.afterMs);
    });
  }

  #expire(): void {
    const call = this.#call;
    if (call === null) {
      this.#error = createTimeoutError(this.#limit, this.#reporter.pipeline, true, undefined);
      this.#context?.cancel(this.#error);
      return;
    }
    // If the timeout expires between two attempts, the previous attempt's error becomes the cause.
    const cause = call.isRunning ? undefined : call.error;
    const error = createTimeoutError(
      this.#limit,
      this.#reporter.pipeline,
      call.context !== null,
      cause,
      call.options?.failover?.instance,
    );
    this.#error = error;
    call.reporter.timedOut(this.#limit.afterMs);
    call.cancel(this.#depth, error, this.#isCooperative);
  }
}

/**
 * Replaces the error's stack trace, which shows only the timer callback, with the async stack of the waiting callers.
 * Engines other than V8 may lack `captureStackTrace`.
 */
function recaptureStack(error: Error): void {
  const { captureStackTrace } = Error as { readonly captureStackTrace?: (error: Error) => void };
  captureStackTrace?.(error);
}

function createTimeoutError(
  limit: TimeLimit,
  pipeline: string,
  hasStarted: boolean,
  cause: unknown,
  instance?: string,
): ResilienceError<'TIMEOUT'> {
  const label = pipeline === limit.name ? `"${limit.name}"` : `"${limit.name}" of "${pipeline}"`;
  const effect = hasStarted ? 'The work may have been executed.' : 'The work was not started.';
  const remedy = limit.isAttemptTimeout === true ? ` ${ATTEMPT_TIMEOUT_REMEDY}` : '';
  const message = `${label} timed out after ${limit.afterMs} ms${instance ? ` at ${instance}` : ''}. ${effect}${remedy}`;
  return new ResilienceError('TIMEOUT', message, undefined, cause === undefined ? undefined : { cause });
}
