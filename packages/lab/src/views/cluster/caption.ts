/** The caption of the current moment: at most two sentences, and what the user can do. */
import { toPlainText, type Words } from '../../ring/names.tsx';
import { groupsOf } from '../../ring/river.ts';
import type { Narration } from '../../run/pace.ts';
import { countUntil, type Recording } from '../../run/recording.ts';
import { leaderOf, nameOf, type Scene, type SceneMember } from '../../run/scene.ts';

export interface Caption {
  readonly main: Words;
  readonly more: Words;
  /** Whether somebody has just won an election. */
  readonly isWin?: boolean;
}

export const NUMBERS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten', 'eleven'];

/** Number of recent history events that are searched for pending writes. */
const RECENT_EVENTS = 64;

/**
 * Marks the members that hold a pending write and are not a leader with a quorum, unless such a leader has it already.
 */
export function withWaitingWrites(scene: Scene, recording: Recording | null): Scene {
  const history = recording?.history ?? [];
  const count = countUntil(history, scene.atUs, ({ time }) => time);
  const last = new Map(history.slice(Math.max(0, count - RECENT_EVENTS), count).map((event) => [event.process, event]));
  const open = [...last.values()].filter(({ type, f }) => type === 'invoke' && f === 'write');
  const taken = leaderOf(scene)?.log.map(({ text }) => text) ?? [];
  const members = scene.members.map((member) => {
    const texts = open
      .filter((event) => event.member === member.id)
      .map(({ key, value }) => `${key}=${JSON.stringify(value)}`);
    const waiting = texts.find((text) => !taken.includes(text));
    return waiting === undefined || !member.up || member.hasQuorum ? member : { ...member, waiting };
  });
  return { ...scene, members };
}

/** Returns what playback waits for: the main sentence, and a short pause after an election. */
export function narrationOf(scene: Scene, recording: Recording): Narration {
  const { main, isWin } = captionOf(withWaitingWrites(scene, recording));
  return { text: toPlainText(main), stillS: isWin === true ? 2 : 0 };
}

export function captionOf(scene: Scene): Caption {
  const { members, majority } = scene;
  const up = members.filter((member) => member.up);
  const alone = members.find(({ up: runs, role, hasQuorum }) => runs && role === 'leader' && !hasQuorum);
  const leader = leaderOf(scene);
  if (up.length < majority) return tooFew(scene, up);
  if (alone !== undefined) return cutOff(scene, alone, leader);
  if (leader !== null) return led(scene, leader);
  const candidate = candidateOf(scene);
  if (candidate !== null) return campaign(scene, candidate);
  return waiting(scene);
}

/** Returns the candidate with the most votes. */
export function candidateOf({ members }: Scene): SceneMember | null {
  const asking = members.filter(({ up, role }) => up && (role === 'candidate' || role === 'precandidate'));
  const weight = ({ role, votes }: SceneMember): number => (role === 'candidate' ? 100 : 0) + votes.length;
  return asking.sort((a, b) => weight(b) - weight(a))[0] ?? null;
}

function tooFew({ members, majority }: Scene, up: readonly SceneMember[]): Caption {
  const running =
    up.length === 0 ? ['All replicas have stopped.'] : ['Only ', ...listed(up), up.length === 1 ? ' runs.' : ' run.'];
  const count = up.length === 0 ? 'None' : capital(NUMBERS[up.length] ?? String(up.length));
  if (up.length * 2 > members.length) {
    const more = `${count} of ${NUMBERS[members.length]} are too few. Some may lie, so it takes ${NUMBERS[majority]} to save anything.`;
    return { main: running, more: [more] };
  }
  const more = `${count} of ${NUMBERS[members.length]} is no majority. Nothing can be saved until ${NUMBERS[majority]} run.`;
  return { main: running, more: [more] };
}

function cutOff(scene: Scene, alone: SceneMember, leader: SceneMember | null): Caption {
  const hearers = scene.members.filter(({ id }) => id !== alone.id && alone.reaches.includes(id));
  const heard = hearers.length === 0 ? ['nobody can hear it.'] : ['only ', ...listed(hearers), ' can hear it.'];
  const isCut = scene.cuts.length > 0;
  const main = [isCut ? 'The network is cut. ' : '', alone.id, ' still thinks it leads, but ', ...heard];
  const waits = alone.log.find(({ isSaved }) => !isSaved);
  const own =
    waits === undefined ? '' : `${spaced(waits.text)} lacks a majority, so ${alone.name} does not confirm it. `;
  if (leader !== null) return { main, more: [`${own}Across the water, `, leader.id, ' has a majority and leads.'] };
  const others = groupsOf(scene.members.length, scene.cuts).find((group) => group.length >= scene.majority);
  const rest =
    others === undefined
      ? 'No side has a majority.'
      : 'Across the water, the others wait until one of them loses patience.';
  return { main, more: [`${own}${rest}`] };
}

function led(scene: Scene, leader: SceneMember): Caption {
  const { members, majority } = scene;
  const newest = leader.log.at(-1);
  const followers = members.filter(({ id, up, leader: followed }) => up && id !== leader.id && followed === leader.id);
  if (newest !== undefined && !newest.isSaved) {
    const copies = members.filter(({ log }) =>
      log.some(({ index, term }) => index === newest.index && term === newest.term),
    );
    const main = [leader.id, ` copies ${spaced(newest.text)} to the others.`];
    const count = NUMBERS[copies.length] ?? '';
    if (copies.length >= majority)
      return {
        main,
        more: [`${capital(count)} have it. `, leader.id, ' waits until it has heard so from a majority.'],
      };
    return {
      main,
      more: [
        `There ${copies.length === 1 ? 'is one copy' : `are ${count} copies`}, and it takes ${NUMBERS[majority]}.`,
      ],
    };
  }
  if (followers.length + 1 < majority) {
    const main = [leader.id, ` has ${NUMBERS[leader.votes.length]} ${voteOf(leader)}s, a majority. Now it leads.`];
    return { main, more: ['It tells the others before they lose patience, too.'], isWin: true };
  }
  const apart = apartFrom(scene, leader);
  if (apart !== null) return apart;
  if (newest !== undefined) {
    const main = [`${spaced(newest.text)} is saved. `, leader.id, ' leads.'];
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
function apartFrom({ members, cuts }: Scene, leader: SceneMember): Caption | null {
  const beyond = members.filter(({ id, up }) => up && !leader.reaches.includes(id));
  const holder = members.find(({ waiting }) => waiting !== undefined);
  const write = spaced(holder?.waiting ?? '');
  if (holder !== undefined && holder.id !== leader.id && !beyond.includes(holder)) {
    return {
      main: [`${write} has waited at `, holder.id, '. Now it can travel to ', leader.id, ', which leads.'],
      more: ['It is saved once a majority has it.'],
    };
  }
  if (cuts.length === 0) return null;
  const main = ['The network is cut. ', leader.id, ' has a majority and goes on.'];
  if (beyond.length === 0) return { main, more: ['All replicas that run can hear it.'] };
  const waits = holder === undefined || !beyond.includes(holder) ? 'Writes there wait' : `${write} waits there`;
  const are = beyond.length === 1 ? ' is' : ' are';
  return { main, more: [...listed(beyond), `${are} cut off, and no majority. ${waits} until the network heals.`] };
}

function campaign({ majority, members }: Scene, candidate: SceneMember): Caption {
  const { id, role, votes, reaches } = candidate;
  const vote = voteOf(candidate);
  if (reaches.length < majority) {
    const hearers = members.filter((member) => member.id !== id && reaches.includes(member.id));
    const heard = hearers.length === 0 ? ['nobody can hear it.'] : ['only ', ...listed(hearers), ' can hear it.'];
    return {
      main: [id, ` asks for ${vote}s, but `, ...heard],
      more: [`It needs ${NUMBERS[majority]} ${vote}s, itself included.`],
    };
  }
  const rivals = members.filter(({ up, role: other }) => up && other === 'candidate');
  const impatient = members.filter(({ up, role: other }) => up && other === 'precandidate');
  if (role === 'precandidate' && impatient.length > 1) {
    const main = ['Nobody leads. ', ...listed(impatient), ' have lost patience, and ask who would vote for them.'];
    return { main, more: [`One of them needs ${NUMBERS[majority]}, itself included, to begin an election.`] };
  }
  if (role === 'precandidate') {
    const main = ['Nobody leads. ', id, ' is the first to lose patience. It asks who would vote for it.'];
    const others = NUMBERS[votes.length - 1] ?? '';
    const would = votes.length === 1 ? '' : `${capital(others)} of the others would. `;
    return { main, more: [`${would}With itself it needs ${NUMBERS[majority]} to begin an election.`] };
  }
  const rule = vote === 'vote' ? 'Each replica has only one.' : 'The highest number wins.';
  const main =
    rivals.length > 1
      ? [...listed(rivals), ` ${rivals.length === 2 ? 'both' : 'all'} ask for ${vote}s. ${rule}`]
      : ['Nobody leads yet. ', id, ` asks the others for their ${vote}.`];
  const has = `${votes.length} ${vote}${votes.length === 1 ? '' : 's'}`;
  return { main, more: [rivals.length > 1 ? nameOf(id) : 'It', ` has ${has} and needs ${majority}.`] };
}

function waiting({ members }: Scene): Caption {
  const stopped = members.filter(({ up }) => !up);
  const main =
    stopped.length === 0
      ? ['Nobody leads.']
      : [...listed(stopped), stopped.length === 1 ? ' has stopped.' : ' have stopped.'];
  return {
    main: [...main, ' The others wait to hear from a leader.'],
    more: [`The first to lose patience asks for ${voteOf(members[0])}s.`],
  };
}

function voteOf(member: SceneMember | undefined): string {
  return member?.decides?.by ?? 'vote';
}

function listed(members: readonly SceneMember[]): (string | number)[] {
  return members.flatMap(({ id }, i) => {
    if (i === 0) return [id];
    return [i === members.length - 1 ? ' and ' : ', ', id];
  });
}

/** Formats `x=1` as `x = 1`, for sentences. */
export function spaced(text: string): string {
  return text.replace('=', ' = ');
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
