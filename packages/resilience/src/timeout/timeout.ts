import { checkOneOf, type Duration, toPositiveDurationMs, withDefaults } from '../base/options.ts';
import { ResilienceError } from '../base/outcome.ts';
import type { Call } from '../pipeline/call.ts';
import { type Context, whenCollected } from '../pipeline/context.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type EnterResult, type LeaveResult, PROPAGATE, SlowPathStage } from '../pipeline/stage.ts';
import type { TimerHandle } from '../runtime/runtime.ts';

export interface TimeoutOptions extends PolicyOptions {
  /** How long the call may take. */
  readonly after: Duration;
  /** Whether the timeout also covers reading the response body. Default: true. */
  readonly body?: boolean;
  /**
   * `abandoning`: the call fails when the time is up, even if the work ignores its signal. `cooperative`: the signal
   * aborts and the work is awaited; if it still returns a value, the call succeeds. Default: abandoning.
   */
  readonly mode?: 'abandoning' | 'cooperative';
}

/** @internal */
export const TIMEOUT_DEFAULTS = { after: undefined, body: true, mode: 'abandoning' } as const;

export class Timeout extends Policy {
  readonly afterMs: number;
  /** @internal */
  readonly coversBody: boolean;
  readonly #isCooperative: boolean;

  constructor(options: TimeoutOptions) {
    const { after, body, mode, ...policyOptions } = withDefaults('timeout', options, TIMEOUT_DEFAULTS);
    super('timeout', policyOptions);
    this.afterMs = toPositiveDurationMs(after, 'after');
    this.coversBody = checkOneOf(body, 'body', [true, false]);
    this.#isCooperative = checkOneOf(mode, 'mode', ['abandoning', 'cooperative']) === 'cooperative';
  }

  /** @internal */
  override createPart(depth: number): PipelinePart {
    const stage = new TimeoutStage(this, depth, this.#isCooperative);
    return { type: 'stage', stage, cancels: true, gate: false };
  }

  override inspect(): Readonly<Record<string, unknown>> {
    return { afterMs: this.afterMs };
  }
}

/** Fails a slow call with TIMEOUT. It covers the whole call, or each attempt if it is placed inside a retry policy. */
export function timeout(options: Duration | TimeoutOptions): Timeout {
  return new Timeout(typeof options === 'object' ? options : { after: options });
}

class TimeoutStage extends SlowPathStage {
  readonly #policy: Timeout;
  readonly #depth: number;
  readonly #isCooperative: boolean;

  constructor(policy: Timeout, depth: number, cooperative: boolean) {
    super();
    this.#policy = policy;
    this.#depth = depth;
    this.#isCooperative = cooperative;
  }

  enter(call: Call): EnterResult {
    const timer = new CallTimer(call, this.#policy, this.#depth, this.#isCooperative);
    call.stageState[this.#depth] = timer;
    call.deadline = Math.min(call.deadline, call.runtime.now() + this.#policy.afterMs);
    return ADMITTED;
  }

  leave(call: Call): LeaveResult {
    const timer = call.stageState[this.#depth] as CallTimer;
    timer.onCallLeave(call);
    call.deadline = timer.outerDeadline;
    call.clearCancelled(this.#depth);
    return PROPAGATE;
  }
}

/**
 * The timer of a single call. Timers are not shared, because a shared timer would run in the async context of the call
 * that created it. A shared timer could also be lost: Cloudflare Workers cancels a timer when the HTTP request that
 * created it ends, and a test may uninstall its fake timers.
 */
class CallTimer {
  readonly outerDeadline: number;
  readonly #policy: Timeout;
  readonly #pipelineName: string;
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

  constructor(call: Call, policy: Timeout, depth: number, cooperative: boolean) {
    this.outerDeadline = call.deadline;
    this.#policy = policy;
    this.#pipelineName = call.reporter.pipeline;
    this.#depth = depth;
    this.#isCooperative = cooperative;
    this.#call = call;
    this.#timer = call.runtime.platform.schedule(policy.afterMs, () => this.#expire());
  }

  /** By default the timer keeps running for the response body, which the caller reads after the call has returned. */
  onCallLeave(call: Call): void {
    const timer = this.#timer;
    const body = this.#policy.coversBody ? call.unreadBody() : null;
    this.#context = call.context;
    this.#call = null;
    if (call.throws && this.#error !== null && call.error === this.#error) recaptureStack(this.#error);
    if (body === null) {
      timer.cancel();
      return;
    }
    timer.keepAlive?.(false);
    whenCollected(body, () => timer.cancel());
  }

  #expire(): void {
    const call = this.#call;
    if (call === null) {
      this.#context?.cancel(createTimeoutError(this.#policy, this.#pipelineName, undefined));
      return;
    }
    // If the timeout expires between two attempts, the previous attempt's error becomes the cause.
    const cause = call.isRunning ? undefined : call.error;
    const error = createTimeoutError(this.#policy, this.#pipelineName, cause);
    this.#error = error;
    call.reporter.timedOut(this.#policy.afterMs);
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

function createTimeoutError(policy: Timeout, pipeline: string, cause: unknown): ResilienceError<'TIMEOUT'> {
  const label = pipeline === policy.name ? `"${policy.name}"` : `"${policy.name}" of "${pipeline}"`;
  const message = `${label} timed out after ${policy.afterMs} ms. The work may have been executed.`;
  return new ResilienceError('TIMEOUT', message, undefined, cause === undefined ? undefined : { cause });
}
