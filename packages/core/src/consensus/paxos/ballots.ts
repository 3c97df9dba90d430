/**
 * Assigns ballot numbers to members: "Different proposers choose their numbers from disjoint sets of numbers" ("Paxos
 * Made Simple" §2.5). Ballots start at 1, and 0 means "none". Let S = FIRST_FIXED_OWNER_BALLOT.
 *
 * - Below S, the p-th of n members owns p, p + n, p + 2n, … This works only while the membership is fixed.
 * - From S on, member m owns S + m + k * BALLOT_STRIDE, whatever the membership. These are the fixed-owner ballots.
 *
 * A cluster begins with ballots below S, as Polder's first release does. Membership changes happen only in fixed-owner
 * ballots. A member that knows of a change has therefore promised a ballot of at least S, and never again picks one
 * below S. So ballots below S are only ever assigned by the initial membership.
 */
import { assert, defined } from '../../base/assert.ts';

export const FIRST_FIXED_OWNER_BALLOT = 2 ** 24;
const BALLOT_STRIDE = 2 ** 16;
export const MAX_MEMBER_ID = BALLOT_STRIDE - 1;

/**
 * Returns `member`'s lowest ballot above `ballot`. The ballots below `FIRST_FIXED_OWNER_BALLOT` are divided among
 * `initialMembers`.
 */
export function ballotAbove(ballot: number, member: number, initialMembers: readonly number[]): number {
  if (ballot >= FIRST_FIXED_OWNER_BALLOT)
    return FIRST_FIXED_OWNER_BALLOT + nextInSeries(ballot - FIRST_FIXED_OWNER_BALLOT, member, BALLOT_STRIDE);
  const position = initialMembers.indexOf(member) + 1;
  assert(position > 0, 'only members have ballots');
  return nextInSeries(ballot, position, initialMembers.length);
}

function nextInSeries(ballot: number, position: number, period: number): number {
  const next = Math.floor(ballot / period) * period + position;
  return next > ballot ? next : next + period;
}

/** Returns the member that owns the ballot, or 0 if that depends on a membership that is not known yet. */
export function ownerOf(ballot: number, members: readonly number[]): number {
  assert(ballot > 0, 'ballot 0 has no owner');
  if (ballot >= FIRST_FIXED_OWNER_BALLOT) return (ballot - FIRST_FIXED_OWNER_BALLOT) % BALLOT_STRIDE;
  if (members.length === 0) return 0;
  return defined(members[(ballot - 1) % members.length], 'each ballot has an owner');
}
