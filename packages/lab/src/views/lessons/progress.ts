/** How far a person has come in the present step, and how to go on. */
import { signal } from '@preact/signals';

export interface Progress {
  /** The step to which this belongs, as in its link. */
  readonly viewState: string;
  /** What a person has answered, or null. */
  readonly guess: number | null;
  /** Whether the answer has been seen. */
  readonly isSeen: boolean;
}

const progress = signal<Progress>({ viewState: '', guess: null, isSeen: false });

export function progressOf(viewState: string): Progress {
  return progress.value.viewState === viewState ? progress.value : { viewState, guess: null, isSeen: false };
}

/** Begins a step, with no answer yet. */
export function begin(viewState: string): void {
  progress.value = { viewState, guess: null, isSeen: false };
}

export function hasBegun(viewState: string): boolean {
  return progress.peek().viewState === viewState;
}

/** Notes the answer of a person, of which only the first one counts. Returns whether it does. */
export function guess(viewState: string, option: number): boolean {
  const before = progressOf(viewState);
  if (before.guess !== null) return false;
  progress.value = { ...before, guess: option };
  return true;
}

export function seen(viewState: string): void {
  progress.value = { ...progressOf(viewState), isSeen: true };
}

/** Moves a picture, whatever it shows. */
export interface Player {
  readonly isPlaying: boolean;
  readonly play: () => void;
  readonly pause: () => void;
  /** Shows the answer again from the question on. */
  readonly again: () => void;
  /** Returns the number of the answer that the run gives. */
  readonly answer: () => number | null;
}
