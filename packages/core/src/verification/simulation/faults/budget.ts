/**
 * The fault budget. A committed entry may be stored on only a majority, and at least one copy must survive. A run
 * therefore damages the disks of at most a minority of the members. Within the budget, every violation is a bug. Beyond
 * it, violations and stopped members are expected.
 */
import type { MemberGroup } from '../protocol.ts';
import { FAULTS, type Fault } from './fault.ts';

/** Limits on the damage that faults may do in one run. */
export interface FaultBudget {
  /** Maximum number of members whose disks may be damaged in a run. */
  readonly damagedMembers: number;
  /** The largest drift of any clock, in parts per million, in either direction. */
  readonly driftPpm: number;
}

/** Returns the default budget for a cluster of this size. */
export function defaultFaultBudget(members: number, maxDamagedMembers = Math.floor((members - 1) / 2)): FaultBudget {
  return { damagedMembers: maxDamagedMembers, driftPpm: 500 };
}

/** The damage that a run has done so far. */
export interface DamageSoFar {
  readonly damagedMembers: ReadonlySet<number>;
  /**
   * Whether every member has been ready at least once. Until then, no disk may be damaged (see `MemberStatus.ready`).
   */
  readonly haveAllBeenReady: boolean;
}

/** Whether a fault stays within the budget. */
export function isWithinBudget(
  budget: FaultBudget,
  { damagedMembers, haveAllBeenReady }: DamageSoFar,
  fault: Fault,
  groups: readonly MemberGroup[] = [],
): boolean {
  if (fault.type === 'clock') return Math.abs(fault.driftPpm) <= budget.driftPpm;
  if (FAULTS[fault.type].costs === 'nothing' || !('member' in fault)) return true;
  if (!haveAllBeenReady) return false;
  if (damagedMembers.has(fault.member)) return true;
  const keepsMajority = ({ members, needsMajority = false }: MemberGroup): boolean =>
    !needsMajority || 2 * members.filter((id) => id === fault.member || damagedMembers.has(id)).length < members.length;
  return damagedMembers.size < budget.damagedMembers && groups.every(keepsMajority);
}
