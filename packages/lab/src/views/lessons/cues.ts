/**
 * Defines cues (the actions and waits in a lesson's script) and queries on a scene (the cluster's state at one time).
 * The lessons are for beginners, so their text says "replica" for a member and "saved" for committed.
 */
import { linksIsolating } from '../../ring/partition.ts';
import type { MemberChanges } from '../../run/changes.ts';
import type { RecordedMessage, Recording, TimelineMarker } from '../../run/recording.ts';
import { memberName, type Scene, type SceneMember, sceneAt } from '../../run/scene.ts';
import type { Cue, Observation } from './lesson.ts';

export const stop = (member: number): Cue => ({ type: 'change', change: { type: 'stop', member } });
export const start = (member: number): Cue => ({ type: 'change', change: { type: 'start', member } });
export const write = (member: number, value: number): Cue => ({
  type: 'change',
  change: { type: 'write', member, value },
});
export const read = (member: number): Cue => ({ type: 'change', change: { type: 'read', member } });
/** Makes a member's clock run at this percentage of real time. */
export const slowClock = (member: number, percent: number): Cue => ({
  type: 'change',
  change: { type: 'clock', member, percent },
});
/** Asks the leader to apply these changes as one membership change. */
export const changeMembers = (leader: number, changes: Partial<MemberChanges>): Cue => ({
  type: 'change',
  change: { type: 'members', member: leader, add: [], promote: [], remove: [], ...changes },
});
export const untilRunsDiverge: Cue = { type: 'difference' };
export const wait = (ms: number): Cue => ({ type: 'wait', ms });

/** Partitions the members in `group` from the rest of the cluster. */
export const cutOff = (group: readonly number[], memberCount: number): Cue => ({
  type: 'change',
  change: { type: 'cut', links: linksIsolating(group, memberCount) },
});
export const heal: Cue = { type: 'change', change: { type: 'cut', links: [] } };

function untilMarker(name: string, predicate: (marker: TimelineMarker) => boolean): Cue {
  const find: Extract<Cue, { type: 'event' }>['find'] = (recording, afterUs) =>
    recording.markers.find((each) => each.atUs > afterUs && predicate(each))?.atUs ?? null;
  return { type: 'event', name, find };
}

export const untilElectionStarts = untilMarker('a replica asks for votes', ({ type }) => type === 'election');
export const untilAnyElected = untilMarker('a leader is elected', ({ type }) => type === 'elected');
export const untilElected = (member: number): Cue =>
  untilMarker(`${memberName(member)} is elected`, (each) => each.type === 'elected' && each.member === member);
export const untilSaved = (value: number): Cue =>
  untilMarker(`x = ${value} is saved`, ({ type, text }) => type === 'saved' && text === `x=${value}`);

/** Waits until the scene satisfies `predicate`. `name` describes the condition. */
export function until(name: string, predicate: (scene: Scene) => boolean): Cue {
  return { type: 'event', name, find: (recording, afterUs) => findFirstMatch(recording, afterUs, predicate) };
}

/** Waits until this voter sends its vote to the candidate. */
export function untilVoteSent(voter: number, candidate: number): Cue {
  const find = ({ messages }: Recording, afterUs: number): number | null =>
    messages.find(
      ({ from, to, label, sentUs }) => from === voter && to === candidate && label === 'yes' && sentUs > afterUs,
    )?.sentUs ?? null;
  return { type: 'event', name: `${memberName(voter)} votes for ${memberName(candidate)}`, find };
}

/** Waits until these followers' acknowledgements have reached the leader. */
export function untilAcknowledged(leader: number, followers: readonly number[]): Cue {
  const name = `${followers.map(memberName).join(' and ')} confirm their copies to ${memberName(leader)}`;
  const find = (recording: Recording, afterUs: number): number | null => {
    const times = followers.map((follower) => {
      const arrivals = recording.messages
        .filter(({ from, to, label }) => from === follower && to === leader && label === 'got it')
        .flatMap(({ arrivesUs }) => arrivesUs.filter((atUs) => atUs > afterUs));
      return Math.min(...arrivals);
    });
    const lastUs = Math.max(...times);
    return Number.isFinite(lastUs) ? lastUs : null;
  };
  return { type: 'event', name, find };
}

/**
 * Returns the first time after `afterUs` at which `predicate` holds. The predicate is evaluated only when a member's
 * state changes.
 */
function findFirstMatch(recording: Recording, afterUs: number, predicate: (scene: Scene) => boolean): number | null {
  const times = recording.members.flatMap((states) => states.map(({ atUs }) => atUs)).filter((atUs) => atUs > afterUs);
  return [...new Set(times)].sort((a, b) => a - b).find((atUs) => predicate(sceneAt(recording, atUs, 0))) ?? null;
}

/** Waits until all running members follow a leader. */
export const untilAllFollow = until('all replicas follow a leader', ({ members }) =>
  members.every(({ leader, up }) => !up || (leader !== 0 && members[leader - 1]?.hasQuorum === true)),
);

const formatEntry = (value: number): string => `x=${value}`;

export function member({ members }: Scene, id: number): SceneMember {
  return members[id - 1] as SceneMember;
}

/** Returns the members whose log contains this value. */
export function replicasWith({ members }: Scene, value: number): number[] {
  return members.filter(({ log }) => log.some((entry) => entry.text === formatEntry(value))).map(({ id }) => id);
}

export function isSaved({ members }: Scene, value: number): boolean {
  return members.some(({ log }) => log.some((entry) => entry.text === formatEntry(value) && entry.isCommitted));
}

/** Returns when a value was saved, or infinity if it was not. */
export function savedAtUs({ markers }: Recording, value: number): number {
  return (
    markers.find((each) => each.type === 'saved' && each.text === formatEntry(value))?.atUs ?? Number.POSITIVE_INFINITY
  );
}

/** Whether the write of this value has been acknowledged to its client. */
export function isAnswered({ history }: Recording, { atUs }: Scene, value: number): boolean {
  return history.some(({ type, time, value: written }) => type === 'ok' && time <= atUs && written === value);
}

/** The result of the read at this member, or null. */
export function readResultAt(scene: Scene, id: number): string | null {
  return member(scene, id).read?.answer ?? null;
}

/** The IDs of the members that have voted for member `id`, comma-separated. */
export function votesFor({ members }: Scene, id: number): string {
  return members
    .filter((voter) => members[id - 1]?.votes.includes(voter.id))
    .map((voter) => voter.id)
    .join();
}

/**
 * The IDs of the voters in this member's configuration, comma-separated. During joint consensus, both the old and the
 * new voters.
 */
export function votersKnownTo(scene: Scene, id: number): string {
  const all = scene.members.map((each) => each.id);
  const { voters } = member(scene, id).membership ?? { voters: [all] };
  return all.filter((each) => voters.some((group) => group.includes(each))).join();
}

/** The IDs of the leaders that can reach a quorum. */
export function leadersWithQuorum({ members }: Scene): number[] {
  return members.filter(({ hasQuorum }) => hasQuorum).map(({ id }) => id);
}

/** The candidates and pre-candidates. */
export function candidateIds({ members }: Scene): number[] {
  return members.filter(({ up, role }) => up && (role === 'precandidate' || role === 'candidate')).map(({ id }) => id);
}

export function runningIds({ members }: Scene): number[] {
  return members.filter(({ up }) => up).map(({ id }) => id);
}

/** The writes in a member's log, oldest first, separated by spaces. */
export function logText(scene: Scene, id: number): string {
  return member(scene, id)
    .log.map((entry) => entry.text)
    .join(' ');
}

/** Whether all members have these values. */
export function allReplicasHave(scene: Scene, ...values: readonly number[]): boolean {
  return values.every((value) => replicasWith(scene, value).length === scene.members.length);
}

/** The messages with this label that are sent between the lesson's question and the reveal of its answer. */
export function messagesLabelled({ recording, start: { atUs }, end }: Observation, label: string): RecordedMessage[] {
  return recording.messages.filter((each) => each.label === label && each.sentUs >= atUs && each.sentUs <= end.atUs);
}

/** The labels of the entries that one member sends to another, in time order. */
export function entriesSent({ recording, start: { atUs }, end }: Observation, from: number, to: number): string[] {
  return recording.messages
    .filter((each) => each.from === from && each.to === to && each.sentUs >= atUs && each.sentUs <= end.atUs)
    .flatMap(({ label, category }) => (category === 'entry' ? [label] : []));
}
