/** Summarizes the health of a real cluster in a headline and a sentence about the consequences. */
import type { LiveState } from '../../../live-api.d.ts';
import type { SentenceParts } from '../../ring/names.tsx';
import { findLeader, type Scene, type SceneMember } from '../../run/scene.ts';
import { type Caption, NUMBER_WORDS } from '../cluster/words.ts';
import { formatCount } from '../format-numbers.ts';
import { computeLag } from './live-scene.ts';

/** Lag up to this many entries is ignored, because members are not polled at the same instant. */
const LAG_TOLERANCE = 100;

export function describeHealth(state: LiveState, scene: Scene): Caption {
  const { members } = scene;
  const upMembers = members.filter((member) => member.up);
  const downMembers = members.filter((member) => !member.up);
  const leader = findLeader(scene);
  if (upMembers.length === 0) {
    const advice = state.isOtherClusterAnswering
      ? 'Their addresses now lead to another cluster. To watch that one, run polder lab again.'
      : 'Is the cluster running?';
    return { headline: ['No member answers.'], detail: [advice] };
  }
  // Members that others reach, but that have never answered the lab's server (term 0), are up, and hidden from it.
  const hiddenMembers = downMembers.filter(
    ({ id, term }) => term === 0 && upMembers.some(({ reachableIds }) => reachableIds.includes(id)),
  );
  const leaderId = leader?.id ?? hiddenMembers.find(({ id }) => upMembers.some((member) => member.leader === id))?.id;
  const fullDiskIndex = state.members.findIndex(({ whyNoSpace }) => whyNoSpace !== null);
  if (leaderId !== undefined && hiddenMembers.length > 0 && fullDiskIndex < 0) {
    const hasAddresses = hiddenMembers.every(({ id }) => state.members[id - 1]?.address !== '');
    return {
      headline: [leaderId, ' leads. This page gets no answer from ', ...listNames(hiddenMembers), '.'],
      detail: [`Other members do.${hasAddresses ? '' : ' Add the missing addresses to --endpoints.'}`],
    };
  }
  if (leaderId === undefined) return describeLeaderless(state, scene, [...upMembers, ...hiddenMembers]);
  if (leader === null || fullDiskIndex >= 0)
    return {
      headline: [fullDiskIndex + 1, ' has no space left, so nothing can be written.'],
      detail: [noSpaceReason(state, fullDiskIndex)],
    };
  const partitioned = upMembers.filter(({ id }) => !leader.reachableIds.includes(id));
  const reached = upMembers.filter(({ id }) => leader.reachableIds.includes(id));
  if (partitioned.length > 0) {
    const headline = [leader.id, ' leads, but cannot reach ', ...listNames(partitioned), '.'];
    return { headline, detail: [describeTolerance(state, reached)] };
  }
  if (downMembers.length > 0) {
    const headline = [
      ...listNames(downMembers),
      downMembers.length === 1 ? ' does not answer. ' : ' do not answer. ',
      leader.id,
      ' leads.',
    ];
    return { headline, detail: [describeTolerance(state, reached)] };
  }
  const allUpText =
    members.length === 1
      ? 'The only member is up.'
      : `All ${NUMBER_WORDS[members.length] ?? members.length} members are up.`;
  return {
    headline: [`${allUpText} `, leader.id, ` leads, and every write reaches ${nameQuorum(state)}.`],
    detail: describeProgress(state, leader),
  };
}

/** Describes a cluster in which no leader reaches a quorum. `running` are the members that are known to run. */
function describeLeaderless(state: LiveState, scene: Scene, running: readonly SceneMember[]): Caption {
  const { quorum } = state;
  const lastLeader = scene.members.find(({ up, role }) => up && role === 'leader');
  const noWrites = lastLeader === undefined ? ['Nobody leads'] : [lastLeader.id, ` lacks ${nameQuorum(state)}`];
  const headline = [...noWrites, ', so nothing can be written.'];
  const voterCount = countVoters(state, running);
  if (voterCount < quorum) {
    const noun = state.members.every(({ isVoter }) => isVoter) ? 'member' : 'voter';
    const answering = `${voterCount} ${voterCount === 1 ? `${noun} answers` : `${noun}s answer`}`;
    return { headline, detail: [`${answering}, and a decision needs ${quorum}.`] };
  }
  const mayElect = running.some(({ id, reachableIds }) => {
    const reached = running.filter((other) => reachableIds.includes(other.id));
    return state.members[id - 1]?.isVoter === true && countVoters(state, reached) >= quorum;
  });
  if (!mayElect) return { headline, detail: [`No voter reaches ${nameQuorum(state)}.`] };
  return {
    headline: lastLeader === undefined ? ['Nobody leads at the moment.'] : [...noWrites, ' at the moment.'],
    detail: ['The others notice within seconds, and elect a leader.'],
  };
}

function countVoters(state: LiveState, members: readonly SceneMember[]): number {
  return members.filter(({ id }) => state.members[id - 1]?.isVoter === true).length;
}

/** PBFT needs more than a majority. */
function nameQuorum({ members, quorum }: LiveState): string {
  return (quorum - 1) * 2 > members.filter(({ isVoter }) => isVoter).length ? `a quorum of ${quorum}` : 'a majority';
}

function noSpaceReason({ members }: LiveState, index: number): string {
  return members[index]?.whyNoSpace ?? '';
}

/** `reached` are the members that answer both the leader and this page. */
function describeTolerance(state: LiveState, reached: readonly SceneMember[]): string {
  const spareCount = countVoters(state, reached) - state.quorum;
  if (spareCount < 0) return 'Too few voters answer this page to tell whether writes succeed.';
  const writes = `Writes still reach ${nameQuorum(state)}`;
  const learners = state.members.every(({ isVoter }) => isVoter) ? '' : ' Learners do not count.';
  if (spareCount > 0 && findBrokenLink(state, reached) !== undefined)
    return `${writes}. Some links are broken, so the next failure may stop them.`;
  if (spareCount === 0) return `${writes}. If one more fails, they stop.${learners}`;
  return `${writes}, even if ${spareCount === 1 ? 'one more fails' : `${spareCount} more fail`}.${learners}`;
}

/** Returns two of these members that do not reach each other directly. */
function findBrokenLink(state: LiveState, members: readonly { readonly id: number }[]): [number, number] | undefined {
  return members
    .flatMap((from) => members.map((to): [number, number] => [from.id, to.id]))
    .find(([from, to]) => {
      const { reaches = [], relayed = [] } = state.members[from - 1] ?? {};
      return !reaches.includes(to) || relayed.includes(to);
    });
}

/** Names a broken link, or else the member with the largest lag. If no member lags, says how long ago the leader was elected. */
function describeProgress(state: LiveState, leader: SceneMember): SentenceParts {
  const lags = state.members.map((member, i) => ({ id: i + 1, behind: computeLag(state, member) ?? 0 }));
  const [from, to] = findBrokenLink(state, lags) ?? [];
  if (from !== undefined && to !== undefined) return [from, ' does not reach ', to, ' directly.'];
  const [slowest] = lags.sort((a, b) => b.behind - a.behind);
  if (slowest !== undefined && slowest.behind > LAG_TOLERANCE)
    return [slowest.id, ` is ${formatCount(slowest.behind)} entries behind.`];
  const { reigns: leaderPeriods } = state.past;
  const period = leaderPeriods.at(-1);
  const minutes = period === undefined ? 0 : Math.floor((period.toMs - period.fromMs) / 60_000);
  // The first observed leader may have been elected before observation began.
  const qualifier = leaderPeriods.length === 1 ? 'at least ' : '';
  if (minutes === 0) return leaderPeriods.length === 1 ? [] : [leader.id, ' was elected a moment ago.'];
  return [leader.id, ` has led for ${qualifier}${minutes === 1 ? 'a minute' : `${minutes} minutes`}.`];
}

function listNames(members: readonly SceneMember[]): (string | number)[] {
  return members.flatMap(({ id }, i) => (i === 0 ? [id] : [i === members.length - 1 ? ' and ' : ', ', id]));
}
