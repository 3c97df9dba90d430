/** The scene and the caption of the Dare (the lab's opening challenge) at a given moment. */
import type { Words } from '../../ring/names.tsx';
import { cutBetween, partitionGroups } from '../../ring/river.ts';
import { WRITERS } from '../../run/dare.ts';
import type { Link, Recording } from '../../run/recording.ts';
import { findLeader, type Scene, type SceneClient, type SceneMember } from '../../run/scene.ts';
import type { Loss, Score } from './score.ts';

/** How long a client's speech bubble complains about a lost write. */
const COMPLAINT_US = 200_000;
/** How long the caption reports an election's winner, or a member that has stopped itself. */
const ANNOUNCEMENT_US = 60_000;

/** Adds Ann and Ben to the scene, and reduces each member's log to its highest number. */
export function dareScene(scene: Scene, score: Score): Scene {
  const newest = scene.members.map(({ log }) => log.toSorted((a, b) => entryValue(a) - entryValue(b)).at(-1));
  const members = scene.members.map((member, i): SceneMember => {
    const entry = newest[i];
    if (entry === undefined) return member;
    const value = entryValue(entry);
    const copies = newest.filter((other) => other !== undefined && entryValue(other) >= value).length;
    const isSaved = copies >= scene.majority && !score.lost.some((loss) => loss.value === value);
    return { ...member, log: [{ ...entry, isSaved }] };
  });
  // Remove the labels of lost messages, which would cover the quorum labels of the partition's sides.
  const flights = scene.flights.map((flight) => (flight.lost === null ? flight : { ...flight, word: '' }));
  return {
    ...scene,
    members,
    flights,
    showsTerms: false,
    clients: WRITERS.map(({ name }, i) => ({ name, ...describeClient(i, scene, score) })),
  };
}

function entryValue({ text }: { readonly text: string }): number {
  return Number(text.slice('x='.length));
}

function describeClient(writer: number, scene: Scene, score: Score): Omit<SceneClient, 'name'> {
  const loss = recentLosses(scene, score).findLast((each) => each.writer === writer);
  if (loss !== undefined) return { says: `You said ${loss.value} was saved!`, mood: 'protests', member: 0 };
  const turn = score.turns[writer] ?? null;
  if (turn !== null) {
    const member = scene.members[turn.member - 1]?.up === true ? turn.member : 0;
    const action = turn.value !== null && member !== 0 ? `writes ${turn.value}` : 'waits';
    return { says: `${action} … ${((scene.atUs - turn.sinceUs) / 1e6).toFixed(2)} s`, mood: 'waits', member };
  }
  const last = score.confirmed.findLast((each) => each.writer === writer);
  if (last === undefined || score.lost.some(({ atUs }) => atUs === last.atUs))
    return { says: '', mood: 'waits', member: 0 };
  return { says: `${last.value} is saved`, mood: 'saved', member: 0 };
}

function recentLosses({ atUs }: Scene, { lost }: Score): readonly Loss[] {
  return lost.filter(({ seenUs }) => atUs < seenUs + COMPLAINT_US);
}

export interface DareCaption {
  readonly words: Words;
  /** How long playback pauses when this sentence appears, in seconds. */
  readonly stillS?: number;
}

export function captionAt(recording: Recording, scene: Scene, score: Score, hasBug: boolean): DareCaption {
  const { members, majority } = scene;
  const loss = recentLosses(scene, score).at(-1);
  if (loss !== undefined) {
    const rollbackText = `The number is back at ${loss.readValue}. `;
    return {
      words: [rollbackText, loss.member, ` said “${loss.value} is saved” before a majority had a copy.`],
      stillS: 4,
    };
  }
  const selfStopped = members.find(({ id, up, atUs }) => {
    if (up || scene.atUs > atUs + ANNOUNCEMENT_US) return false;
    return !recording.faults.some(
      ({ fault, atUs: faultUs }) => faultUs === atUs && 'member' in fault && fault.member === id,
    );
  });
  if (selfStopped !== undefined && hasBug)
    return { words: [selfStopped.id, ' finds that its saved number differs from the others’. It stops itself.'] };
  const running = members.filter(({ up }) => up).length;
  if (running < majority) {
    const quorumText = `${running} of ${members.length} ${running === 1 ? 'is running' : 'are running'}, which is not a majority.`;
    return { words: [`${quorumText} Nobody is told “saved”, so Ann and Ben wait.`] };
  }
  const leader = findLeader(scene);
  const groups = partitionGroups(members.length, scene.cuts);
  const majoritySide = groups.find((group) => group.filter((id) => members[id - 1]?.up === true).length >= majority);
  if (majoritySide === undefined) return { words: ['No side of the water has a majority. Ann and Ben wait.'] };
  if (leader === null) {
    const why =
      groups.length > 1
        ? 'The side with the majority has no leader. It elects'
        : 'The leader is gone. The others elect';
    return { words: [`${why} a new one, while Ann and Ben wait.`] };
  }
  const elected = recording.moments.findLast(({ type, atUs }) => type === 'elected' && atUs <= scene.atUs);
  const isRecent = elected !== undefined && scene.atUs < elected.atUs + ANNOUNCEMENT_US;
  if (isRecent && score.confirmed.some(({ atUs }) => atUs < elected.atUs)) {
    const why = hasBug
      ? 'Does it have the last number?'
      : 'Any majority includes somebody who has the last saved number.';
    return { words: [leader.id, ` wins with ${leader.votes.length} of ${members.length} votes. ${why}`], stillS: 2 };
  }
  return { words: groups.length > 1 ? describePartition(scene, majoritySide) : describeLeader(scene, leader, hasBug) };
}

function describeLeader({ majority, members }: Scene, { id }: SceneMember, hasBug: boolean): Words {
  if (hasBug)
    return [
      'With the bug, ',
      id,
      ' says “saved” at once and sends the copies later. If you stop it, it crashes between those two steps.',
    ];
  const quorumRule = ` says “saved” only when a majority, ${majority} of ${members.length}, has a copy.`;
  return ['Ann and Ben write the next number in turn. ', id, quorumRule];
}

function describePartition({ members }: Scene, majoritySide: readonly number[]): Words {
  const waiting = WRITERS.filter(({ homeOf }) => !majoritySide.includes(homeOf(members.length))).map(
    ({ name }) => name,
  );
  const majorityRule = 'Only the side with a majority may say “saved”, so the two sides never disagree.';
  if (waiting.length === 0) return [majorityRule];
  return [`${majorityRule} ${waiting.join(' and ')} ${waiting.length === 1 ? 'waits' : 'wait'}.`];
}

/** Returns a partition that puts the leader and one client in the minority, and the other client in the majority. */
export function choosePartition(scene: Scene): readonly Link[] {
  const size = scene.members.length;
  const leader = findLeader(scene)?.id ?? 1;
  const homes = WRITERS.map(({ homeOf }) => homeOf(size));
  const length = Math.max(1, scene.majority - 1);
  const minorities = scene.members
    .map(({ id }) => Array.from({ length }, (_, i) => ((id - 1 + i) % size) + 1))
    .filter((group) => homes.filter((home) => group.includes(home)).length === 1);
  return cutBetween(minorities.findLast((group) => group.includes(leader)) ?? minorities[0] ?? [leader], size);
}

/** Returns the result line, worded for the visitor (`You`), a shared message (`I`), or its recipient (`Somebody`). */
export function formatResult(who: 'You' | 'I' | 'Somebody', leaders: number, score: Score, hasBug: boolean): string {
  const { lost, confirmed } = score;
  const stopped = `${hasBug ? 'gave them a bug and ' : ''}stopped ${leaders} ${leaders === 1 ? 'leader' : 'leaders'}`;
  const writes = `lost ${lost.length} of ${confirmed.length} ${confirmed.length === 1 ? 'write' : 'writes'}.`;
  if (who === 'You') return `You ${stopped}. They ${writes}`;
  return `${who} ${hasBug ? stopped.replace(' and', ',') : stopped} and ${writes} Can you?`;
}
