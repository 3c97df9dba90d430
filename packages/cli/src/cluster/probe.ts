/** Asks all members at once. A command waits for a busy member only if it cannot go on without that member. */
import { DEFAULT_TIMEOUT_MS, type LocatedCluster } from './locate.ts';
import { fetchStatus, isLeader, isMember, knowsLeader, type MemberStatus } from './member-http.ts';

/** How long the remaining members get to respond once the responses are sufficient. */
const GRACE_MS = 1_000;

/** One response for each member, in the cluster's order. Null stands for a failed or unanswered request. */
type Responses<Response> = readonly (Response | null)[];
type Statuses = Responses<MemberStatus>;

interface ProbeGoal<Response> {
  /** Whether the command can go on without the remaining members. This starts the grace period. */
  readonly isSufficient?: (responses: Responses<Response>) => boolean;
  /** Whether the remaining members cannot change the result. This ends the probe. */
  readonly isConclusive?: (responses: Responses<Response>) => boolean;
}

export interface ProbeResult<Response> {
  readonly responses: Responses<Response>;
  /** The names of the members whose requests were still pending. Unlike a stopped member, these may only be busy. */
  readonly silentMembers: readonly string[];
  /** Set if the time limit expired before the goal was met. */
  readonly timeoutReason: string | undefined;
}

/**
 * Ends when the goal is met, all requests have ended, or the cluster's time limit expires. `request` must resolve with
 * null if it fails or its signal aborts.
 */
export async function probeMembers<Response>(
  { members, timeoutMs: limitMs = DEFAULT_TIMEOUT_MS }: LocatedCluster,
  request: (url: string, signal: AbortSignal) => Promise<Response | null>,
  { isSufficient, isConclusive }: ProbeGoal<Response>,
): Promise<ProbeResult<Response>> {
  // A very short limit is meant for the command's request, and must not make healthy members look silent.
  const timeoutMs = Math.max(limitMs, GRACE_MS);
  const responses: (Response | null)[] = members.map(() => null);
  const pending = new Set(members);
  const controller = new AbortController();
  const stop = (): void => controller.abort();
  const timer = setTimeout(stop, timeoutMs);
  let graceTimer: NodeJS.Timeout | undefined;
  try {
    await Promise.all(
      members.map(async (member, index) => {
        const response = await request(member.url, controller.signal);
        if (controller.signal.aborted) return;
        responses[index] = response;
        pending.delete(member);
        if (isConclusive?.(responses)) stop();
        else if (isSufficient?.(responses)) graceTimer ??= setTimeout(stop, GRACE_MS);
      }),
    );
  } finally {
    clearTimeout(timer);
    clearTimeout(graceTimer);
  }
  const silentMembers = [...pending].map(({ name }) => name);
  const isTimedOut = pending.size > 0 && graceTimer === undefined && !isConclusive?.(responses);
  const timeoutReason = isTimedOut ? `${silentMembers.join(', ')} did not respond within ${timeoutMs} ms` : undefined;
  return { responses, silentMembers, timeoutReason };
}

export interface Voters {
  readonly names: ReadonlySet<string>;
  /** How many of them must agree on a write. */
  readonly quorum: number;
}

/** Returns the voters of the newest configuration that any member knows. */
export function findVoters(statuses: Statuses): Voters {
  const members = statuses.filter((status) => status !== null).filter(isMember);
  const [newest] = members.toSorted((a, b) => b.configuration.index - a.configuration.index);
  const names = new Set((newest?.members ?? []).filter(({ isLearner }) => !isLearner).map(({ name }) => name));
  return { names, quorum: newest?.quorum ?? 1 };
}

function hasQuorumResponded(statuses: Statuses): boolean {
  const { names, quorum } = findVoters(statuses);
  return [...names].filter((name) => statuses.some((status) => status?.name === name)).length >= quorum;
}

function countSpareVoters(statuses: Statuses): number {
  const { names, quorum } = findVoters(statuses);
  return names.size - quorum;
}

export const hasAnyResponse = (responses: Responses<unknown>): boolean => responses.some((each) => each !== null);

/** Waits until the members that have not responded are too few to block a quorum. */
export const UNTIL_QUORUM: ProbeGoal<MemberStatus> = {
  // The second condition is for --endpoints, which may list only some of the voters.
  isSufficient: (statuses) =>
    hasQuorumResponded(statuses) || statuses.filter((status) => status === null).length <= countSpareVoters(statuses),
};

/** Like `UNTIL_QUORUM`, but skips the grace period if a leader has responded and a quorum is in its term. */
export const UNTIL_LEADER: ProbeGoal<MemberStatus> = {
  ...UNTIL_QUORUM,
  isConclusive: (statuses) =>
    statuses
      .filter(isLeader)
      .some((leader) => hasQuorumResponded(statuses.filter((each) => each?.term === leader?.term))),
};

/** Returns the members' URLs: the leader's first, then those of members that know a leader, then the others. */
export async function rankMemberUrls(cluster: LocatedCluster): Promise<string[]> {
  const { responses } = await probeMembers(cluster, fetchStatus, UNTIL_LEADER);
  const ranked = cluster.members.map(({ url }, index) => {
    const status = responses[index] ?? null;
    return { url, rank: status === null ? 3 : isLeader(status) ? 0 : knowsLeader(status) ? 1 : 2 };
  });
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ url }) => url);
}
