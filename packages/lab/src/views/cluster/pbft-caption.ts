/** The captions of PBFT, which has no elections: the replicas lead in turn, and change only when a request waits. */
import { partitionGroups } from '../../ring/partition.ts';
import { findLeader, type Scene, type SceneMember } from '../../run/scene.ts';
import { type Caption, formatWrite, listNames, NUMBER_WORDS } from './words.ts';

/** A quorum of the replicas must be running. */
export function describePbft(scene: Scene): Caption {
  const { members, quorumSize, cuts } = scene;
  const quorum = NUMBER_WORDS[quorumSize];
  const side = partitionGroups(members.length, cuts)
    .map((group) => members.filter(({ id, up }) => up && group.includes(id)))
    .find((running) => running.length >= quorumSize);
  if (side === undefined)
    return {
      headline: [`The network is cut, and no side has ${quorum} replicas.`],
      detail: ['Nothing can be saved until it heals.'],
    };
  const leader = findLeader(scene);
  return leader === null ? describeViewChange(scene, side) : describeLeader(scene, leader);
}

function describeLeader({ members, quorumSize }: Scene, leader: SceneMember): Caption {
  const quorum = NUMBER_WORDS[quorumSize];
  const newestEntry = leader.log.at(-1);
  if (newestEntry?.isCommitted === false)
    return {
      headline: [leader.id, ` proposes ${formatWrite(newestEntry.text)}.`],
      detail: [`It is saved once ${quorum} replicas have agreed twice: first on its place, and then to commit it.`],
    };
  const cutOff = members.filter(({ id, up }) => up && !leader.reachableIds.includes(id));
  if (cutOff.length > 0)
    return {
      headline: [
        'The network is cut. ',
        leader.id,
        ` still reaches ${NUMBER_WORDS[leader.reachableIds.length]} replicas, and goes on.`,
      ],
      detail: [...listNames(cutOff), ` will catch up when the network heals.`],
    };
  if (newestEntry !== undefined)
    return {
      headline: [`${formatWrite(newestEntry.text)} is saved. `, leader.id, ' leads.'],
      detail: [`At least ${quorum} replicas have agreed on it, so no later leader can undo it.`],
    };
  return {
    headline: [leader.id, ` leads view ${leader.term}.`],
    detail: ['There are no elections. If a write waits too long, the next replica in turn takes over.'],
  };
}

/** `side` has a quorum, but no leader. */
function describeViewChange({ members, quorumSize }: Scene, side: readonly SceneMember[]): Caption {
  const newest = side.toSorted((a, b) => b.term - a.term)[0] as SceneMember;
  if (side.some(({ id }) => id === newest.leader))
    return {
      headline: ['Nobody leads. In ', `view ${newest.term}, it is the turn of `, newest.leader, '.'],
      detail: [`It takes over once ${NUMBER_WORDS[quorumSize]} replicas have asked for that view.`],
    };
  const absence = members[newest.leader - 1]?.up === true ? 'is cut off' : 'has stopped';
  const waitingWrite = side.find(({ pendingWrite }) => pendingWrite !== undefined)?.pendingWrite;
  return {
    headline: [`The leader of view ${newest.term}, `, newest.leader, `, ${absence}.`],
    detail: [
      waitingWrite === undefined
        ? 'The others replace a leader only when a write waits too long. Write something.'
        : `${formatWrite(waitingWrite)} waits. When it has waited too long, they ask for the next view.`,
    ],
  };
}
