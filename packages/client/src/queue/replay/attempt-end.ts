import type { Operation } from '../../store/operations.ts';
import type { ClientError } from '../../support/error.ts';
import type { CallName, Wait } from '../layout/workflows.ts';

/** How an attempt has ended. The worker turns it into the job's ack. */
export type AttemptEnd =
  | { readonly type: 'done'; readonly result: unknown }
  | FailedEnd
  | Suspension
  /** The job's next round is stored. */
  | { readonly type: 'continued' }
  /** The handler has thrown `Cancelled`, or a stored failure that the job's parent takes. The job leaves no dead letter. */
  | { readonly type: 'abandoned'; readonly error: ClientError }
  | { readonly type: 'postponed'; readonly delayMs: number }
  /** The worker has lost the job, or is closing. That is no failure of the job. */
  | { readonly type: 'interrupted'; readonly error?: unknown };

export interface FailedEnd {
  readonly type: 'failed';
  /** A `FinalError` dead-letters the job at once. */
  readonly error: unknown;
  /** Replaces the error's text in what is stored. */
  readonly explanation?: string | undefined;
  /** Stored failures that no further call has followed. Nothing depends on those, so `retry` makes their calls again. */
  readonly forgottenCalls?: readonly CallName[] | undefined;
}

export interface Suspension {
  readonly type: 'suspended';
  readonly dueMs: number;
  readonly waitTypes: readonly Wait['type'][];
  /** Commits with the ack, and wakes the job if anything has arrived since the attempt last looked. */
  readonly recheck: Operation;
}
