import { checkArgument, oneOf, optional } from '../../../base/argument-checks.ts';
import type { Fault, PartitionShape } from './fault.ts';
import {
  createFaultSource,
  type FaultContext,
  type FaultSource,
  type PlannedStep,
  planImmediately,
  type RandomInt,
  shuffle,
} from './source.ts';

type Links = readonly (readonly [number, number])[];

/** Returns every link between the two groups, in both directions. */
export function linksBetween(a: readonly number[], b: readonly number[]): Links {
  return a.flatMap((left) => b.flatMap((right) => [[left, right] as const, [right, left] as const]));
}

/** Returns every link between different groups. If only one group is given, the rest of `ids` forms a second group. */
export function linksBetweenGroups(groups: readonly (readonly number[])[], ids: readonly number[]): Links {
  const [firstGroup = []] = groups;
  const sides = groups.length > 1 ? groups : [firstGroup, ids.filter((id) => !firstGroup.includes(id))];
  return sides.flatMap((side, index) => linksBetween(side, sides.slice(index + 1).flat()));
}

/**
 * Splits the members into two random groups, each in ascending order. Neither is empty, unless there is only one
 * member.
 */
export function randomSplit(ids: readonly number[], randomInt: RandomInt): [number[], number[]] {
  const firstGroup = shuffle(ids, randomInt).slice(0, 1 + randomInt(Math.max(1, ids.length - 1)));
  return [ids.filter((id) => firstGroup.includes(id)), ids.filter((id) => !firstGroup.includes(id))];
}

/**
 * Cuts links between members. If `shape` is omitted, each partition gets a random shape.
 *
 * - `split`: two groups cannot reach each other;
 * - `isolate`: the leader (or a random member, if there is no leader) is cut off;
 * - `one-way`: one member's messages to one peer, or to all peers, are dropped;
 * - `bridge`: two groups are connected by one member that reaches both;
 * - `ring`: each member reaches only its two neighbours;
 * - `flapping`: a partition of random shape is repeatedly created and healed.
 */
export function partition(shape?: PartitionShape | 'flapping'): FaultSource {
  const shapes: readonly PartitionShape[] = ['split', 'isolate', 'one-way', 'bridge', 'ring'];
  checkArgument(optional(oneOf(...shapes, 'flapping')), shape, 'shape', "partition(), or partition('split')");
  return createFaultSource(shape === undefined ? 'partition' : `partition ${shape}`, 3, (context, randomInt) => {
    if (context.ids.length < 2) return [];
    const shouldFlap = shape === 'flapping' || (shape === undefined && randomInt(8) === 0);
    const chosenShape =
      shape === undefined || shape === 'flapping' ? (shapes[randomInt(shapes.length)] as PartitionShape) : shape;
    const partitionFault: Fault = {
      type: 'partition',
      shape: chosenShape,
      links: pickLinks(chosenShape, context, randomInt),
    };
    return shouldFlap ? planFlapping(partitionFault, context, randomInt) : planImmediately(partitionFault);
  });
}

/** Cuts links and repairs them again, several times, at intervals of about one protocol timeout (`paceUs`). */
function planFlapping(partitionFault: Fault, context: FaultContext, randomInt: RandomInt): PlannedStep[] {
  const steps: PlannedStep[] = [];
  let afterUs = 0;
  for (let i = 0; i < 6; i++) {
    steps.push({ afterUs, act: i % 2 === 0 ? partitionFault : { type: 'heal' } });
    afterUs += 1 + randomInt(context.paceUs * 2);
  }
  return steps;
}

function pickLinks(shape: PartitionShape, context: FaultContext, randomInt: RandomInt): Links {
  const shuffledIds = shuffle(context.ids, randomInt);
  switch (shape) {
    case 'split': {
      const splitIndex = 1 + randomInt(shuffledIds.length - 1);
      return linksBetween(shuffledIds.slice(0, splitIndex), shuffledIds.slice(splitIndex));
    }
    case 'isolate': {
      const isolated = context.leader() || (shuffledIds[0] as number);
      return linksBetween(
        [isolated],
        shuffledIds.filter((id) => id !== isolated),
      );
    }
    case 'one-way': {
      const [from, ...others] = shuffledIds as [number, ...number[]];
      return (randomInt(2) === 0 ? others.slice(0, 1) : others).map((to) => [from, to] as const);
    }
    case 'bridge': {
      const half = (shuffledIds.length - 1) >> 1;
      return linksBetween(shuffledIds.slice(0, half), shuffledIds.slice(half + 1));
    }
    case 'ring':
      return shuffledIds.flatMap((from, i) =>
        shuffledIds
          .filter((_, j) => j !== i && !areNeighbours(i, j, shuffledIds.length))
          .map((to) => [from, to] as const),
      );
  }
}

function areNeighbours(i: number, j: number, size: number): boolean {
  const distance = Math.abs(i - j);
  return distance === 1 || distance === size - 1;
}
