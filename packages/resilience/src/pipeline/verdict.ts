/** Lets the policies judge a call by its outcome, and later by the body of its response. */

import type { Failure, Outcome, OutcomePredicate } from '../base/outcome.ts';
import { isTimeout, judgeOutcome, type Verdict } from '../classify/classify.ts';
import type { WatchedBody } from '../http/watched-body.ts';
import type { Context } from './context.ts';

/** What the verdicts need of a `Call`. */
interface JudgedCall {
  readonly ok: boolean;
  readonly error: unknown;
  readonly hasStarted: boolean;
  isCancelledFromOutside(depth: number): boolean;
  outcome(): Outcome<unknown>;
}

export interface BodyFailure extends Failure {
  /** Whether a timeout or the caller aborted the body. If so, `error` is the reason. */
  readonly isCancelled: boolean;
}

/**
 * Like `WatchedBody.onVerdict`, but tells an abort of the attempt's `context` from the target's failure. The listener
 * must not reference the call, which would keep an abandoned response from being garbage-collected.
 */
export function onBodyVerdict(
  body: WatchedBody,
  context: Context | null,
  listener: (failure: BodyFailure | null, isRevision: boolean) => void,
): () => void {
  return body.onVerdict((failure, isRevision) => {
    if (failure === null) return listener(null, false);
    // Some implementations of `fetch` give the reader an AbortError instead of the signal's reason.
    const isCancelled = context?.isCancelled === true;
    const error = isCancelled ? context.cancelReason : failure.error;
    // The caller's own abort does not revise a success.
    if (!isRevision || !isCancelled || isTimeout(error)) listener({ ok: false, error, isCancelled }, isRevision);
  });
}

/**
 * Returns the verdict for the pipeline stage at `depth`. `isFailure` decides which outcomes are failures. By default,
 * an error is a failure if `isTargetFailure` returns true.
 */
export function getVerdict(call: JudgedCall, depth: number, isFailure: OutcomePredicate | undefined): Verdict {
  if (!call.ok && call.isCancelledFromOutside(depth)) {
    // An outer cancellation counts against the target only if it is a timeout that fired after the work had started.
    return isTimeout(call.error) && call.hasStarted ? 'failure' : 'ignored';
  }
  return judgeOutcome(call.outcome(), isFailure);
}

/** Like `getVerdict`, for the end of a response body. */
export function getBodyVerdict(failure: BodyFailure | null, isFailure: OutcomePredicate | undefined): Verdict {
  if (failure === null) return 'success';
  if (failure.isCancelled) return isTimeout(failure.error) ? 'failure' : 'ignored';
  return judgeOutcome({ ok: false, error: failure.error }, isFailure);
}
