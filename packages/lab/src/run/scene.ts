/** A scene is the state of a run at one point in time, in the form that views draw. */
import type { Fault } from '@polder/core/simulation';
import {
  entryKey,
  type Link,
  type LogEntry,
  latestAt,
  type MemberState,
  messagesAt,
  type RecordedMessage,
  type Recording,
} from './recording.ts';
import { replaceUnquoted } from './replace-unquoted.ts';

export interface SceneEntry extends LogEntry {
  readonly isCommitted: boolean;
  /** Whether an injected bug has lost the entry after it was committed. Set by views. */
  readonly isLost?: boolean;
  /** Whether the caption names the entry, so that a shortened log must keep it. Set by views. */
  readonly isNamed?: boolean;
  /** The text to draw instead of `text`. Set by views. */
  readonly label?: string;
}

export interface SceneMember extends Omit<MemberState, 'log'> {
  readonly id: number;
  readonly name: string;
  /** The entries that write something, oldest first. */
  readonly log: readonly SceneEntry[];
  /** The running members that this member can reach in both directions, including itself. */
  readonly reachableIds: readonly number[];
  /** Whether this member is the leader and can reach a quorum. */
  readonly hasQuorum: boolean;
  /** The remaining fraction of the election timeout, from 1 to 0, or null if the timer is not running. */
  readonly timeoutFractionLeft: number | null;
  /** Whether this member is Byzantine and equivocates. */
  readonly isByzantine?: boolean;
  /** If not empty, a label that replaces the member's role in the picture. */
  readonly roleLabel?: string;
  /** A pending write, such as `x=1`, that is not in the current leader's log. */
  readonly pendingWrite?: string;
}

export interface InFlightMessage extends RecordedMessage {
  /** The message's progress, from 0 at the sender to 1 at the receiver. */
  readonly progress: number;
  /** The index of this copy, if the message was duplicated. */
  readonly copyIndex: number;
  readonly isLost: boolean;
  /** Whether the caption names the message, so that it keeps its label wherever it is. Set by views. */
  readonly isNamed?: boolean;
}

/** A client, drawn as a figure beside the circle of replicas. */
export interface SceneClient {
  readonly name: string;
  /** At most 24 characters. Empty for no speech bubble. */
  readonly bubbleText: string;
  /** The bubble's style: `pending` is hollow, `response` dark, `saved` green, and `protests` (a complaint) red. */
  readonly bubbleStyle: 'pending' | 'response' | 'saved' | 'protests';
  /** The member that the client talks to, or 0. */
  readonly member: number;
}

export interface Scene {
  readonly atUs: number;
  /** With Byzantine faults, the quorum can exceed a simple majority. */
  readonly quorumSize: number;
  readonly members: readonly SceneMember[];
  readonly messagesInFlight: readonly InFlightMessage[];
  /** The directed network links that are cut. */
  readonly cuts: readonly Link[];
  /** Whether to show term numbers. By default, they appear only in a wide picture. */
  readonly showsTerms?: boolean;
  /** The member that the picture highlights. */
  readonly highlightedMember?: number;
  /** At most two clients, added by the view. The layout reserves space for them even if the list is empty. */
  readonly clients?: readonly SceneClient[];
}

/** Simulated members are called A, B, C, … in the page and in its URLs. */
export function memberName(member: number): string {
  return String.fromCharCode(64 + member);
}

/** Returns a member's name in a scene. The members of a real cluster have names of their own. */
export function nameIn({ members }: Scene, member: number): string {
  return members.find(({ id }) => id === member)?.name ?? memberName(member);
}

export function isByzantineProtocol({ members }: Scene): boolean {
  return members[0]?.quorumRule?.quorum !== undefined;
}

/** Returns the protocol's word for the number under which a leader is elected. */
export function termName(scene: Scene): 'term' | 'ballot' | 'view' {
  if (isByzantineProtocol(scene)) return 'view';
  return scene.members.some(({ quorumRule }) => quorumRule?.electedBy === 'promise') ? 'ballot' : 'term';
}

/** Replaces member IDs with their display names. */
export function replaceIdsWithNames(text: string): string {
  return replaceUnquoted(text, (part) =>
    part.replace(/\b[Mm]embers? (\d+(?:(?:, | and )\d+)*)/g, (_, numbers: string) =>
      numbers.replace(/\d+/g, (number) => memberName(Number(number))),
    ),
  );
}

/** Caches each list of cut links as a set, because `isCut` is called for every pair of members in every frame. */
const cutSetCache = new WeakMap<readonly Link[], ReadonlySet<number>>();

export function isCut(cuts: readonly Link[], from: number, to: number): boolean {
  if (cuts.length === 0) return false;
  let links = cutSetCache.get(cuts);
  if (links === undefined) {
    links = new Set(cuts.map((link) => linkKey(...link)));
    cutSetCache.set(cuts, links);
  }
  return links.has(linkKey(from, to));
}

function linkKey(from: number, to: number): number {
  return from * 65_536 + to;
}

/** `states` is indexed by member, so its first element is unused. */
function runningIds(states: readonly (MemberState | null)[]): number[] {
  return states.flatMap((state, id) => (state?.up === true ? [id] : []));
}

/** Caches the peers that each member can reach, keyed by the list of cut links. Most frames repeat the same query. */
const reachCache = new WeakMap<
  readonly Link[],
  { readonly running: string; readonly byMember: Map<number, readonly number[]> }
>();

/** Returns a function that lists the running members with which a member can exchange messages, including itself. */
function createReachLookup(running: readonly number[], cuts: readonly Link[]): (member: number) => readonly number[] {
  if (cuts.length === 0) return () => running;
  const runningKey = running.join();
  let cached = reachCache.get(cuts);
  if (cached?.running !== runningKey) {
    cached = { running: runningKey, byMember: new Map() };
    reachCache.set(cuts, cached);
  }
  const { byMember } = cached;
  return (member) => {
    let reachable = byMember.get(member);
    if (reachable === undefined) {
      reachable = running.filter(
        (other) => other === member || (!isCut(cuts, member, other) && !isCut(cuts, other, member)),
      );
      byMember.set(member, reachable);
    }
    return reachable;
  };
}

/**
 * Whether this leader reaches a quorum that has not moved on to a newer term. `states` is indexed by member. Only a
 * cluster with an injected bug can have two disjoint quorums, and thus two such leaders.
 */
export function leadsQuorum(states: readonly (MemberState | null)[], cuts: readonly Link[], leader: number): boolean {
  const leaderState = states[leader];
  if (leaderState?.up !== true || leaderState.paused || leaderState.role !== 'leader') return false;
  const reachableFrom = createReachLookup(runningIds(states), cuts);
  const reachableIds = reachableFrom(leader).filter((id) => (states[id]?.term ?? 0) <= leaderState.term);
  const { voters } = leaderState.membership ?? { voters: [states.flatMap((_, id) => (id === 0 ? [] : [id]))] };
  if (reachableIds.length < (leaderState.quorumRule?.quorum ?? 0)) return false;
  return voters.every((group) => group.filter((id) => reachableIds.includes(id)).length * 2 > group.length);
}

/** Returns the leader that reaches a quorum; if there are several, the one with the highest term. */
export function findLeader({ members }: Scene): SceneMember | null {
  const leaders = members.filter(({ hasQuorum }) => hasQuorum).sort((a, b) => b.term - a.term);
  return leaders[0] ?? null;
}

/** Returns the scene at this time. Lost messages stay visible for `lingerUs`. */
export function sceneAt(recording: Recording, atUs: number, lingerUs: number): Scene {
  const cuts = latestAt(recording.partitions, atUs)?.links ?? [];
  const states = recording.members.map((each) => latestAt(each, atUs));
  const voterCount =
    states.find((state) => state?.role === 'leader')?.membership?.voters[0]?.length ?? recording.memberCount;
  const quorumSize = states[1]?.quorumRule?.quorum ?? Math.floor(voterCount / 2) + 1;
  const committed = committedEntries(states);
  const reachableFrom = createReachLookup(runningIds(states), cuts);
  const members = states.flatMap((state, id) => {
    if (state === null) return [];
    return {
      ...state,
      id,
      name: memberName(id),
      log: state.log
        .filter(({ text }) => text !== '')
        .map((entry) => ({ ...entry, isCommitted: committed.has(entryKey(entry)) })),
      reachableIds: reachableFrom(id),
      hasQuorum: leadsQuorum(states, cuts, id),
      roleLabel: nonVoterLabel(state, id),
      timeoutFractionLeft:
        state.up && state.role !== 'leader' && isVoter(state, id) ? timeoutLeftAt(recording, id, atUs) : null,
      isByzantine: isByzantine(recording, id, atUs),
    };
  });
  return {
    atUs,
    quorumSize,
    members,
    messagesInFlight: messagesAt(recording, atUs, lingerUs).flatMap((each) => copiesAt(each, atUs)),
    cuts,
  };
}

/** Whether the member is Byzantine at this time. A restart makes it honest again. */
function isByzantine({ faults }: Recording, member: number, atUs: number): boolean {
  const isEquivocation = (fault: Fault): boolean => fault.type === 'control' && fault.command.type === 'equivocate';
  const latestFault = faults.findLast(({ atUs: sinceUs, fault }) => {
    return (
      sinceUs <= atUs &&
      'member' in fault &&
      fault.member === member &&
      (fault.type === 'crash' || isEquivocation(fault))
    );
  });
  return latestFault !== undefined && isEquivocation(latestFault.fault);
}

/**
 * Returns the entries that any member considers committed. With an injected bug, two of them may have the same index.
 */
function committedEntries(states: readonly (MemberState | null)[]): ReadonlySet<string> {
  const committed = new Set<string>();
  for (const state of states) {
    for (const entry of state?.log ?? []) if (entry.index <= (state?.commitIndex ?? 0)) committed.add(entryKey(entry));
  }
  return committed;
}

/** Whether the member is a voter. Non-voters never start an election. */
function isVoter({ membership }: MemberState, id: number): boolean {
  return membership?.voters.some((group) => group.includes(id)) ?? true;
}

function nonVoterLabel(state: MemberState, id: number): string {
  if (!state.up || isVoter(state, id)) return '';
  return state.membership?.learners.includes(id) === true ? 'learner' : 'not a member';
}

function timeoutLeftAt(recording: Recording, member: number, atUs: number): number | null {
  const timer = latestAt(recording.timers[member] ?? [], atUs);
  if (timer === null || !Number.isFinite(timer.deadlineUs)) return null;
  const timeoutUs = timer.deadlineUs - timer.atUs;
  return timeoutUs <= 0 ? 0 : Math.max(0, Math.min(1, (timer.deadlineUs - atUs) / timeoutUs));
}

function copiesAt(message: RecordedMessage, atUs: number): InFlightMessage[] {
  const { sentUs, arrivesUs, lost, rescheduledAt } = message;
  const start = rescheduledAt !== null && atUs >= rescheduledAt.atUs ? rescheduledAt : { atUs: sentUs, progress: 0 };
  const progressTo = (end: { readonly atUs: number; readonly progress: number }): number => {
    const elapsedFraction = (atUs - start.atUs) / Math.max(1, end.atUs - start.atUs);
    return start.progress + (end.progress - start.progress) * Math.min(1, elapsedFraction);
  };
  if (lost !== null) return [{ ...message, copyIndex: 0, isLost: atUs >= lost.atUs, progress: progressTo(lost) }];
  return arrivesUs.flatMap((arriveUs, copyIndex) =>
    atUs < arriveUs
      ? [{ ...message, copyIndex, isLost: false, progress: progressTo({ atUs: arriveUs, progress: 1 }) }]
      : [],
  );
}
