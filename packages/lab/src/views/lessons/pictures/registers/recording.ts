/** One register at five replicas, as in the Consistency view, and what reads get there. */
import type { Level } from '@polder/core/registers';
import type { Act } from '../../../levels/acts.ts';
import { type Moment, RegisterWorld } from '../../../levels/world.ts';

export type Part =
  /** The network is cut or healed, or a client writes. With `moments`, the picture stops after so many of them. */
  | (Act & { readonly moments?: number })
  /** The last act goes on where the picture stopped. */
  | { readonly type: 'continue' }
  /** The picture shows what reads of these levels get at each replica, and marks one of them. */
  | { readonly type: 'read'; readonly levels: readonly Level[]; readonly member: number; readonly level: Level };

export interface Frame {
  readonly moment: Moment;
  readonly levels: readonly Level[];
  readonly read: { readonly member: number; readonly level: Level } | null;
}

const MEMBERS = 5;
let world: RegisterWorld | null = null;
/** What was played last. A question and its answer often show the same. */
let played: { readonly name: string; readonly moments: readonly Moment[] } | null = null;

export function recording(past: readonly Part[], next: readonly Part[]): Frame[] {
  const acts = past.filter(isAct);
  let shown = momentsOf(
    past.findLast(({ type }) => type !== 'read'),
    acts,
  );
  const frame = (part: Part | undefined): Frame => ({ moment: play(acts)[shown - 1] as Moment, ...readIn(part) });
  if (next.length === 0) return [frame(past.at(-1))];
  return next.flatMap((part) => {
    if (part.type === 'read') return [frame(part)];
    if (isAct(part)) {
      acts.push(part);
      shown = 0;
    }
    return Array.from({ length: momentsOf(part, acts) - shown }, () => {
      shown++;
      return frame(part);
    });
  });
}

/** Returns how many moments after the last act have been seen after this part. */
function momentsOf(part: Part | undefined, acts: readonly Act[]): number {
  return part !== undefined && 'moments' in part && part.moments !== undefined ? part.moments : play(acts).length;
}

/** Returns the moments after the last act. */
function play(acts: readonly Act[]): readonly Moment[] {
  const name = JSON.stringify(acts);
  if (played?.name !== name) {
    world ??= new RegisterWorld(MEMBERS);
    played = { name, moments: [...world.play(acts)] };
  }
  return played.moments;
}

function isAct(part: Part): part is Extract<Part, Act> {
  return part.type === 'write' || part.type === 'cut';
}

/** Answers are shown until something else happens. */
function readIn(part: Part | undefined): Pick<Frame, 'levels' | 'read'> {
  return part?.type === 'read' ? { levels: part.levels, read: part } : { levels: [], read: null };
}
