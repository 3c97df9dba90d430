/**
 * Builds the caption for the current playback time: at most two sentences, and a hint about what the user can do.
 * Captions are for beginners: "saved" means committed, a "cut" is a partition, and a replica "loses patience" when its
 * election timeout expires.
 *
 * A sentence states a fact of the present moment or a rule of the protocol, never a prediction. Each one needs a check
 * in `test/views/claims`.
 */

import { countRequiredBindings } from '@polder/core/internal';
import { type SentenceParts, toPlainText } from '../../ring/names.tsx';
import { findQuorumSide } from '../../ring/partition.ts';
import type { Narration } from '../../run/playback-speed.ts';
import { countUntil, type LogEntry, latestAt, type Recording } from '../../run/recording.ts';
import { findLeader, isByzantineProtocol, isCut, type Scene, type SceneMember, termName } from '../../run/scene.ts';
import { capitalize } from '../capitalize.ts';
import { isSaved, toEntryText } from './client-writes.ts';
import { describeLeaderlessPbft } from './pbft-caption.ts';
import {
  type Caption,
  describeIsolation,
  describeWaitingWrite,
  formatWrite,
  listNames,
  NUMBER_WORDS,
} from './words.ts';

/** Number of recent history events that are searched for pending writes. */
const RECENT_EVENTS = 64;
/** How long after an election the caption may announce its winner. */
const ANNOUNCEMENT_US = 30_000;

/** Marks the pending writes that are stuck at a member: neither saved, nor in the log of a leader that has a quorum. */
export function withPendingWrites(scene: Scene, recording: Recording | null): Scene {
  if (recording === null) return scene;
  const { history, faults } = recording;
  const count = countUntil(history, scene.atUs, ({ time }) => time);
  const latestByClient = new Map(
    history.slice(Math.max(0, count - RECENT_EVENTS), count).map((event) => [event.process, event]),
  );
  const leader = findLeader(scene);
  const stuckWrites = [...latestByClient.values()].flatMap((event) => {
    const { type, f, time, member } = event;
    if (type !== 'invoke' || f !== 'write' || isSaved(event, recording, scene.atUs)) return [];
    const text = toEntryText(event);
    // A client may still wait for a member that has restarted, and has thus forgotten the request.
    const isForgotten = faults.some(
      ({ fault, atUs }) => fault.type === 'restart' && fault.member === member && atUs >= time && atUs <= scene.atUs,
    );
    return isForgotten || leader?.log.some((entry) => entry.text === text) === true ? [] : [{ member, text }];
  });
  const members = scene.members.map((member) => {
    const pendingWrite = stuckWrites.find((write) => write.member === member.id)?.text;
    return pendingWrite === undefined || !member.up || member.hasQuorum ? member : { ...member, pendingWrite };
  });
  return { ...scene, members };
}

/**
 * Returns the caption's headline, so that playback can give the user time to read it. After an election, playback also
 * pauses briefly.
 */
export function buildNarration(scene: Scene, recording: Recording): Narration {
  const { headline, isElectionWon } = buildCaption(scene, recording);
  return { text: toPlainText(headline), pauseSeconds: isElectionWon === true ? 2 : 0 };
}

export function buildCaption(plainScene: Scene, recording: Recording): Caption {
  const scene = withPendingWrites(plainScene, recording);
  const caption = describeCluster(scene, recording);
  return { ...caption, detail: [...caption.detail, ...describeAbandonedWrite(scene, recording)] };
}

/** Mentions the last write if its client has given up, until the write is saved after all, or the next fault comes. */
function describeAbandonedWrite({ atUs }: Scene, recording: Recording): SentenceParts {
  const { history, faults } = recording;
  const count = countUntil(history, atUs, ({ time }) => time);
  const events = history.slice(Math.max(0, count - RECENT_EVENTS), count);
  const write = events.findLast(({ type, f }) => type === 'invoke' && f === 'write');
  const end = events.find(({ process, index }) => process === write?.process && index > write.index);
  if (write === undefined || end === undefined || end.type === 'ok') return [];
  const isOldNews = (latestAt(faults, atUs)?.atUs ?? 0) > end.time;
  if (isOldNews || isSaved(write, recording, atUs)) return [];
  return [` The client has given up on ${formatWrite(toEntryText(write))}, which is not saved.`];
}

function describeCluster(scene: Scene, recording: Recording): Caption {
  const { members, quorumSize } = scene;
  const running = members.filter(({ up }) => up);
  const leader = findLeader(scene);
  if (members.some(({ membership }) => membership != null)) return describeMembership(scene, leader);
  if (running.length < quorumSize) return describeNoQuorum(scene, running);
  if (isByzantineProtocol(scene))
    return leader === null ? describeLeaderlessPbft(scene, recording) : describeLeader(scene, leader);
  const isolatedLeader = running.find(({ role, hasQuorum }) => role === 'leader' && !hasQuorum);
  if (isolatedLeader !== undefined) return describeIsolatedLeader(scene, isolatedLeader, leader);
  if (leader !== null) return describeWinner(scene, leader, recording) ?? describeLeader(scene, leader);
  const candidate = findTopCandidate(scene);
  return (
    describeBlockedStart(scene) ?? (candidate === null ? describeLeaderless(scene) : describeElection(scene, candidate))
  );
}

/** Returns null unless a side has a majority, but is too small for its new members to register. */
function describeBlockedStart(scene: Scene): Caption | null {
  const { members, quorumSize } = scene;
  const side = findQuorumSide(scene) ?? [];
  const running = members.filter(({ id, up }) => up && side.includes(id));
  const newMembers = running.filter(({ isNew }) => isNew);
  const requiredPeers = countRequiredBindings(members.length - 1);
  const hasEnoughVoters = running.length - newMembers.length >= quorumSize;
  if (running.length === 0 || running.length > requiredPeers || hasEnoughVoters) return null;
  const waitingWrite = describeWaitingWrite(members);
  return {
    headline: [...listNames(newMembers), ` ${newMembers.length === 1 ? 'is' : 'are'} new, and may not vote yet.`],
    detail: [
      `A new replica must first meet ${NUMBER_WORDS[requiredPeers]} others, so a cluster cannot start with only ${NUMBER_WORDS[running.length]}.`,
      ...(waitingWrite === null ? [] : [' ', ...waitingWrite]),
    ],
  };
}

/** Returns the candidate with the most votes. A pre-vote candidate is returned only if there is no real candidate. */
export function findTopCandidate({ members }: Scene): SceneMember | null {
  const candidates = members.filter(({ up, role }) => up && (role === 'candidate' || role === 'precandidate'));
  const weight = ({ role, votes }: SceneMember): number => (role === 'candidate' ? 100 : 0) + votes.length;
  return candidates.sort((a, b) => weight(b) - weight(a))[0] ?? null;
}

/**
 * A new leader may give an assignment another index, unless it is saved. Other commands, such as `leaseGrant`, recur,
 * so only their index identifies them.
 */
function hasCopy({ log }: SceneMember, entry: LogEntry | undefined): boolean {
  return log.some(
    ({ index, text, isCommitted }) =>
      text === entry?.text && (index === entry.index || (text.includes('=') && !isCommitted)),
  );
}

/** Describes a cluster in which not every member votes. Members may then disagree on the size of a majority. */
function describeMembership({ members }: Scene, leader: SceneMember | null): Caption {
  if (leader === null) return { headline: ['No leader has a majority.'], detail: ['Only voters count towards one.'] };
  const voters = members.filter(({ id }) => leader.membership?.voters.flat().includes(id) ?? true);
  return {
    headline: describeLastSaved(leader),
    detail: ['It counts the votes of ', ...listNames(voters), '.'],
  };
}

function describeLastSaved({ id, log }: SceneMember): SentenceParts {
  const entry = log.findLast(({ isCommitted }) => isCommitted);
  return [entry === undefined ? '' : `${formatWrite(entry.text)} is saved. `, id, ' leads.'];
}

function describeNoQuorum({ members, quorumSize }: Scene, running: readonly SceneMember[]): Caption {
  const requirement = `Nothing new can be saved until ${NUMBER_WORDS[quorumSize]} run.`;
  if (running.length === 0) return { headline: ['All replicas have stopped.'], detail: [requirement] };
  const headline = ['Only ', ...listNames(running), running.length === 1 ? ' runs.' : ' run.'];
  const share = capitalize(`${NUMBER_WORDS[running.length]} of ${NUMBER_WORDS[members.length]}`);
  const detail =
    running.length * 2 > members.length
      ? `${share} are too few. Some may lie, so it takes ${NUMBER_WORDS[quorumSize]} to save anything.`
      : `${share} is too few. ${requirement}`;
  return { headline, detail: [detail] };
}

function describeIsolatedLeader(scene: Scene, isolatedLeader: SceneMember, leader: SceneMember | null): Caption {
  const { id, log, paused } = isolatedLeader;
  const headline = [
    scene.cuts.length > 0 ? 'The network is cut. ' : '',
    id,
    ' still thinks it leads, but ',
    ...(describeIsolation(scene, isolatedLeader) ?? [
      paused ? 'it is paused.' : `a newer ${termName(scene)} has begun.`,
    ]),
  ];
  const entry = log.find(({ isCommitted }) => !isCommitted);
  const unconfirmed =
    entry === undefined ? [] : [id, ` lacks the acknowledgements to confirm ${formatWrite(entry.text)}. `];
  if (leader !== null) return { headline, detail: [...unconfirmed, leader.id, ' leads, and reaches a majority.'] };
  const subject = findQuorumSide(scene) === undefined ? 'side' : 'leader';
  return { headline, detail: [...unconfirmed, `No ${subject} has a majority.`] };
}

/** Returns null unless the leader has just been elected, and some member has not heard of that. */
function describeWinner(scene: Scene, leader: SceneMember, { markers }: Recording): Caption | null {
  const { id, votes } = leader;
  const election = markers.findLast(({ type, atUs }) => type === 'elected' && atUs <= scene.atUs);
  const isRecent = election?.member === id && scene.atUs < election.atUs + ANNOUNCEMENT_US;
  if (!isRecent || votes.length < scene.quorumSize || isFollowedByAll(scene, leader)) return null;
  return {
    headline: [id, ` has the ${voteNoun(leader)}s of a majority. Now it leads.`],
    detail: ['Not all of the others know that yet.'],
    isElectionWon: true,
  };
}

function isFollowedByAll({ members }: Scene, { id, term }: SceneMember): boolean {
  return members.every((member) => !member.up || member.id === id || (member.leader === id && member.term === term));
}

function describeLeader(scene: Scene, leader: SceneMember): Caption {
  const { members, quorumSize, cuts } = scene;
  const { id, term, log } = leader;
  const isPbft = isByzantineProtocol(scene);
  const quorum = NUMBER_WORDS[quorumSize];
  const newestEntry = log.at(-1);
  const write = formatWrite(newestEntry?.text ?? '');
  const copyCount = members.filter((member) => hasCopy(member, newestEntry)).length;
  const copies = capitalize(
    `${NUMBER_WORDS[copyCount]} of ${NUMBER_WORDS[members.length]} ${copyCount === 1 ? 'has' : 'have'} it, and saving needs ${quorum}.`,
  );
  if (newestEntry?.isCommitted === false) {
    if (isPbft)
      return {
        headline: [id, ` proposes ${write}.`],
        detail: [`It is saved once ${quorum} replicas have agreed twice: first on its place, and then to commit it.`],
      };
    return {
      headline: [id, ` copies ${write} to the others.`],
      detail:
        copyCount < quorumSize ? [copies] : [`${copies} `, id, ` lacks the acknowledgements to confirm ${write}.`],
    };
  }
  const waitingWrite = describeWaitingWrite(members.filter((member) => leader.reachableIds.includes(member.id)));
  if (waitingWrite !== null) return { headline: waitingWrite, detail: [id, ' leads, and has no copy of it yet.'] };
  if (cuts.length > 0)
    return {
      headline: ['The network is cut. ', id, ` leads, and reaches a ${isPbft ? 'quorum' : 'majority'}.`],
      detail: describeUnreachable(scene, leader),
    };
  if (newestEntry !== undefined) return { headline: describeLastSaved(leader), detail: [copies] };
  if (isPbft)
    return {
      headline: [id, ` leads view ${term}.`],
      detail: ['There are no elections. If a write waits too long, the replicas ask for the next leader in turn.'],
    };
  return {
    headline: [id, isFollowedByAll(scene, leader) ? ' leads. Its messages keep the others patient.' : ' leads.'],
    detail: [
      `Each election begins a new ${termName(scene)}, and this is ${termName(scene)} ${term}. Stop the leader, or draw a line through the ring to cut the network.`,
    ],
  };
}

/** Describes the running members that have no two-way link with the leader. */
function describeUnreachable({ members, cuts }: Scene, leader: SceneMember): SentenceParts {
  const unreachable = members.filter(({ id, up }) => up && !leader.reachableIds.includes(id));
  if (unreachable.length === 0) return ['All running replicas can hear it.'];
  const names = listNames(unreachable);
  const isCutBothWays = unreachable.every(({ id }) => isCut(cuts, id, leader.id) && isCut(cuts, leader.id, id));
  const links = isCutBothWays
    ? [...names, ` ${unreachable.length === 1 ? 'is' : 'are'} cut off from the leader.`]
    : ['It lacks a two-way link with ', ...names, '.'];
  const waitingWrite = describeWaitingWrite(unreachable);
  if (waitingWrite !== null) return [...links, ' ', ...waitingWrite];
  const entry = leader.log.at(-1);
  if (entry === undefined || !unreachable.every((member) => hasCopy(member, entry))) return links;
  return [...links, ` ${formatWrite(entry.text)} has reached `, ...names, '.'];
}

function describeElection(scene: Scene, candidate: SceneMember): Caption {
  const { id, role } = candidate;
  const vote = voteNoun(candidate);
  // A new cluster needs more than a majority for its first election.
  const detail = [`A leader needs at least ${NUMBER_WORDS[scene.quorumSize]} ${vote}s, its own included.`];
  const isolation = describeIsolation(scene, candidate);
  if (isolation !== null) return { headline: [id, ` asks for ${vote}s, but `, ...isolation], detail };
  const rivals = scene.members.filter((member) => member.up && member.role === role);
  const names = listNames(rivals);
  if (role === 'precandidate') {
    const predicate =
      rivals.length === 1
        ? ' has lost patience, and asks who would vote for it.'
        : ' have lost patience, and ask who would vote for them.';
    return { headline: ['Nobody leads. ', ...names, predicate], detail };
  }
  if (rivals.length === 1) return { headline: ['Nobody leads. ', id, ` asks the others for their ${vote}.`], detail };
  const rule = vote === 'vote' ? 'Each replica has one vote per term.' : 'A higher ballot beats a lower one.';
  return { headline: [...names, ` ${rivals.length === 2 ? 'both' : 'all'} ask for ${vote}s. ${rule}`], detail };
}

function describeLeaderless({ members }: Scene): Caption {
  const stopped = members.filter(({ up }) => !up);
  const headline =
    stopped.length === 0
      ? ['Nobody leads. All wait to hear from a leader.']
      : [
          ...listNames(stopped),
          ` ${stopped.length === 1 ? 'has' : 'have'} stopped. The others wait to hear from a leader.`,
        ];
  return { headline, detail: [`A replica that loses patience asks for ${voteNoun(members[0])}s.`] };
}

/** Returns the protocol's word for a vote. */
function voteNoun(member: SceneMember | undefined): string {
  return member?.quorumRule?.electedBy ?? 'vote';
}
