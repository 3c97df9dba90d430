import type { LocatedCluster } from '../cluster/locate.ts';
import { type ConfiguredMember, fetchStatus, isLeader, isMember, type MemberStatus } from '../cluster/member-http.ts';
import { probeMembers, UNTIL_LEADER } from '../cluster/probe.ts';
import { quorumAdvice, unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

/**
 * The cluster's membership, as reported by the leader. If there is no leader, the member with the newest configuration
 * is used.
 */
export interface ClusterView {
  readonly members: readonly ConfiguredMember[];
  /** The ID that the next new member will get. */
  readonly nextMemberId: number;
  /** The leader's name or ID, or null if none is known. */
  readonly leader: string | number | null;
  readonly commitIndex: number;
}

export async function fetchClusterView(cluster: LocatedCluster): Promise<ClusterView> {
  const fetchAsUser = (url: string, signal: AbortSignal) => fetchStatus(url, signal, true);
  const { responses: statuses, timeoutReason } = await probeMembers(cluster, fetchAsUser, UNTIL_LEADER);
  const memberStatuses = statuses.filter((status) => status !== null && isMember(status)) as MemberStatus[];
  const bestStatus = memberStatuses.toSorted(
    (a, b) => leaderRank(b) - leaderRank(a) || b.configuration.index - a.configuration.index,
  )[0];
  if (bestStatus === undefined) throw await unreachableError(cluster, timeoutReason);
  if (timeoutReason !== undefined) throw new CommandError(ExitCode.failure, `${timeoutReason}. ${quorumAdvice()}`);
  const { members, configuration, leader, commit } = bestStatus;
  if (members[0]?.clientUrl === undefined) {
    throw new CommandError(
      ExitCode.failure,
      'This cluster requires a login to show the addresses of its members. Add --user NAME --password-file FILE.',
    );
  }
  return { members, nextMemberId: configuration.nextMember, leader, commitIndex: commit };
}

function leaderRank(status: MemberStatus): number {
  return isLeader(status) ? 1 : 0;
}

export function findMember(view: ClusterView, name: string): ConfiguredMember {
  // A member that has not started yet has an ID, but no name.
  const displayName = (member: ConfiguredMember): string => member.name || String(member.id);
  const match = view.members.find((member) => displayName(member) === name);
  if (match !== undefined) return match;
  const names = view.members.map(displayName).join(', ');
  throw new CommandError(ExitCode.failure, `There is no member "${name}". The members are ${names}.`);
}
