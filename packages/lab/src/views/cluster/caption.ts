/** Builds the caption for the current moment: at most two sentences, and a hint about what the user can do. */
import { toPlainText, type Words } from '../../ring/names.tsx';
import { partitionGroups } from '../../ring/river.ts';
import type { Narration } from '../../run/pace.ts';
import { countUntil, type Recording } from '../../run/recording.ts';
import { findLeader, memberName, type Scene, type SceneMember } from '../../run/scene.ts';

/** A headline and its explanation. */
export interface Caption {
  readonly main: Words;
  readonly more: Words;
  /** Whether a member has just won an election. */
  readonly isWin?: boolean;
}

export const NUMBER_WORDS = [
  'no',
  'one',
  'two',
  'three',
  'four',
  'five',
  'six',
  'seven',
  'eight',
  'nine',
  'ten',
  'eleven',
];

/** Number of recent history events that are searched for pending writes. */
const RECENT_EVENTS = 64;

/**
 * Marks the pending writes that are stuck at a member, meaning that no leader with a quorum has them in its log yet.
 */
export function withWaitingWrites(scene: Scene, recording: Recording | null): Scene {
  const history = recording?.history ?? [];
  const count = countUntil(history, scene.atUs, ({ time }) => time);
  const last = new Map(history.slice(Math.max(0, count - RECENT_EVENTS), count).map((event) => [event.process, event]));
  const pendingWrites = [...last.values()].filter(({ type, f }) => type === 'invoke' && f === 'write');
  const inLeaderLog = findLeader(scene)?.log.map(({ text }) => text) ?? [];
  const members = scene.members.map((member) => {
    const texts = pendingWrites
      .filter((event) => event.member === member.id)
      .map(({ key, value }) => `${key}=${JSON.stringify(value)}`);
    const pendingWrite = texts.find((text) => !inLeaderLog.includes(text));
    return pendingWrite === undefined || !member.up || member.hasQuorum ? member : { ...member, pendingWrite };
  });
  return { ...scene, members };
}

/** Returns the narration that playback waits for: the main sentence, with a short pause after an election. */
export function buildNarration(scene: Scene, recording: Recording): Narration {
  const { main, isWin } = buildCaption(withWaitingWrites(scene, recording));
  return { text: toPlainText(main), pauseS: isWin === true ? 2 : 0 };
}

export function buildCaption(scene: Scene): Caption {
  const { members, majority } = scene;
  const runningMembers = members.filter((member) => member.up);
  const isolated = members.find(({ up: isUp, role, hasQuorum }) => isUp && role === 'leader' && !hasQuorum);
  const leader = findLeader(scene);
  if (runningMembers.length < majority) return describeNoQuorum(scene, runningMembers);
  if (isolated !== undefined) return describeIsolatedLeader(scene, isolated, leader);
  if (leader !== null) return describeLeader(scene, leader);
  const candidate = leadingCandidate(scene);
  if (candidate !== null) return describeCampaign(scene, candidate);
  return describeWaiting(scene);
}

/** Returns the candidate with the most votes. */
export function leadingCandidate({ members }: Scene): SceneMember | null {
  const candidates = members.filter(({ up, role }) => up && (role === 'candidate' || role === 'precandidate'));
  const weight = ({ role, votes }: SceneMember): number => (role === 'candidate' ? 100 : 0) + votes.length;
  return candidates.sort((a, b) => weight(b) - weight(a))[0] ?? null;
}

function describeNoQuorum({ members, majority }: Scene, runningMembers: readonly SceneMember[]): Caption {
  const running =
    runningMembers.length === 0
      ? ['All replicas have stopped.']
      : ['Only ', ...listNames(runningMembers), runningMembers.length === 1 ? ' runs.' : ' run.'];
  const count =
    runningMembers.length === 0
      ? 'None'
      : capitalize(NUMBER_WORDS[runningMembers.length] ?? String(runningMembers.length));
  if (runningMembers.length * 2 > members.length) {
    const more = `${count} of ${NUMBER_WORDS[members.length]} are too few. Some may lie, so it takes ${NUMBER_WORDS[majority]} to save anything.`;
    return { main: running, more: [more] };
  }
  const more = `${count} of ${NUMBER_WORDS[members.length]} is no majority. Nothing can be saved until ${NUMBER_WORDS[majority]} run.`;
  return { main: running, more: [more] };
}

function describeIsolatedLeader(scene: Scene, isolated: SceneMember, leader: SceneMember | null): Caption {
  const reachable = scene.members.filter(({ id }) => id !== isolated.id && isolated.reaches.includes(id));
  const audience =
    reachable.length === 0 ? ['nobody can hear it.'] : ['only ', ...listNames(reachable), ' can hear it.'];
  const isCut = scene.cuts.length > 0;
  const main = [isCut ? 'The network is cut. ' : '', isolated.id, ' still thinks it leads, but ', ...audience];
  const uncommittedEntry = isolated.log.find(({ isSaved }) => !isSaved);
  const uncommittedText =
    uncommittedEntry === undefined
      ? ''
      : `${formatWrite(uncommittedEntry.text)} lacks a majority, so ${isolated.name} does not confirm it. `;
  if (leader !== null)
    return { main, more: [`${uncommittedText}Across the water, `, leader.id, ' has a majority and leads.'] };
  const majorityGroup = partitionGroups(scene.members.length, scene.cuts).find(
    (group) => group.length >= scene.majority,
  );
  const rest =
    majorityGroup === undefined
      ? 'No side has a majority.'
      : 'Across the water, the others wait until one of them loses patience.';
  return { main, more: [`${uncommittedText}${rest}`] };
}

function describeLeader(scene: Scene, leader: SceneMember): Caption {
  const { members, majority } = scene;
  const newest = leader.log.at(-1);
  const followers = members.filter(({ id, up, leader: followed }) => up && id !== leader.id && followed === leader.id);
  if (newest !== undefined && !newest.isSaved) {
    const copies = members.filter(({ log }) =>
      log.some(({ index, term }) => index === newest.index && term === newest.term),
    );
    const main = [leader.id, ` copies ${formatWrite(newest.text)} to the others.`];
    const count = NUMBER_WORDS[copies.length] ?? '';
    if (copies.length >= majority)
      return {
        main,
        more: [`${capitalize(count)} have it. `, leader.id, ' waits until it has heard so from a majority.'],
      };
    return {
      main,
      more: [
        `There ${copies.length === 1 ? 'is one copy' : `are ${count} copies`}, and it takes ${NUMBER_WORDS[majority]}.`,
      ],
    };
  }
  if (followers.length + 1 < majority) {
    const main = [
      leader.id,
      ` has ${NUMBER_WORDS[leader.votes.length]} ${voteNoun(leader)}s, a majority. Now it leads.`,
    ];
    return { main, more: ['It tells the others before they lose patience, too.'], isWin: true };
  }
  const partitionCaption = describePartition(scene, leader);
  if (partitionCaption !== null) return partitionCaption;
  if (newest !== undefined) {
    const main = [`${formatWrite(newest.text)} is saved. `, leader.id, ' leads.'];
    return { main, more: ['A majority has it, so it survives whatever happens to the rest.'] };
  }
  return {
    main: [leader.id, ' leads. Its messages keep the others patient.'],
    more: [
      `Each election begins a new term, and this is term ${leader.term}. Stop the leader, or draw a line through the ring to cut the network.`,
    ],
  };
}

/** Describes a partition in which the leader keeps its quorum, and any write that waits at another member. */
function describePartition({ members, cuts }: Scene, leader: SceneMember): Caption | null {
  const unreachable = members.filter(({ id, up }) => up && !leader.reaches.includes(id));
  const holder = members.find(({ pendingWrite }) => pendingWrite !== undefined);
  const write = formatWrite(holder?.pendingWrite ?? '');
  if (holder !== undefined && holder.id !== leader.id && !unreachable.includes(holder)) {
    return {
      main: [`${write} has waited at `, holder.id, '. Now it can travel to ', leader.id, ', which leads.'],
      more: ['It is saved once a majority has it.'],
    };
  }
  if (cuts.length === 0) return null;
  const main = ['The network is cut. ', leader.id, ' has a majority and goes on.'];
  if (unreachable.length === 0) return { main, more: ['All replicas that run can hear it.'] };
  const waitPhrase =
    holder === undefined || !unreachable.includes(holder) ? 'Writes there wait' : `${write} waits there`;
  const verb = unreachable.length === 1 ? ' is' : ' are';
  return {
    main,
    more: [...listNames(unreachable), `${verb} cut off, and no majority. ${waitPhrase} until the network heals.`],
  };
}

function describeCampaign({ majority, members }: Scene, candidate: SceneMember): Caption {
  const { id, role, votes, reaches } = candidate;
  const vote = voteNoun(candidate);
  if (reaches.length < majority) {
    const reachable = members.filter((member) => member.id !== id && reaches.includes(member.id));
    const audience =
      reachable.length === 0 ? ['nobody can hear it.'] : ['only ', ...listNames(reachable), ' can hear it.'];
    return {
      main: [id, ` asks for ${vote}s, but `, ...audience],
      more: [`It needs ${NUMBER_WORDS[majority]} ${vote}s, itself included.`],
    };
  }
  const rivals = members.filter(({ up, role: other }) => up && other === 'candidate');
  const preCandidates = members.filter(({ up, role: other }) => up && other === 'precandidate');
  if (role === 'precandidate' && preCandidates.length > 1) {
    const main = [
      'Nobody leads. ',
      ...listNames(preCandidates),
      ' have lost patience, and ask who would vote for them.',
    ];
    return { main, more: [`One of them needs ${NUMBER_WORDS[majority]}, itself included, to begin an election.`] };
  }
  if (role === 'precandidate') {
    const main = ['Nobody leads. ', id, ' is the first to lose patience. It asks who would vote for it.'];
    const others = NUMBER_WORDS[votes.length - 1] ?? '';
    const supportText = votes.length === 1 ? '' : `${capitalize(others)} of the others would. `;
    return { main, more: [`${supportText}With itself it needs ${NUMBER_WORDS[majority]} to begin an election.`] };
  }
  const rule = vote === 'vote' ? 'Each replica has only one.' : 'The highest number wins.';
  const main =
    rivals.length > 1
      ? [...listNames(rivals), ` ${rivals.length === 2 ? 'both' : 'all'} ask for ${vote}s. ${rule}`]
      : ['Nobody leads yet. ', id, ` asks the others for their ${vote}.`];
  const voteCountText = `${votes.length} ${vote}${votes.length === 1 ? '' : 's'}`;
  return { main, more: [rivals.length > 1 ? memberName(id) : 'It', ` has ${voteCountText} and needs ${majority}.`] };
}

function describeWaiting({ members }: Scene): Caption {
  const stopped = members.filter(({ up }) => !up);
  const main =
    stopped.length === 0
      ? ['Nobody leads.']
      : [...listNames(stopped), stopped.length === 1 ? ' has stopped.' : ' have stopped.'];
  return {
    main: [...main, ' The others wait to hear from a leader.'],
    more: [`The first to lose patience asks for ${voteNoun(members[0])}s.`],
  };
}

function voteNoun(member: SceneMember | undefined): string {
  return member?.quorumRule?.by ?? 'vote';
}

function listNames(members: readonly SceneMember[]): (string | number)[] {
  return members.flatMap(({ id }, i) => {
    if (i === 0) return [id];
    return [i === members.length - 1 ? ' and ' : ', ', id];
  });
}

/** Formats `x=1` as `x = 1`, for sentences. */
export function formatWrite(text: string): string {
  return text.replace('=', ' = ');
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
