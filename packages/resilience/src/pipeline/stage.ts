import type { Call } from './call.ts';

/** The call proceeds to the next stage. */
export const ADMITTED = 0;
/** The stage rejected the call with `call.reject`. */
export const REJECTED = 1;
/** The call is queued: `call.waiter` is set, and will admit or reject it later. */
export const QUEUED = 2;
export type EnterResult = typeof ADMITTED | typeof REJECTED | typeof QUEUED;

/** The call's outcome, which the stage may have changed, passes to the next outer stage. */
export const PROPAGATE = 0;
/** The call is retried after waiting `call.delayMs` and running `call.preparation`. */
export const RETRY = 1;
/** `call.pending` is a promise of the value that replaces the call's outcome. */
export const PENDING = 2;
export type LeaveResult = typeof PROPAGATE | typeof RETRY | typeof PENDING;

/**
 * One use of a policy in a pipeline. The pipeline's executor (`Frame`) calls `leave` exactly once for
 * each admitted call. It never calls `leave` for a call that was rejected, or was cancelled while queued.
 */
export interface Stage {
  enter(call: Call): EnterResult;
  leave(call: Call): LeaveResult;

  /**
   * State for the fast path, which avoids allocating a `Call` object for calls that have no options. Null if the stage
   * must see every call.
   */
  readonly fastPath: FastPath | null;
  /**
   * Whether the stage needs to know which `fastPath.permit` a call was admitted with. If so, the permit is copied to
   * `call.stageState` when a call falls back to the slow path.
   */
  readonly givesPermits?: boolean;
  /**
   * Called after a fast-path call succeeds, if `fastPath.heedsSuccess` is set or the fast path was disabled while the
   * call was running.
   */
  onFastPathSuccess?(permit: number): void;
}

/** Represents a call in a stage's queue. */
export interface Waiter {
  /** Removes the cancelled call from the queue. */
  cancel(): void;
}

/** Base class for stages that have no fast path. */
export abstract class SlowPathStage implements Stage {
  readonly fastPath = null;

  abstract enter(call: Call): EnterResult;
  abstract leave(call: Call): LeaveResult;
}

/**
 * The part of a policy's state that decides whether a fast-path call is admitted. All policies share this one shape, so
 * that the executor reads a few monomorphic fields instead of making a megamorphic method call, which costs several
 * nanoseconds.
 */
export class FastPath {
  /**
   * A number given to each admitted call, such as a breaker's epoch. Negative while the fast path is disabled and the
   * policy must see every call.
   */
  permit = 0;
  /** Number of calls in flight. */
  running = 0;
  /** Maximum number of calls in flight. */
  limit = Infinity;
  /** The retry budget that each call deposits into. */
  budget: { deposit(): void } | null = null;
  /** Whether the policy must be notified of successes. */
  heedsSuccess = false;
}
