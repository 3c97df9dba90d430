/**
 * The options and details of workflows in `queue-types.ts`. The package does not export these names. What a call returns is
 * a type alias, which a program's declaration files can spell out.
 */
import type { Duration } from '../support/duration.ts';
import type { FinishedStep, OpenWait, RequestOptions, Transaction } from './types.ts';

/**
 * When a wait ends: a duration, a `Date`, a `Temporal.Instant`, or a `Temporal.Duration` without months and years. The last two
 * are recognized by their tags, so that a program needs no types for `Temporal`.
 */
export type WaitTime = Duration | Date | { readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.Duration' };

export interface StepOptions {
  /**
   * After this many failures, the step throws `StepFailed`, and so it does in each replay. At most the option `attempts` of
   * `work`. Default: each failure fails the attempt.
   */
  readonly attempts?: number | undefined;
}

export interface FanOutOptions {
  /**
   * With `'throw'`, a child that throws a stored failure ends without a dead letter. Once all children have ended, `fanOut`
   * throws `ChildFailed` if one has no result. Default: a failed child keeps its parent waiting until it is retried.
   */
  readonly onFailure?: 'throw' | undefined;
}

export interface SendOptions extends RequestOptions {
  /**
   * Tells the messages of one name apart, and makes a repeat harmless. A job remembers its last 200 ids. Default: none, so
   * that the name takes only one message.
   */
  readonly id?: string | undefined;
  /** The transaction that `transact` passes to its callback. The message is stored atomically with its other writes. */
  readonly transaction?: Transaction | undefined;
}

export interface CancelOptions extends RequestOptions {
  /** Whether a job that runs or has begun a step is removed too. That aborts its `signal`. Default: false. */
  readonly running?: boolean | undefined;
  /**
   * Whether such a job, and each of its unfinished children, gets the error `Cancelled`, so that it can undo its steps. The call
   * does not wait for that. Default: false.
   */
  readonly unwind?: boolean | undefined;
}

/** A message that no `receive` has taken yet. */
export type UnreadMessage = {
  readonly name: string;
  /** The option `id` of `send`. */
  readonly id?: string | undefined;
  readonly value: unknown;
  /** A Unix timestamp in milliseconds, by the sender's clock. */
  readonly sentMs: number;
};

/** What `get` and the lists show of a workflow. A field is missing if it would be empty. */
export interface WorkflowDetails {
  /** The steps and waits that have ended in this round, oldest first. Missing unless the job is a child or has begun one. */
  readonly steps?: readonly FinishedStep[];
  /** What the job waits for. */
  readonly waits?: readonly OpenWait[];
  /** The unread messages, oldest first. */
  readonly messages?: readonly UnreadMessage[];
  /** The job whose `fanOut` has added this one. It may have ended since. */
  readonly parent?: { readonly queue: string; readonly id: string };
  /** How often the job has continued. */
  readonly round?: number;
  /** Set after `cancel` with `unwind`. */
  readonly isCancelled?: true;
}
