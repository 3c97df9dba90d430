/** Finds the operation that a session's `retry: true` means. A wrong guess would execute an operation twice. */
import { OperationError } from '../base/errors.ts';

/** How many checksums each list keeps. */
const MAX_REMEMBERED = 1_024;

/** `pending` may have been executed, so its retry keeps its number. The retry of `rejected` is a first attempt. */
export type RetryTarget = 'pending' | 'rejected';

/**
 * Remembers the checksums of a session's failed operations. A *burst* begins when a new operation finds the session idle.
 * If calls have overlapped since then, the session may have several callers, and a retry may come from any of them.
 */
export class FailedOperations {
  /** The last operation, if it was certainly not executed. */
  #lastRejected: number | null = null;
  /** The operations whose outcome is unknown, and whose number cannot be sent again. */
  readonly #abandoned: number[] = [];
  #burst = createBurst();

  /** A burst with overlapping calls lasts while an outcome is pending, because its caller may still retry. */
  onCall(isRetry: boolean, isIdle: boolean, hasPending: boolean): void {
    if (isIdle && !isRetry && !(this.#burst.hasOverlap && hasPending)) this.#burst = createBurst();
    this.#burst.hasOverlap ||= !isIdle;
  }

  /** Called when an operation has its turn, and is not refused. */
  onStarted(checksum: number, isRetry: boolean): void {
    this.#lastRejected = null;
    const index = isRetry ? this.#burst.rejected.indexOf(checksum) : -1;
    if (index >= 0) this.#burst.rejected.splice(index, 1);
  }

  onRejected(checksum: number): void {
    this.#lastRejected = checksum;
    remember(this.#burst.rejected, checksum);
  }

  onAbandoned(checksum: number): void {
    remember(this.#abandoned, checksum);
    remember(this.#burst.abandoned, checksum);
  }

  /**
   * `pending` is the checksum of this holder's operation whose outcome is unknown. Returns null if there is nothing to
   * retry. Throws `SessionMisused` if the retry may mean an operation that it could execute twice.
   */
  findRetryTarget(checksum: number, pending: number | null): RetryTarget | null {
    if (pending === null && this.#lastRejected === null) return null;
    const { hasOverlap, rejected, abandoned } = this.#burst;
    const unknown = pending === null ? abandoned : [...abandoned, pending];
    if (hasOverlap && unknown.length > 0 && unknown.length + rejected.length > 1) {
      const isRejected = rejected.includes(checksum);
      if (abandoned.includes(checksum) || isRejected === (checksum === pending)) throw ambiguousRetryError();
      return isRejected ? 'rejected' : 'pending';
    }
    // A lone caller means its last operation, even if the retry differs from it, as in a timestamp.
    if (checksum === this.#lastRejected) return 'rejected';
    if (checksum !== pending && this.#abandoned.includes(checksum)) throw ambiguousRetryError();
    return pending === null ? 'rejected' : 'pending';
  }
}

function createBurst(): { hasOverlap: boolean; readonly rejected: number[]; readonly abandoned: number[] } {
  return { hasOverlap: false, rejected: [], abandoned: [] };
}

function remember(checksums: number[], checksum: number): void {
  if (checksums.push(checksum) > MAX_REMEMBERED) checksums.shift();
}

function ambiguousRetryError(): OperationError {
  const message =
    'Another operation came between this one and its retry, so the retry was not sent, and the outcome stays unknown. ' +
    'Give each caller its own session, and retry before sending anything else.';
  return new OperationError('SessionMisused', 'unknown', message);
}
