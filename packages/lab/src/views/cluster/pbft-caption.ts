/** The captions of PBFT, which has no elections: the replicas lead in turn, and change only when a request waits. */
import type { SentenceParts } from '../../ring/names.tsx';
import { findQuorumSide } from '../../ring/partition.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import { isSaved, toEntryText } from './client-writes.ts';
import { type Caption, describeIsolation, describeWaitingWrite, formatWrite, NUMBER_WORDS } from './words.ts';

/** A quorum of the replicas must be running, and no leader may have a quorum. */
export function describeLeaderlessPbft(scene: Scene, recording: Recording): Caption {
  const { members, quorumSize } = scene;
  const quorum = NUMBER_WORDS[quorumSize];
  if (findQuorumSide(scene) === undefined)
    return {
      headline: [`The network is cut, and no side has ${quorum} running replicas.`],
      detail: [`Some may lie, so it takes ${quorum} to save anything.`],
    };
  const running = members.filter(({ up }) => up);
  const view = Math.max(...running.map(({ term }) => term));
  const { leader: primaryId = 0 } = running.find(({ term, leader }) => term === view && leader !== 0) ?? {};
  const primary = members[primaryId - 1];
  const replacement = [
    'The others replace a leader only when a write waits too long.',
    ...describeWrites(scene, recording),
  ];
  if (primary?.up === false)
    return { headline: [`The leader of view ${view}, `, primary.id, ', has stopped.'], detail: replacement };
  const isolation = primary?.role === 'leader' && primary.term === view ? describeIsolation(scene, primary) : null;
  if (isolation !== null)
    return { headline: [primaryId, ` leads view ${view} without a quorum: `, ...isolation], detail: replacement };
  const turn = primary === undefined ? [] : [` In view ${view}, it is the turn of `, primary.id, '.'];
  return {
    headline: ['No leader has a quorum.', ...turn],
    detail: [`A new view begins only when ${quorum} replicas have asked for it.`],
  };
}

/** Asks for a write only if the visitor has made none since the last fault, and none is pending. */
function describeWrites({ members, atUs }: Scene, recording: Recording): SentenceParts {
  const { history, faults } = recording;
  const waitingWrite = describeWaitingWrite(members);
  if (waitingWrite !== null) return [' ', ...waitingWrite];
  const faultAtUs = faults.findLast((fault) => fault.atUs <= atUs)?.atUs ?? 0;
  const events = history.filter(({ f, time }) => f === 'write' && time <= atUs);
  const writes = events.filter(({ type }) => type === 'invoke');
  const lastWrite = writes.at(-1);
  const isPending = events.length < 2 * writes.length;
  if (lastWrite === undefined || (lastWrite.time < faultAtUs && !isPending)) return [' Write something.'];
  return isSaved(lastWrite, recording, atUs) ? [` ${formatWrite(toEntryText(lastWrite))} is saved.`] : [];
}
