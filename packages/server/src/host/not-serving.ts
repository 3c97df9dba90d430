/**
 * Errors of a member that is running but cannot serve. Their code is `NoLeader`, which makes clients try another
 * member.
 */
import type { DriverStatus } from '@polder/core';
import { OperationError } from '../base/errors.ts';

export const DISK_STALLED_MESSAGE =
  'the disk of this member has stalled: a write has not completed for several seconds';

export const REPAIRING_MESSAGE = 'the data of this member is damaged, and is being repaired from the leader';

export const FIRST_START_HINT =
  'the first start of a cluster needs 3 of 3 members, or 4 of 5. A joining member waits until it is added';

/** The error of a new member that cannot vote yet, because too few peers have registered its data directory. */
export function unregisteredError(): OperationError {
  const message = `There is no leader yet, so nothing was changed. Start the other members: ${FIRST_START_HINT}.`;
  return new OperationError('NoLeader', 'notApplied', message);
}

export function repairingError(): OperationError {
  const message = 'This member is repairing its damaged data, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}

/**
 * The driver also rejects requests with `NoLeader` during a repair or a disk stall. Returns an error that names that
 * cause, or null if neither applies.
 */
export function findNotServingError({ isRepairing, isDiskStalled }: DriverStatus): OperationError | null {
  if (isRepairing) return repairingError();
  if (!isDiskStalled) return null;
  const message = 'The disk of this member has stalled, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}
