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
  const { members, cuts, quorumSize } = scene;
  const upMembers = members.filter((member) => member.up);
  const downMembers = members.filter((member) => !member.up);
  const leader = findLeader(scene);
  if (upMembers.length === 0) return { headline: ['No member answers.'], detail: ['Is the cluster running?'] };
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
  if (leader === null && leaderId === undefined) {
    if (upMembers.length + hiddenMembers.length < quorumSize)
      return {
        headline: ['Nobody leads, so nothing can be written.'],
        detail: [describeNoQuorum(upMembers, quorumSize)],
      };
    const detailText =
      cuts.length > 0 ? 'No side of the cut has a majority.' : 'The others notice within seconds, and elect a leader.';
    return { headline: ['Nobody leads at the moment.'], detail: [detailText] };
  }
  if (leader === null || fullDiskIndex >= 0)
    return {
      headline: [fullDiskIndex + 1, ' has no space left, so nothing can be written.'],
      detail: [noSpaceReason(state, fullDiskIndex)],
    };
  const partitioned = upMembers.filter(({ id }) => !leader.reachableIds.includes(id));
  if (partitioned.length > 0) {
    const headline = [leader.id, ' leads, but cannot reach ', ...listNames(partitioned), '.'];
    return { headline, detail: [describeTolerance(upMembers.length - partitioned.length, quorumSize)] };
  }
  if (downMembers.length > 0) {
    const headline = [
      ...listNames(downMembers),
      downMembers.length === 1 ? ' does not answer. ' : ' do not answer. ',
      leader.id,
      ' leads.',
    ];
    return { headline, detail: [describeTolerance(upMembers.length, quorumSize)] };
  }
  const allUpText =
    members.length === 1
      ? 'The only member is up.'
      : `All ${NUMBER_WORDS[members.length] ?? members.length} members are up.`;
  return {
    headline: [`${allUpText} `, leader.id, ' leads, and every write reaches a majority.'],
    detail: describeProgress(state, leader),
  };
}

function describeNoQuorum(upMembers: readonly SceneMember[], quorumSize: number): string {
  return `${upMembers.length} ${upMembers.length === 1 ? 'member answers' : 'members answer'}, and a decision needs ${quorumSize}.`;
}

function noSpaceReason({ members }: LiveState, index: number): string {
  return members[index]?.whyNoSpace ?? '';
}

function describeTolerance(reachableCount: number, quorumSize: number): string {
  const tolerableFailures = reachableCount - quorumSize;
  if (tolerableFailures === 0) return 'Writes still reach a majority. If one more fails, they stop.';
  return `Writes still reach a majority, even if ${tolerableFailures === 1 ? 'one more fails' : `${tolerableFailures} more fail`}.`;
}

/** Names the member with the largest lag. If no member lags, says how long ago the leader was elected. */
function describeProgress(state: LiveState, leader: SceneMember): SentenceParts {
  const lags = state.members.map((member, i) => ({ id: i + 1, behind: computeLag(state, member) ?? 0 }));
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
