/** The user's progress in the current step. */
import { signal } from '@preact/signals';
import { readStored, writeStored } from '../../run/local-storage.ts';

export interface Progress {
  /** Identifies the step in the URL, where it is stored as the view state. */
  readonly stepId: string;
  /** The option that the user has chosen, or null. */
  readonly guess: number | null;
  readonly isAnswerSeen: boolean;
}

/** The tab keeps the last guess, because the page reloads if a picture could not be loaded. */
const STORAGE_KEY = 'polder-guess';

const progress = signal<Progress>(
  JSON.parse(readStored(STORAGE_KEY, 'sessionStorage') ?? 'null') ?? { stepId: '', guess: null, isAnswerSeen: false },
);

export function getProgress(stepId: string): Progress {
  return progress.value.stepId === stepId ? progress.value : { stepId, guess: null, isAnswerSeen: false };
}

/** Starts to play a step. The guess stays if the user returns to the step that they were last in. */
export function beginStep(stepId: string): void {
  setGuess(stepId, getProgress(stepId).guess);
}

function setGuess(stepId: string, guess: number | null): void {
  progress.value = { stepId, guess, isAnswerSeen: false };
  writeStored(STORAGE_KEY, JSON.stringify(progress.value), 'sessionStorage');
}

/** Records the user's guess. Only the first guess counts; returns whether this was the first. */
export function recordGuess(stepId: string, option: number): boolean {
  if (getProgress(stepId).guess !== null) return false;
  setGuess(stepId, option);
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
