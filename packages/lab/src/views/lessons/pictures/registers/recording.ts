/**
 * Computes frames that show one register on five replicas, as in the Consistency view, with each replica's read
 * results.
 */
import type { Level } from '@polder/core/registers';
import type { Action } from '../../../levels/actions.ts';
import { type Moment, RegisterWorld } from '../../../levels/world.ts';

/** One instruction in a lesson's script for this picture. */
export type Part =
  /**
   * A partition, a heal or a write. Its animation is a series of snapshots (`Moment`s). If `moments` is set, the
   * animation pauses after that many snapshots.
   */
  | (Action & { readonly moments?: number })
  /** Resumes the last action's animation where it paused. */
  | { readonly type: 'continue' }
  /**
   * Shows what each replica returns at these consistency levels, and highlights the result for `member` and `level`.
   */
  | { readonly type: 'read'; readonly levels: readonly Level[]; readonly member: number; readonly level: Level };

export interface Frame {
  readonly moment: Moment;
  readonly levels: readonly Level[];
  readonly read: { readonly member: number; readonly level: Level } | null;
}

const MEMBERS = 5;
let world: RegisterWorld | null = null;
/** Caches the last result, because a question and its answer often replay the same actions. */
let cached: { readonly key: string; readonly moments: readonly Moment[] } | null = null;

export function recordFrames(pastParts: readonly Part[], nextParts: readonly Part[]): Frame[] {
  const actions = pastParts.filter(isAction);
  let shownCount = countShownMoments(
    pastParts.findLast(({ type }) => type !== 'read'),
    actions,
  );
  const buildFrame = (part: Part | undefined): Frame => ({
    moment: replayActions(actions)[shownCount - 1] as Moment,
    ...getReadDisplay(part),
  });
  if (nextParts.length === 0) return [buildFrame(pastParts.at(-1))];
  return nextParts.flatMap((part) => {
    if (part.type === 'read') return [buildFrame(part)];
    if (isAction(part)) {
      actions.push(part);
      shownCount = 0;
    }
    return Array.from({ length: countShownMoments(part, actions) - shownCount }, () => {
      shownCount++;
      return buildFrame(part);
    });
  });
}

/** Returns how many of the last action's snapshots have been shown once this instruction has run. */
function countShownMoments(part: Part | undefined, actions: readonly Action[]): number {
  return part !== undefined && 'moments' in part && part.moments !== undefined
    ? part.moments
    : replayActions(actions).length;
}

/** Replays the actions, and returns the snapshots that the last action produces. */
function replayActions(actions: readonly Action[]): readonly Moment[] {
  const key = JSON.stringify(actions);
  if (cached?.key !== key) {
    world ??= new RegisterWorld(MEMBERS);
    cached = { key, moments: [...world.play(actions)] };
  }
  return cached.moments;
}

function isAction(part: Part): part is Extract<Part, Action> {
  return part.type === 'write' || part.type === 'cut';
}

/** Returns the read results to display. They stay visible only until the next instruction. */
function getReadDisplay(part: Part | undefined): Pick<Frame, 'levels' | 'read'> {
  return part?.type === 'read' ? { levels: part.levels, read: part } : { levels: [], read: null };
}
