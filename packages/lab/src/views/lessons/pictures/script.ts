/** What the page and the worker say to each other about a step of a lesson. */
import type { AnyPictureLesson } from '../lesson.ts';
import type { PictureId } from './pictures.ts';

/** A step without its texts. */
export interface Script {
  readonly picture: PictureId;
  /** What happened in the steps before. */
  readonly past: readonly unknown[];
  readonly before: readonly unknown[];
  readonly shows: readonly unknown[];
}

export interface Frames {
  readonly frames: readonly unknown[];
  /** The number of the frame that one sees at the question, from 0. The answer begins with it. */
  readonly asked: number;
}

/** `id` says which step it is about. */
export interface ToWorker {
  readonly id: number;
  readonly script: Script;
}

export interface ToPage extends Frames {
  readonly id: number;
}

export function scriptOf({ picture, steps }: AnyPictureLesson, index: number): Script {
  const { before = [], shows = [] } = steps[index] ?? {};
  const past = steps.slice(0, index).flatMap((step) => [...step.before, ...step.shows]);
  return { picture, past, before, shows };
}
