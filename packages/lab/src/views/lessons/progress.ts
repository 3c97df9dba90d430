/** The user's progress in the current step. */
import { signal } from '@preact/signals';

export interface Progress {
  /** Identifies the step in the URL, where it is stored as the view state. */
  readonly viewState: string;
  /** The option that the user has chosen, or null. */
  readonly guess: number | null;
  readonly isAnswerSeen: boolean;
}

const progress = signal<Progress>({ viewState: '', guess: null, isAnswerSeen: false });

export function getProgress(viewState: string): Progress {
  return progress.value.viewState === viewState ? progress.value : { viewState, guess: null, isAnswerSeen: false };
}

/** Resets the progress for a new step. */
export function beginStep(viewState: string): void {
  progress.value = { viewState, guess: null, isAnswerSeen: false };
}

export function hasStepBegun(viewState: string): boolean {
  return progress.peek().viewState === viewState;
}

/** Records the user's guess. Only the first guess counts; returns whether this was the first. */
export function recordGuess(viewState: string, option: number): boolean {
  const before = getProgress(viewState);
  if (before.guess !== null) return false;
  progress.value = { ...before, guess: option };
  return true;
}

export function markAnswerSeen(viewState: string): void {
  progress.value = { ...getProgress(viewState), isAnswerSeen: true };
}

/** Playback controls, common to all lesson visualizations. */
export interface Player {
  readonly isPlaying: boolean;
  readonly play: () => void;
  readonly pause: () => void;
  /** Replays the answer, starting from the question. */
  readonly replay: () => void;
  /** Returns the index of the option that is correct for the run. */
  readonly getCorrectOption: () => number | null;
}
