/** Converts the members' statuses to the state that the page shows. */

import type { LiveMember, LiveRole, LiveState } from '@polder/lab/live-api.d.ts';
import type { LocatedCluster } from '../../cluster/locate.ts';
import { isMember, type MemberStatus } from '../../cluster/member-http.ts';
import { findVoters } from '../../cluster/probe.ts';

export interface Observation {
  readonly members: readonly LiveMember[];
  readonly cuts: LiveState['cuts'];
  readonly quorum: number;
}

/** `statuses` is in the order of `members`, with null for no response. `lastStatuses` is keyed by URL. */
export function buildObservation(
  { local, members }: LocatedCluster,
  statuses: readonly (MemberStatus | null)[],
  lastStatuses: ReadonlyMap<string, MemberStatus>,
  roundTripMs: (leader: string, member: string) => number | null,
): Observation {
  const names = members.map(({ name, url }) => lastStatuses.get(url)?.name ?? name);
  const memberNumberOf = (name: string | number | null): number => names.indexOf(String(name)) + 1;
  // Only a learner may be left to answer, or nobody, so the last statuses count too.
  const voters = findVoters([...statuses, ...lastStatuses.values()]);
  const terms = statuses.map((status) => (status?.role === 'leader' ? status.term : -1));
  const leaderUrl = members[terms.indexOf(Math.max(0, ...terms))]?.url ?? '';
  return {
    quorum: voters.quorum,
    cuts: findCuts(statuses, memberNumberOf),
    members: members.map(({ url, pid }, i) => {
      const status = statuses[i] ?? null;
      const lastStatus = lastStatuses.get(url);
      const isVoter = voters.names.size === 0 || voters.names.has(names[i] as string);
      return {
        name: names[i] as string,
        address: URL.parse(url)?.host ?? '',
        role: status === null ? null : toLiveRole(status, isVoter),
        isRunning: status !== null || (local === null ? null : pid !== null),
        isVoter,
        term: lastStatus?.term ?? 0,
        leader: memberNumberOf(status?.leader ?? null),
        commit: lastStatus?.commit ?? 0,
        applied: lastStatus?.applied ?? 0,
        lastIndex: lastStatus?.lastIndex ?? 0,
        keys: lastStatus?.keys ?? 0,
        reaches:
          status === null ? [] : [i + 1, ...status.peersReachable.map(memberNumberOf).filter((index) => index > 0)],
        relayed: (status?.peersRelayed ?? []).map(({ name }) => memberNumberOf(name)),
        whyNoSpace: status?.whyNoSpace ?? null,
        roundTripMs: roundTripMs(leaderUrl, url),
      };
    }),
  };
}

/**
 * Returns the leader that a quorum of voters follows, or null. A leader that is too busy to respond to the lab's
 * server is assumed to follow itself. A member that has never responded (term 0) may be hidden from that server, and is
 * assumed to follow the leader of a member that reaches it.
 */
export function findLeader(
  members: readonly LiveMember[],
  quorum: number,
): { readonly name: string; readonly term: number } | null {
  for (const { leader, term, reaches } of members) {
    if (leader === 0) continue;
    const followers = members.filter((member, i) =>
      member.role === null
        ? i + 1 === leader || (member.term === 0 && reaches.includes(i + 1))
        : member.leader === leader && member.term === term,
    );
    if (followers.filter(({ isVoter }) => isVoter).length >= quorum)
      return { name: members[leader - 1]?.name ?? '', term };
  }
  return null;
}

function toLiveRole(status: MemberStatus, isVoter: boolean): LiveRole {
  if (!isMember(status)) return 'joining';
  return status.role === 'follower' && !isVoter ? 'learner' : (status.role as LiveRole);
}

/** Returns the cut links. A link is cut if either end blocks it. Faults have the form `m2 out block`. */
function findCuts(
  statuses: readonly (MemberStatus | null)[],
  memberNumberOf: (name: string) => number,
): LiveState['cuts'] {
  const cuts = new Map<string, readonly [number, number]>();
  for (const [i, status] of statuses.entries()) {
    for (const fault of status?.faults ?? []) {
      const [, peer = '', direction] = /^(.+) (in|out) block$/.exec(String(fault)) ?? [];
      const other = memberNumberOf(peer);
      if (other === 0) continue;
      const link = direction === 'out' ? ([i + 1, other] as const) : ([other, i + 1] as const);
      cuts.set(link.join(), link);
    }
  }
  return [...cuts.values()];
}
