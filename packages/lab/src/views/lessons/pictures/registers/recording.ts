/**
 * Computes the animation frames of a lesson's picture. Like the Consistency view, the picture shows one register on
 * five replicas, and what a read returns at each replica.
 */
import type { Level } from '@polder/core/registers';
import type { Action } from '../../../levels/actions.ts';
import { RegisterCluster, type RegisterSnapshot } from '../../../levels/register-cluster.ts';

/** One instruction in a lesson's script for this picture. */
export type Instruction =
  /**
   * A partition, a heal or a write. Its animation is a series of `RegisterSnapshot`s. If `pauseAfter` is set, the
   * animation pauses after that many snapshots.
   */
  | (Action & { readonly pauseAfter?: number })
  /** Resumes the last action's animation where it paused. */
  | { readonly type: 'continue' }
  /**
   * Shows what each replica returns at these consistency levels, and highlights the result for `member` and `level`.
   */
  | { readonly type: 'read'; readonly levels: readonly Level[]; readonly member: number; readonly level: Level };

export interface Frame {
  readonly snapshot: RegisterSnapshot;
  readonly levels: readonly Level[];
  readonly read: { readonly member: number; readonly level: Level } | null;
}

const MEMBERS = 5;
let cluster: RegisterCluster | null = null;
/** Caches the last result, because a lesson's question and its answer often replay the same actions. */
let cached: { readonly key: string; readonly snapshots: readonly RegisterSnapshot[] } | null = null;

export function recordFrames(
  pastInstructions: readonly Instruction[],
  nextInstructions: readonly Instruction[],
): Frame[] {
  const actions = pastInstructions.filter(isAction);
  let shownCount = countShownSnapshots(
    pastInstructions.findLast(({ type }) => type !== 'read'),
    actions,
  );
  const buildFrame = (instruction: Instruction | undefined): Frame => ({
    snapshot: replayActions(actions)[shownCount - 1] as RegisterSnapshot,
    ...getReadDisplay(instruction),
  });
  if (nextInstructions.length === 0) return [buildFrame(pastInstructions.at(-1))];
  return nextInstructions.flatMap((instruction) => {
    if (instruction.type === 'read') return [buildFrame(instruction)];
    if (isAction(instruction)) {
      actions.push(instruction);
      shownCount = 0;
    }
    return Array.from({ length: countShownSnapshots(instruction, actions) - shownCount }, () => {
      shownCount++;
      return buildFrame(instruction);
    });
  });
}

/** Returns how many of the last action's snapshots have been shown once this instruction has run. */
function countShownSnapshots(instruction: Instruction | undefined, actions: readonly Action[]): number {
  return instruction !== undefined && 'pauseAfter' in instruction && instruction.pauseAfter !== undefined
    ? instruction.pauseAfter
    : replayActions(actions).length;
}

/** Replays the actions, and returns the snapshots that the last action produces. */
function replayActions(actions: readonly Action[]): readonly RegisterSnapshot[] {
  const key = JSON.stringify(actions);
  if (cached?.key !== key) {
    cluster ??= new RegisterCluster(MEMBERS);
    cached = { key, snapshots: [...cluster.play(actions)] };
  }
  return cached.snapshots;
}

function isAction(instruction: Instruction): instruction is Extract<Instruction, Action> {
  return instruction.type === 'write' || instruction.type === 'cut';
}

/** Returns the read results to display. They stay visible only until the next instruction. */
function getReadDisplay(instruction: Instruction | undefined): Pick<Frame, 'levels' | 'read'> {
  return instruction?.type === 'read' ? { levels: instruction.levels, read: instruction } : { levels: [], read: null };
}
