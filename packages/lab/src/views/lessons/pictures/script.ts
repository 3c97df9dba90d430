/** The messages between the page and the worker that computes the animation frames of a lesson step. */
import type { AnyPictureLesson } from '../lesson.ts';
import type { PictureId } from './pictures.ts';

/** The input from which the worker computes a lesson step's frames. A cue is one instruction to the picture. */
export interface Script {
  readonly picture: PictureId;
  /** The cues of all earlier steps. */
  readonly pastCues: readonly unknown[];
  /** The cues played before the step's question is shown. `answerCues` are played afterwards, and reveal the answer. */
  readonly introCues: readonly unknown[];
  readonly answerCues: readonly unknown[];
}

export interface Frames {
  readonly frames: readonly unknown[];
  /** The index of the frame shown at the question, which is also the first frame of the answer. */
  readonly questionFrameIndex: number;
}

/** The response echoes `id`, so that the page can ignore stale responses. */
export interface FramesRequest {
  readonly id: number;
  readonly script: Script;
}

export interface FramesResponse extends Frames {
  readonly id: number;
}

export function buildScript({ picture, steps }: AnyPictureLesson, index: number): Script {
  const { introCues = [], answerCues = [] } = steps[index] ?? {};
  const pastCues = steps.slice(0, index).flatMap((step) => [...step.introCues, ...step.answerCues]);
  return { picture, pastCues, introCues, answerCues };
}
