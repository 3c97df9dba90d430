/**
 * A picture is a custom illustration for a lesson that does not use the default cluster view. The lesson scripts it as
 * a list of instructions (cues). A web worker executes them with Polder's code (each picture's `recording.ts`), and the
 * page draws the resulting frames (`stage.tsx`).
 */
import type { JSX } from 'preact';
import type * as calls from './calls/recording.ts';
import type * as clocks from './clocks/recording.ts';
import type * as fleet from './fleet/recording.ts';
import type * as registers from './registers/recording.ts';
import type * as seeds from './seeds/recording.ts';

/** The instruction and frame types of each picture. */
interface Pictures {
  readonly clocks: readonly [instruction: clocks.Instruction, frame: clocks.Frame];
  readonly registers: readonly [instruction: registers.Instruction, frame: registers.Frame];
  readonly fleet: readonly [instruction: fleet.Cue, frame: fleet.Frame];
  readonly calls: readonly [instruction: calls.Cue, frame: calls.Frame];
  readonly seeds: readonly [instruction: seeds.Part, frame: seeds.Frame];
}

export type PictureId = keyof Pictures;
export type InstructionOf<Id extends PictureId> = Pictures[Id][0];
export type FrameOf<Id extends PictureId> = Pictures[Id][1];

/** Returns the frames for `nextInstructions`, after executing `pastInstructions`. Always returns at least one frame. */
export type RecordFrames<Id extends PictureId> = (
  pastInstructions: readonly InstructionOf<Id>[],
  nextInstructions: readonly InstructionOf<Id>[],
) => FrameOf<Id>[];

/** The renderer of a picture. */
export interface Stage<Id extends PictureId> {
  readonly Picture: (props: { readonly frame: FrameOf<Id> }) => JSX.Element;
  /** How long each frame is shown. */
  readonly frameMs: number;
}
