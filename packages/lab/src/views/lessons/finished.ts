/** Tracks which lessons the user has finished, in localStorage. */
import { readStored, writeStored } from '../../run/local-storage.ts';
import type { AnyLesson } from './lesson.ts';

const STORAGE_KEY = 'polder-lessons';

/**
 * The steps whose questions the user has answered, such as "quorums/1". If storage is unavailable, this set lasts only until
 * the page is closed.
 */
const seenSteps = new Set<string>();

/** Records that the user has answered this step's question. */
export function markStepSeen({ id }: AnyLesson, index: number): void {
  loadSeenSteps();
  seenSteps.add(`${id}/${index + 1}`);
  writeStored(STORAGE_KEY, [...seenSteps].join(' '));
}

/** Whether the user has answered all questions of a lesson. Jumping straight to the last step does not count. */
export function isFinished({ id, steps }: AnyLesson): boolean {
  loadSeenSteps();
  return steps.every((_, index) => seenSteps.has(`${id}/${index + 1}`));
}

/** Returns the index of the first unanswered step of a half-finished lesson, or null for any other lesson. */
export function findResumeStep({ id, steps }: AnyLesson): number | null {
  loadSeenSteps();
  const areSeen = steps.map((_, index) => seenSteps.has(`${id}/${index + 1}`));
  return areSeen.includes(true) && areSeen.includes(false) ? areSeen.indexOf(false) : null;
}

/** Adds what earlier visits and other tabs have stored. */
function loadSeenSteps(): void {
  for (const step of readStored(STORAGE_KEY)?.split(' ') ?? []) seenSteps.add(step);
}
