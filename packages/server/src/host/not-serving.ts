/** Errors of a member that runs but cannot serve. Their code is `NoLeader`, after which clients try another member. */
import { OperationError } from '../base/errors.ts';

export const DISK_STALLED = 'the disk of this member has stalled: a write has not completed for several seconds';

export function diskStalled(): OperationError {
  const message = 'The disk of this member has stalled, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}
