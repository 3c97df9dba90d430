/** The errors thrown by a member's operations. `outcome` says whether the operation may have taken effect. */

import { PolderError } from '@polder/core/base/internal';
import type { Rejection } from '@polder/core/internal';
import { brandClass } from '@polder/core/internal';
import type { MemberAddresses } from './member-addresses.ts';

/**
 * `notApplied`: the operation certainly had no effect. `unknown`: it may have taken effect, or may do so later (rule
 * R23 in packages/core/src/verification/protocols/zoo/README.md).
 */
export type ErrorOutcome = 'notApplied' | 'unknown';

export class OperationError extends PolderError {
  override readonly name: string = 'OperationError';
  readonly outcome: ErrorOutcome;

  constructor(code: string, outcome: ErrorOutcome, message: string, options?: { cause?: unknown }) {
    super(code, message, options);
    this.outcome = outcome;
  }

  static {
    brandClass(this, 'OperationError');
  }
}

/** This member is not the leader, and nothing was changed (code `NotLeader`). Retry at `leader`, if it is known. */
export class NotLeaderError extends OperationError {
  override readonly name: string = 'NotLeaderError';
  readonly leader: MemberAddresses | null;

  constructor(leader: MemberAddresses | null) {
    const advice = leader === null ? 'No leader is known yet. Try again soon.' : `Ask the leader, ${leader.name}.`;
    super('NotLeader', 'notApplied', `This member is not the leader, so nothing was changed. ${advice}`);
    this.leader = leader;
  }

  static {
    brandClass(this, 'NotLeaderError');
  }
}

export function rejectionError(reason: Rejection, leader: MemberAddresses | null): OperationError {
  switch (reason) {
    case 'NoLeader':
      return new OperationError(
        reason,
        'notApplied',
        'No leader was found in time, so nothing was changed. Try again when a majority of the members is running and connected.',
      );
    case 'NotApplied':
      return new OperationError(reason, 'notApplied', 'The leader changed, so nothing was written. Try again.');
    case 'Overloaded':
      return new OperationError(
        'TooManyRequests',
        'notApplied',
        'Too many requests are waiting, so this one was rejected. Try again later, with lower concurrency.',
      );
    case 'NotLeader':
      return new NotLeaderError(leader);
    case 'ChangeUnderWay':
    case 'InvalidChange':
    case 'LearnerBehind':
      return new OperationError(reason, 'notApplied', 'The membership was not changed.');
    case 'FixedMembership':
      return new OperationError(reason, 'notApplied', 'The members of a cluster that runs PBFT cannot change.');
    case 'Unknown':
      return new OperationError(
        reason,
        'unknown',
        'The operation may or may not take effect. Read the data before you try again.',
      );
  }
}

export function noQuorumError(): OperationError {
  const message = 'This member cannot reach a majority of the members, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}

export function noSpaceError(): OperationError {
  const message =
    'The quota is used up or the disk is full, so nothing was changed. Delete keys, compact the history, or free disk space.';
  return new OperationError('NoSpace', 'notApplied', message);
}

class TimeoutError extends OperationError {
  readonly timeoutMs: number;

  constructor(timeoutMs: number) {
    const effect = 'It may or may not take effect. Read the data before you try again.';
    super('Timeout', 'unknown', `The operation timed out after ${timeoutMs} ms. ${effect}`);
    this.timeoutMs = timeoutMs;
  }
}

export function timeoutError(timeoutMs: number): OperationError {
  return new TimeoutError(Math.max(0, Math.ceil(timeoutMs)));
}

/** Returns the error for an aborted operation. If `hasStarted` is true, its outcome is unknown. */
export function abortError(signal: AbortSignal, hasStarted: boolean): OperationError {
  const message = hasStarted
    ? 'The operation was aborted. It may or may not take effect. Read the data before you try again.'
    : 'The operation was aborted before it began, so nothing was changed.';
  // An abort reason can be any value, not only an `Error`.
  return new OperationError('Aborted', hasStarted ? 'unknown' : 'notApplied', message, {
    cause: signal.reason as unknown,
  });
}

/** Returns the error for an operation in flight when the member stopped. `cause` is null after a normal close. */
export function stoppedInFlightError(cause: Error | null): OperationError {
  const reason = cause === null ? '' : ` (${cause.message})`;
  const message = `This member stopped${reason}. The operation may or may not take effect. Read the data at another member before you try again.`;
  return new OperationError('Unknown', 'unknown', message, cause === null ? undefined : { cause });
}

/** Adapts an operation's error to a read. A read has no effect, so its outcome is never `unknown`. */
export function asReadError(error: OperationError): OperationError {
  if (error.outcome === 'notApplied') return error;
  const limit = error instanceof TimeoutError ? ` within ${error.timeoutMs} ms` : '';
  const message = `The read got no response${limit}. Try again, or ask another member.`;
  return new OperationError(error.code, 'notApplied', message, { cause: error.cause });
}

/** `cause` is the failure that has stopped the member, if any. */
export function stoppingError(cause: Error | null = null): OperationError {
  if (cause !== null)
    return new OperationError(
      'Stopped',
      'notApplied',
      `Nothing was changed, because this member has stopped: ${cause.message}`,
      { cause },
    );
  return new OperationError(
    'Stopped',
    'notApplied',
    'This member is stopping, so nothing was changed. Ask another member.',
  );
}

/** Returns the error for a member that cannot be the target of an operation. */
export function invalidTargetError(code: string, problem: string): OperationError {
  return new OperationError(code, 'notApplied', `${problem}. Name another member that is running.`);
}

/** Also accepts an error of another realm. Under Jest, all of Node's own errors are such. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

export function asError(error: unknown): Error {
  return isError(error) ? error : new Error(String(error));
}
