/** The errors of operations on registers. */

import { brandClass } from '@polder/core/internal';
import type { FailureCode } from '@polder/core/registers';
import { type ErrorOutcome, OperationError } from '../base/errors.ts';

/** `Stopped`: the member is closing. `NotServed`: it has no registers. `NoSpace`: its quota is exhausted. */
export type RegisterErrorCode = FailureCode | 'Stopped' | 'NotServed' | 'NoSpace';

/**
 * If `outcome` is `notApplied`, nothing was changed. If it is `unknown`, the operation may have taken effect, or may do
 * so later. A write at the `strong` level can be retried with its `tag`. Such a retry is idempotent, and does not
 * overwrite later writes.
 */
export class RegisterError extends OperationError {
  declare readonly code: RegisterErrorCode;
  override readonly name: string = 'RegisterError';
  /** The IDs of the members that took part in the request. */
  readonly reached: readonly number[];
  /** The tag with which to retry a write whose outcome is unknown, or null if it cannot be retried that way. */
  readonly tag: string | null;
  /** The message without its sentences about the outcome. */
  readonly reason: string;

  constructor(
    code: RegisterErrorCode,
    outcome: ErrorOutcome,
    { message, reached = [], tag = null }: Partial<Pick<RegisterError, 'message' | 'reached' | 'tag'>> = {},
  ) {
    const outcomeText = outcome === 'notApplied' ? 'Nothing was changed.' : 'The request may or may not take effect.';
    const retryHint =
      tag === null ? '' : ` To retry the write without applying it twice, send it as a strong write with tag ${tag}.`;
    const reason = describeError(code, message);
    super(code, outcome, `${reason} ${outcomeText}${retryHint}`);
    this.reached = reached;
    this.tag = tag;
    this.reason = reason;
  }

  static {
    brandClass(this, 'RegisterError');
  }
}

export function invalidRequest(message: string): RegisterError {
  return new RegisterError('InvalidRequest', 'notApplied', { message });
}

function describeError(code: RegisterErrorCode, detail: string | undefined): string {
  if (detail === undefined) return adviceFor(code);
  return code === 'InvalidRequest' ? `Invalid request: ${detail}.` : detail;
}

export function adviceFor(code: RegisterErrorCode): string {
  switch (code) {
    case 'NoMajority':
      return 'Too few members responded in time. Ask another member, or accept a weaker level (degradeTo).';
    case 'Contended':
      return 'Other writes of the key interfered. Try again.';
    case 'BehindToken':
      return 'This member lacks writes that the session has seen. Try again, or ask the member that served the session before.';
    case 'NotJoined':
      return 'This member is still joining: it has not heard from enough members within the time limit. Check that they are running and can reach it, or raise the timeout.';
    case 'ClockDrift':
      return 'The clock of this member differs too much from most others, or is behind its own log. Set the clock, or ask another member.';
    case 'LevelRefused':
      return 'Keys with this prefix accept only strong writes. Use the level strong.';
    case 'SiblingsOnly':
      return 'Keys with this prefix keep concurrent values. Read and write them as siblings, at level eventual or causal. A write needs the context of a read, or an empty context.';
    case 'NoSiblings':
      return 'This key keeps only its latest value. Read and write it without siblings.';
    case 'SiblingLimit':
      return 'The key has the maximum number of concurrent values. Read them, and write a merged value with the context of that read.';
    case 'MalformedContext':
      return 'The context is damaged, or belongs to another key or cluster. Read the key again, and use the new context.';
    case 'MalformedToken':
      return 'The session token is damaged. Use the token unchanged, or start a new session without one.';
    case 'ForeignToken':
      return 'The session token belongs to another cluster. Start a new session, with an empty token.';
    case 'InvalidRequest':
      return 'The request is invalid. Limits: 4,096 bytes for a key, 1 MiB for a value, 10,000 entries for a range. A tag needs a strong write without degradeTo.';
    case 'TimedOut':
      return 'The request timed out.';
    case 'Cancelled':
      return 'The request was cancelled.';
    case 'Starting':
      return 'This member is still reading its log. Try again soon.';
    case 'TooLate':
      return 'The retried write was deleted in the meantime. Read the key before you write again.';
    case 'TagMismatch':
      return 'This tag belongs to another value. A tag only retries the same write: for compare-and-set, use the key-value store.';
    case 'BucketMismatch':
      return 'A key was written while its prefix had another siblings setting. Restore the earlier buckets, or delete the key at level eventual.';
    case 'Stopped':
      return 'This member is stopping. Ask another one.';
    case 'NotServed':
      return 'This member has no registers yet. It gets them after it joins the cluster. Until then, ask another member.';
    case 'Failed':
      return 'The registers of this member have failed. Ask another member, and check the log of this member.';
    case 'NoSpace':
      return 'The quota of this member is used up, or its disk is full. Ask another member, or free disk space.';
    default:
      return code satisfies never;
  }
}

/** Why a member is not ready until it has opened its registers. */
export const NOT_OPEN_REASON = 'the registers are not open yet';
