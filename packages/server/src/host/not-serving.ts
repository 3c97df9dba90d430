/**
 * Errors of a member that is running but cannot serve. Their code is `NoLeader`, which makes clients try another
 * member.
 */

import type { DriverStatus, Rejection } from '@polder/core/internal';
import { noQuorumError, OperationError, rejectionError } from '../base/errors.ts';
import type { MemberAddresses } from '../base/member-addresses.ts';
import type { DiskShortage } from '../storage/disk/shortage-retrier.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';
import { PARTLY_RESTORED_MESSAGE, type RestoreGuard } from './membership/restore-guard.ts';
import type { HostOptions } from './options.ts';
import type { PeerLinks } from './peer-links.ts';

export interface MemberState {
  readonly options: Pick<HostOptions, 'members' | 'self'>;
  readonly links: Pick<PeerLinks, 'reachable'>;
  readonly restoreGuard: RestoreGuard;
  readonly clusterMembers: ClusterMembers;
  readonly diskShortage: DiskShortage | null;
  status(): DriverStatus;
  leader(): MemberAddresses | null;
}

export const DISK_STALLED_MESSAGE =
  'the disk of this member has stalled: a write has not completed for several seconds';

const STALL_CAUSES = {
  noSpace: 'The disk of this member is full',
  noResources: 'This member has run out of file descriptors or memory',
  unknown: 'The disk of this member has stalled',
};

export const REPAIRING_MESSAGE = 'the data of this member is damaged, and is being repaired from the leader';

const SUSPECT_LOG_MESSAGE =
  "There is no leader, and the end of this member's log was truncated, so its vote counts only if every voter votes. " +
  'Start all members. If one is lost for good, see --trust-log.';

export const FIRST_START_HINT =
  'the first start of a cluster needs every listed member. A joining member waits until it is added';

/** The error of a new member that cannot vote yet, because too few peers have registered its data directory. */
function unregisteredError({ options, links }: MemberState): OperationError {
  const missing = options.members.filter(({ id }) => id !== options.self.id && !links.reachable().includes(id));
  const names = missing.map(({ name }) => name).join(', ') || 'the other members';
  const message = `There is no leader yet, so nothing was changed. Start ${names}: ${FIRST_START_HINT}.`;
  return new OperationError('NoLeader', 'notApplied', message);
}

export function repairingError(): OperationError {
  const message = 'This member is repairing its damaged data, so nothing was changed. Ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}

export function indexingError(): OperationError {
  const message = 'This member is still indexing its data after a start. Try again, or ask another member.';
  return new OperationError('NoLeader', 'notApplied', message);
}

/**
 * The driver also rejects requests with `NoLeader` during a repair or a disk stall. Returns an error that names that
 * cause, or null if neither applies.
 */
function findNotServingError(member: MemberState): OperationError | null {
  const { isRepairing, isDiskStalled } = member.status();
  if (isRepairing) return repairingError();
  if (!isDiskStalled) return null;
  const message = `${STALL_CAUSES[member.diskShortage?.type ?? 'unknown']}, so nothing was changed. Ask another member.`;
  return new OperationError('NoLeader', 'notApplied', message);
}

/** Returns the most specific error for a request that the driver rejected. */
export function explainRejection(member: MemberState, reason: Rejection): OperationError {
  const notServingError = reason === 'NoLeader' ? findNotServingError(member) : null;
  return notServingError ?? explainError(member, rejectionError(reason, member.leader()));
}

/** Returns the most specific error for a request to a member that has no quorum. */
export function explainNoQuorum(member: MemberState): OperationError {
  return explainError(member, noQuorumError());
}

/** Replaces an error if its real cause is a partial restore, or that the member is not yet registered or added. */
function explainError(member: MemberState, error: OperationError): OperationError {
  if (member.restoreGuard.isWaiting) return new OperationError(error.code, error.outcome, PARTLY_RESTORED_MESSAGE);
  const { registered, cluster } = member.status();
  const isUnregistered = error.code === 'NoLeader' && (!registered || (member.clusterMembers.isFixed && cluster === 0));
  return member.clusterMembers.explainError(isUnregistered ? unregisteredError(member) : error);
}

export function explainWaiting(member: MemberState): string | null {
  const { restoreGuard, clusterMembers, diskShortage } = member;
  // A lack of space has its own alarm.
  if (diskShortage?.type === 'noResources') return diskShortage.reason;
  if (restoreGuard.isWaiting) return PARTLY_RESTORED_MESSAGE;
  return clusterMembers.whyWaiting ?? (member.status().isLogSuspect === true ? SUSPECT_LOG_MESSAGE : null);
}
