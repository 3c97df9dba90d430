import type { LocatedCluster } from '../cluster/locate.ts';
import { isMember, type MemberStatus, type RelayedPeer, requestStatus } from '../cluster/member-http.ts';
import { findVoters, probeMembers, UNTIL_QUORUM, type Voters } from '../cluster/probe.ts';
import { formatTable } from '../terminal.ts';
import { escapeSingleLine } from '../visible-text.ts';

/**
 * The state of a member:
 * - `healthy`: it responds and reaches a quorum, itself included.
 * - `partitioned`: it responds but reaches no quorum, so it cannot serve writes or linearizable reads.
 * - `joining`: it is waiting to be added to the cluster.
 * - `failed`: it tells no status, because it is dead, paused or unreachable, or refuses the request.
 */
export type MemberState = 'healthy' | 'partitioned' | 'joining' | 'failed';

/** The members answer at different moments, so those of a busy cluster always differ a little. */
const MAX_LAG_ENTRIES = 1_000;

export interface StatusRow {
  readonly name: string;
  readonly state: MemberState;
  /** A `learner` is a non-voting follower. A `joining` member is waiting to be added. */
  readonly role: string | null;
  readonly term: number | null;
  readonly commit: number | null;
  readonly applied: number | null;
  readonly lastIndex: number | null;
  readonly keys: number | null;
  readonly peersReachable: readonly string[];
  readonly peersRelayed: readonly RelayedPeer[];
  readonly clientUrl: string;
  readonly pid: number | null;
  /** The member's reason for refusing to tell its status, or null. */
  readonly whyRefused: string | null;
  /** Details of the member's out-of-space condition. Null if it has space or is unreachable. */
  readonly whyNoSpace: string | null;
  /** The reason for the member's CORRUPT alarm. Null if it has no such alarm or is unreachable. */
  readonly whyCorrupt: string | null;
  /** What the member waits for, such as its admission or file descriptors. */
  readonly whyWaiting: string | null;
  /** Why the member is far slower than another. */
  readonly whySlow: string | null;
  /** Whether the member knows a leader. */
  readonly hasLeader: boolean;
  /** The error that stopped the member's registers. Null if they work, or if the member is unreachable. */
  readonly registersFailure: string | null;
  /** Why the member's registers reject values. Null if they accept them, or if the member is unreachable. */
  readonly whyRegistersFull: string | null;
  readonly isDiskStalled: boolean;
  /** Whether the end of the member's log was damaged, and it has not caught up with a leader since. */
  readonly isLogSuspect: boolean;
  /** The state-machine version that the cluster has agreed on. Null if the member is unreachable. */
  readonly rulesVersion: number | null;
  /** The version of Polder that the member runs. Null if it is unreachable, or does not tell it. */
  readonly release: string | null;
}

export async function collectStatus(cluster: LocatedCluster) {
  const refusals = new Map<string, string | undefined>();
  const request = async (url: string, signal: AbortSignal): Promise<MemberStatus | null> => {
    const { status, whyRefused } = await requestStatus(url, signal);
    refusals.set(url, whyRefused);
    return status;
  };
  const { responses, timeoutReason } = await probeMembers(cluster, request, UNTIL_QUORUM);
  const voters = findVoters(responses);
  const rows = cluster.members.map((member, index) =>
    toStatusRow(member, responses[index] ?? null, voters, refusals.get(member.url)),
  );
  return { rows, timeoutReason };
}

export function toStatusRow(
  member: LocatedCluster['members'][number],
  status: MemberStatus | null,
  voters: Voters,
  whyRefused: string | null = null,
): StatusRow {
  if (status === null) {
    const unknownFields = { role: null, term: null, commit: null, applied: null, lastIndex: null, keys: null };
    return {
      name: member.name,
      state: 'failed',
      ...unknownFields,
      peersReachable: [],
      peersRelayed: [],
      clientUrl: member.url,
      pid: member.pid,
      whyRefused,
      whyNoSpace: null,
      whyCorrupt: null,
      whyWaiting: null,
      whySlow: null,
      hasLeader: false,
      registersFailure: null,
      whyRegistersFull: null,
      isDiskStalled: false,
      isLogSuspect: false,
      rulesVersion: null,
      release: null,
    };
  }
  const reachableVoters = [status.name, ...status.peersReachable].filter((name) => voters.names.has(name)).length;
  const isJoining = !isMember(status);
  const isNonVoter = status.role === 'follower' && !voters.names.has(status.name);
  return {
    name: status.name,
    state: isJoining ? 'joining' : reachableVoters >= voters.quorum ? 'healthy' : 'partitioned',
    role: isNonVoter ? (isJoining ? 'joining' : 'learner') : status.role,
    term: status.term,
    commit: status.commit,
    applied: status.applied,
    lastIndex: status.lastIndex,
    keys: status.keys,
    peersReachable: status.peersReachable,
    peersRelayed: status.peersRelayed,
    clientUrl: member.url,
    pid: status.pid,
    whyRefused: null,
    whyNoSpace: status.whyNoSpace,
    whyCorrupt: status.whyCorrupt,
    whyWaiting: status.whyWaiting,
    whySlow: status.whySlow,
    hasLeader: Boolean(status.leader),
    registersFailure: status.registersFailure,
    whyRegistersFull: status.whyRegistersFull,
    isDiskStalled: status.isDiskStalled,
    isLogSuspect: status.isLogSuspect,
    rulesVersion: status.rulesVersion,
    release: status.release,
  };
}

/** Explains why a new cluster has no leader yet. Returns null if the cluster has ever elected a leader. */
export function explainMissingLeader(rows: readonly StatusRow[]): string | null {
  const initialMembers = rows.filter(({ state }) => state !== 'failed' && state !== 'joining');
  const isNew =
    initialMembers.length > 0 && initialMembers.every(({ commit, role }) => commit === 0 && role !== 'leader');
  if (!isNew) return null;
  return 'No leader yet. The first start needs every listed member. Start the missing members.';
}

export function formatStatusJson(rows: readonly StatusRow[]): string {
  return JSON.stringify({ members: rows.map((row) => ({ ...row, condition: describeCondition(row, rows) })) });
}

export function formatStatusTable(rows: readonly StatusRow[]): string {
  const logHeaders = ['TERM', 'COMMIT', 'APPLIED', 'LAST INDEX', 'KEYS', 'RULES', 'RELEASE'];
  const headers = ['MEMBER', 'STATE', 'ROLE', ...logHeaders, 'CONNECTED TO', 'CLIENT URL', 'PID'];
  const cell = (value: string | number | null): string => (value === null ? '-' : String(value));
  const table = formatTable(
    headers,
    rows.map((row) => [
      row.name,
      describeCondition(row, rows),
      cell(row.role),
      cell(row.term),
      cell(row.commit),
      cell(row.applied),
      cell(row.lastIndex),
      cell(row.keys),
      cell(row.rulesVersion),
      cell(row.release),
      row.peersReachable.length === 0 ? '-' : row.peersReachable.join(','),
      row.clientUrl,
      cell(row.pid),
    ]),
  );
  const alarms = rows.flatMap(({ name, whyNoSpace, whyCorrupt, whyWaiting, registersFailure, isLogSuspect }) => [
    ...(isLogSuspect ? [`the log of ${name} is suspect: its end was damaged, and it has not caught up yet`] : []),
    ...(registersFailure === null ? [] : [`the registers of ${name} have failed: ${registersFailure}`]),
    ...(whyWaiting === null ? [] : [`${name}: ${whyWaiting}`]),
    ...(whyCorrupt === null ? [] : [`${name} has the alarm CORRUPT: ${whyCorrupt}`]),
    ...(whyNoSpace === null ? [] : [`${name} rejects writes: ${whyNoSpace}`]),
  ]);
  // A member without space has full registers too, and its alarm says so already.
  const fullRegisters = rows.flatMap(({ name, whyRegistersFull, whyNoSpace }) =>
    whyRegistersFull === null || whyNoSpace !== null ? [] : [`the registers of ${name} are full: ${whyRegistersFull}`],
  );
  const slow = rows.flatMap(({ name, whySlow }) => (whySlow === null ? [] : [`${name} is slow: ${whySlow}`]));
  const brokenLinks = rows.flatMap(({ name, peersRelayed }) =>
    peersRelayed.map(
      (peer) => `the link from ${name} to ${peer.name} is broken: relayed through ${peer.relays.join(' and ')}`,
    ),
  );
  const leaderless = findCutOffFromLeader(rows).map(
    ({ name }) =>
      `${name} cannot serve: it has no link and no tunnel to the leader. Check the network, the versions and --tunnels`,
  );
  const refusals = rows.flatMap(({ name, whyRefused }) =>
    whyRefused === null ? [] : [`${name} refuses: ${whyRefused}`],
  );
  const notes = [...refusals, ...alarms, ...fullRegisters, ...slow, ...brokenLinks, ...leaderless];
  return [table, ...notes.map((line) => escapeSingleLine(line))].join('\n');
}

/** Returns the healthy members that do not reach the leader, or none unless exactly one member leads. */
function findCutOffFromLeader(rows: readonly StatusRow[]): StatusRow[] {
  const healthy = rows.filter(({ state }) => state === 'healthy');
  const [leader, rival] = healthy.filter(({ role }) => role === 'leader');
  if (leader === undefined || rival !== undefined) return [];
  return healthy.filter(({ name, peersReachable }) => name !== leader.name && !peersReachable.includes(leader.name));
}

/** Refines `state`, whose values are a public API and must not change. */
function describeCondition(row: StatusRow, rows: readonly StatusRow[]): string {
  const { state, applied, hasLeader, whyNoSpace, whyCorrupt, whySlow, isDiskStalled } = row;
  if (state === 'failed') return row.whyRefused === null ? 'unreachable' : 'refusing';
  if (state !== 'healthy') return state;
  if (whyCorrupt !== null) return 'corrupt';
  // Lack of space is checked first, because a write that waits for free space also looks like a stalled disk.
  if (whyNoSpace !== null) return 'no space';
  if (isDiskStalled) return 'stalled';
  if (!hasLeader || findCutOffFromLeader(rows).includes(row)) return 'no leader';
  if (rows.some((other) => (other.applied ?? 0) > (applied ?? 0) + MAX_LAG_ENTRIES)) return 'behind';
  return whySlow === null ? state : 'slow';
}
