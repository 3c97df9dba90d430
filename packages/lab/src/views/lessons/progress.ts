/** The user's progress in the current step. */
import { signal } from '@preact/signals';

export interface Progress {
  /** Identifies the step in the URL, where it is stored as the view state. */
  readonly stepId: string;
  /** The option that the user has chosen, or null. */
  readonly guess: number | null;
  readonly isAnswerSeen: boolean;
}

const progress = signal<Progress>({ stepId: '', guess: null, isAnswerSeen: false });

export function getProgress(stepId: string): Progress {
  return progress.value.stepId === stepId ? progress.value : { stepId, guess: null, isAnswerSeen: false };
}

/** Resets the progress for a new step. */
export function beginStep(stepId: string): void {
  progress.value = { stepId, guess: null, isAnswerSeen: false };
}

export function hasStepBegun(stepId: string): boolean {
  return progress.peek().stepId === stepId;
}

/** Records the user's guess. Only the first guess counts; returns whether this was the first. */
export function recordGuess(stepId: string, option: number): boolean {
  const currentProgress = getProgress(stepId);
  if (currentProgress.guess !== null) return false;
  progress.value = { ...currentProgress, guess: option };
  return true;
}

export function markAnswerSeen(stepId: string): void {
  progress.value = { ...getProgress(stepId), isAnswerSeen: true };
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
