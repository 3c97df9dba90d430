import { checkOneOf, type Duration, toPositiveDurationMs, withDefaults } from '../base/options.ts';
import type { Call } from '../pipeline/call.ts';
import { CallTimer } from '../pipeline/call-timer.ts';
import { type PipelinePart, Policy, type PolicyOptions } from '../pipeline/policy.ts';
import { ADMITTED, type EnterResult, type LeaveResult, PROPAGATE, SlowPathStage } from '../pipeline/stage.ts';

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

/** @internal A service's `attemptTimeout`. It judges the target, so time in which the caller was blocked does not count. */
export class AttemptTimeout extends Timeout {
  readonly isAttemptTimeout = true;
}

/**
 * Fails a slow call with TIMEOUT. It covers the whole call, or each attempt if it is placed inside a retry policy.
 *
 * @param options The time limit, in milliseconds or as a string such as `'5s'`, or an object with that limit as
 *   `after`.
 */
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
