/** Reads the numbers that lessons state off the ring, as it is when the answer is shown. */
import type { Scene } from '../../run/scene.ts';
import { member, replicasWith, runningIds } from './cues.ts';
import type { Observation } from './lesson.ts';

type Count = (scene: Scene) => number;

/** Returns the measure of a phrase that has these numbers, in this order. */
export function counts(...measures: readonly Count[]): (observed: Observation) => number[] {
  return ({ end }) => measures.map((measure) => measure(end));
}

export const replicas: Count = ({ members }) => members.length;
export const running: Count = (scene) => runningIds(scene).length;
export const quorum: Count = ({ quorumSize }) => quorumSize;

export function having(value: number): Count {
  return (scene) => replicasWith(scene, value).length;
}

export function lacking(value: number): Count {
  return (scene) => replicas(scene) - having(value)(scene);
}

/** Counts the replica itself too. */
export function reachedBy(id: number): Count {
  return (scene) => member(scene, id).reachableIds.length;
}

/** Counts the voters that the replica knows, or with `onlyReached` those of them that it reaches. */
export function votersOf(id: number, { onlyReached = false } = {}): Count {
  return (scene) => {
    const { membership, reachableIds } = member(scene, id);
    const voters = membership?.voters[0] ?? scene.members.map((each) => each.id);
    return voters.filter((voter) => !onlyReached || reachableIds.includes(voter)).length;
  };
}
