/**
 * Errors of a member that is running but cannot serve. Their code is `NoLeader`, which makes clients try another
 * member.
 */
import type { DriverStatus } from '@polder/core';
import { OperationError } from '../base/errors.ts';

export const DISK_STALLED_MESSAGE =
  'the disk of this member has stalled: a write has not completed for several seconds';

export const REPAIRING_MESSAGE = 'the data of this member is damaged, and is being repaired from the leader';

export function repairingError(): OperationError {
  const message = 'This member is repairing its damaged data, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}

/**
 * Returns an error that explains why the driver rejected a request with `NoLeader`, or null if there really is no
 * leader.
 */
export function findNotServingError({ isRepairing, isDiskStalled }: DriverStatus): OperationError | null {
  if (isRepairing) return repairingError();
  if (!isDiskStalled) return null;
  const message = 'The disk of this member has stalled, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}
