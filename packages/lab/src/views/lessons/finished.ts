/** Which lessons a person has finished. Only this browser knows it. */
import { store, stored } from '../../run/stored.ts';
import type { AnyLesson } from './lesson.ts';

const STORED = 'polder-lessons';

/** The steps whose answers were seen, such as "quorums/1". Without storage they last until the page is closed. */
const seenSteps = new Set<string>();

/** Notes that a person has guessed in this step, and has seen the answer. */
export function remember({ id }: AnyLesson, index: number): void {
  load();
  seenSteps.add(`${id}/${index + 1}`);
  store(STORED, [...seenSteps].join(' '));
}

/** Whether a person has seen all answers of a lesson. A link to its end does not finish it. */
export function isFinished({ id, steps }: AnyLesson): boolean {
  load();
  return steps.every((_, index) => seenSteps.has(`${id}/${index + 1}`));
}

/** Adds what earlier visits and other tabs have stored. */
function load(): void {
  for (const step of stored(STORED)?.split(' ') ?? []) seenSteps.add(step);
}
