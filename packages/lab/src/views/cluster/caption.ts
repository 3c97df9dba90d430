/**
 * Builds the caption for the current playback time: at most two sentences, and a hint about what the user can do.
 * Captions are for beginners: "saved" means committed, a "cut" is a partition, and a replica "loses patience" when its
 * election timeout expires.
 */

import { toPlainText } from '../../ring/names.tsx';
import { partitionGroups } from '../../ring/partition.ts';
import type { Narration } from '../../run/playback-speed.ts';
import { countUntil, type Recording } from '../../run/recording.ts';
import {
  findLeader,
  isByzantineProtocol,
  memberName,
  type Scene,
  type SceneMember,
  termName,
} from '../../run/scene.ts';
import { capitalize } from '../capitalize.ts';
import { describePbft } from './pbft-caption.ts';
import { type Caption, formatWrite, listNames, NUMBER_WORDS } from './words.ts';

/** Number of recent history events that are searched for pending writes. */
const RECENT_EVENTS = 64;

/**
 * Marks the pending writes that are stuck at a member. A write is stuck until it reaches the log of a leader that has a
 * quorum.
 */
export function withPendingWrites(scene: Scene, recording: Recording | null): Scene {
  const history = recording?.history ?? [];
  const count = countUntil(history, scene.atUs, ({ time }) => time);
  const latestByClient = new Map(
    history.slice(Math.max(0, count - RECENT_EVENTS), count).map((event) => [event.process, event]),
  );
  const pendingWrites = [...latestByClient.values()].filter(({ type, f }) => type === 'invoke' && f === 'write');
  const leaderLogTexts = findLeader(scene)?.log.map(({ text }) => text) ?? [];
  const members = scene.members.map((member) => {
    const texts = pendingWrites
      .filter((event) => event.member === member.id)
      .map(({ key, value }) => `${key}=${JSON.stringify(value)}`);
    const pendingWrite = texts.find((text) => !leaderLogTexts.includes(text));
    return pendingWrite === undefined || !member.up || member.hasQuorum ? member : { ...member, pendingWrite };
  });
  return { ...scene, members };
}

/**
 * Returns the caption's headline, so that playback can give the user time to read it. After an election, playback also
 * pauses briefly.
 */
export function buildNarration(scene: Scene, recording: Recording): Narration {
  const { headline, isElectionWon } = buildCaption(withPendingWrites(scene, recording));
  return { text: toPlainText(headline), pauseSeconds: isElectionWon === true ? 2 : 0 };
}

export function buildCaption(scene: Scene): Caption {
  const { members, quorumSize } = scene;
  const runningMembers = members.filter((member) => member.up);
  const isolatedLeader = members.find(({ up: isUp, role, hasQuorum }) => isUp && role === 'leader' && !hasQuorum);
  const leader = findLeader(scene);
  if (runningMembers.length < quorumSize) return describeNoQuorum(scene, runningMembers);
  if (isByzantineProtocol(scene)) return describePbft(scene);
  if (isolatedLeader !== undefined) return describeIsolatedLeader(scene, isolatedLeader, leader);
  if (leader !== null) return describeLeader(scene, leader);
  const candidate = findTopCandidate(scene);
  if (candidate !== null) return describeElection(scene, candidate);
  return describeLeaderless(scene);
}

/** Returns the candidate with the most votes. A pre-vote candidate is returned only if there is no real candidate. */
export function findTopCandidate({ members }: Scene): SceneMember | null {
  const candidates = members.filter(({ up, role }) => up && (role === 'candidate' || role === 'precandidate'));
  const weight = ({ role, votes }: SceneMember): number => (role === 'candidate' ? 100 : 0) + votes.length;
  return candidates.sort((a, b) => weight(b) - weight(a))[0] ?? null;
}

function describeNoQuorum({ members, quorumSize }: Scene, runningMembers: readonly SceneMember[]): Caption {
  const requirement = `Nothing can be saved until ${NUMBER_WORDS[quorumSize]} run.`;
  if (runningMembers.length === 0) return { headline: ['All replicas have stopped.'], detail: [requirement] };
  const headline = ['Only ', ...listNames(runningMembers), runningMembers.length === 1 ? ' runs.' : ' run.'];
  const count = capitalize(NUMBER_WORDS[runningMembers.length] ?? String(runningMembers.length));
  if (runningMembers.length * 2 > members.length) {
    const detail = `${count} of ${NUMBER_WORDS[members.length]} are too few. Some may lie, so it takes ${NUMBER_WORDS[quorumSize]} to save anything.`;
    return { headline, detail: [detail] };
  }
  const detail = `${count} of ${NUMBER_WORDS[members.length]} is too few. ${requirement}`;
  return { headline, detail: [detail] };
}

function describeIsolatedLeader(scene: Scene, isolatedLeader: SceneMember, leader: SceneMember | null): Caption {
  const reachable = scene.members.filter(
    ({ id }) => id !== isolatedLeader.id && isolatedLeader.reachableIds.includes(id),
  );
  const audience =
    reachable.length === 0 ? ['nobody can hear it.'] : ['only ', ...listNames(reachable), ' can hear it.'];
  const isPartitioned = scene.cuts.length > 0;
  const headline = [
    isPartitioned ? 'The network is cut. ' : '',
    isolatedLeader.id,
    ' still thinks it leads, but ',
    ...audience,
  ];
  const uncommittedEntry = isolatedLeader.log.find(({ isCommitted }) => !isCommitted);
  const uncommittedText =
    uncommittedEntry === undefined
      ? ''
      : `${formatWrite(uncommittedEntry.text)} lacks a majority, so ${isolatedLeader.name} does not confirm it. `;
  if (leader !== null)
    return { headline, detail: [`${uncommittedText}Across the cut, `, leader.id, ' has a majority and leads.'] };
  const majorityGroup = partitionGroups(scene.members.length, scene.cuts).find(
    (group) => group.length >= scene.quorumSize,
  );
  const otherSideText =
    majorityGroup === undefined
      ? 'No side has a majority.'
      : 'Across the cut, the others wait until one of them loses patience.';
  return { headline, detail: [`${uncommittedText}${otherSideText}`] };
}

function describeLeader(scene: Scene, leader: SceneMember): Caption {
  const { members, quorumSize } = scene;
  const newestEntry = leader.log.at(-1);
  const followers = members.filter(({ id, up, leader: leaderId }) => up && id !== leader.id && leaderId === leader.id);
  if (newestEntry !== undefined && !newestEntry.isCommitted) {
    const copies = members.filter(({ log }) =>
      log.some(({ index, term }) => index === newestEntry.index && term === newestEntry.term),
    );
    const headline = [leader.id, ` copies ${formatWrite(newestEntry.text)} to the others.`];
    const count = NUMBER_WORDS[copies.length] ?? '';
    if (copies.length >= quorumSize)
      return {
        headline,
        detail: [`${capitalize(count)} have it. `, leader.id, ' waits until a majority has confirmed that.'],
      };
    return {
      headline,
      detail: [
        `There ${copies.length === 1 ? 'is one copy' : `are ${count} copies`}, and saving needs ${NUMBER_WORDS[quorumSize]}.`,
      ],
    };
  }
  if (followers.length + 1 < quorumSize) {
    const headline = [
      leader.id,
      ` has ${NUMBER_WORDS[leader.votes.length]} ${voteNoun(leader)}s, a majority. Now it leads.`,
    ];
    return { headline, detail: ['It tells the others before they lose patience, too.'], isElectionWon: true };
  }
  const partitionCaption = describePartition(scene, leader);
  if (partitionCaption !== null) return partitionCaption;
  if (newestEntry !== undefined) {
    const headline = [`${formatWrite(newestEntry.text)} is saved. `, leader.id, ' leads.'];
    return { headline, detail: ['A majority has it, so it survives whatever happens to the rest.'] };
  }
  return {
    headline: [leader.id, ' leads. Its messages keep the others patient.'],
    detail: [
      `Each election begins a new ${termName(scene)}, and this is ${termName(scene)} ${leader.term}. Stop the leader, or draw a line through the ring to cut the network.`,
    ],
  };
}

/** Describes a partition in which the leader keeps its quorum, and any write that waits at another member. */
function describePartition({ members, cuts }: Scene, leader: SceneMember): Caption | null {
  const unreachable = members.filter(({ id, up }) => up && !leader.reachableIds.includes(id));
  const waitingMember = members.find(({ pendingWrite }) => pendingWrite !== undefined);
  const write = formatWrite(waitingMember?.pendingWrite ?? '');
  if (waitingMember !== undefined && waitingMember.id !== leader.id && !unreachable.includes(waitingMember)) {
    return {
      headline: [`${write} has waited at `, waitingMember.id, '. Now it can travel to ', leader.id, ', which leads.'],
      detail: ['It is saved once a majority has it.'],
    };
  }
  if (cuts.length === 0) return null;
  const headline = ['The network is cut. ', leader.id, ' has a majority and goes on.'];
  if (unreachable.length === 0) return { headline, detail: ['All running replicas can hear it.'] };
  const waitPhrase =
    waitingMember === undefined || !unreachable.includes(waitingMember) ? 'Writes there wait' : `${write} waits there`;
  const verb = unreachable.length === 1 ? ' is' : ' are';
  return {
    headline,
    detail: [...listNames(unreachable), `${verb} cut off from the majority. ${waitPhrase} until the network heals.`],
  };
}

function describeElection({ quorumSize, members }: Scene, candidate: SceneMember): Caption {
  const { id, role, votes, reachableIds } = candidate;
  const vote = voteNoun(candidate);
  if (reachableIds.length < quorumSize) {
    const reachable = members.filter((member) => member.id !== id && reachableIds.includes(member.id));
    const audience =
      reachable.length === 0 ? ['nobody can hear it.'] : ['only ', ...listNames(reachable), ' can hear it.'];
    return {
      headline: [id, ` asks for ${vote}s, but `, ...audience],
      detail: [`It needs ${NUMBER_WORDS[quorumSize]} ${vote}s, itself included.`],
    };
  }
  const rivals = members.filter(({ up, role: memberRole }) => up && memberRole === 'candidate');
  const preCandidates = members.filter(({ up, role: memberRole }) => up && memberRole === 'precandidate');
  if (role === 'precandidate' && preCandidates.length > 1) {
    const headline = [
      'Nobody leads. ',
      ...listNames(preCandidates),
      ' have lost patience, and ask who would vote for them.',
    ];
    return {
      headline,
      detail: [`One of them needs ${NUMBER_WORDS[quorumSize]}, itself included, to begin an election.`],
    };
  }
  if (role === 'precandidate') {
    const headline = ['Nobody leads. ', id, ' is the first to lose patience. It asks who would vote for it.'];
    const others = NUMBER_WORDS[votes.length - 1] ?? '';
    const supportText = votes.length === 1 ? '' : `${capitalize(others)} of the others would. `;
    return {
      headline,
      detail: [`${supportText}It needs ${NUMBER_WORDS[quorumSize]} backers, itself included.`],
    };
  }
  const rule = vote === 'vote' ? 'Each replica has only one vote.' : 'The highest ballot wins.';
  const headline =
    rivals.length > 1
      ? [...listNames(rivals), ` ${rivals.length === 2 ? 'both' : 'all'} ask for ${vote}s. ${rule}`]
      : ['Nobody leads yet. ', id, ` asks the others for their ${vote}.`];
  const voteCountText = `${votes.length} ${vote}${votes.length === 1 ? '' : 's'}`;
  return {
    headline,
    detail: [rivals.length > 1 ? memberName(id) : 'It', ` has ${voteCountText} and needs ${quorumSize}.`],
  };
}

function describeLeaderless({ members }: Scene): Caption {
  const stopped = members.filter(({ up }) => !up);
  const opening =
    stopped.length === 0
      ? ['Nobody leads.']
      : [...listNames(stopped), stopped.length === 1 ? ' has stopped.' : ' have stopped.'];
  return {
    headline: [...opening, ' The others wait to hear from a leader.'],
    detail: [`The first to lose patience asks for ${voteNoun(members[0])}s.`],
  };
}

/** Returns the protocol's word for a vote. */
function voteNoun(member: SceneMember | undefined): string {
  return member?.quorumRule?.electedBy ?? 'vote';
}
