/** Lets the policies judge a call by the body of its response. */
import { isTimeout } from '../base/classify.ts';
import type { Failure } from '../base/outcome.ts';
import type { WatchedBody } from '../base/watched-body.ts';
import type { Context } from './context.ts';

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
