/** Moves the run to what the present step shows, and stops it there. */
import type { RunStore } from '../../run/store.ts';
import { answerOf, placeOf, type RingPlace, runOf, timesOf } from './place.ts';
import { begin, hasBegun, type Player, progressOf, seen } from './progress.ts';

export function ringPlayer(run: RunStore, { step, schedule, index }: RingPlace): Player {
  const times = timesOf(schedule, index);
  return {
    isPlaying: run.isPlaying.value,
    play: () => run.play(),
    pause: () => run.pause(),
    again: () => {
      run.seek(times.startUs);
      run.play();
    },
    answer: () => (run.recording === null || step === null ? null : answerOf(step.question, run.recording, times)),
  };
}

/** If more happens between two steps, only the end of it is shown. Otherwise the text would be far ahead. */
const BETWEEN_US = 150_000;

/** Begins a step. Coming from the step before, one sees what happens in between. */
export function enter(run: RunStore, place: RingPlace): void {
  const { lesson, schedule, index } = place;
  const { beforeUs, fromUs, startUs } = timesOf(schedule, index);
  begin(run.viewState.peek());
  const atUs = run.atUs.peek();
  if (!isShown(run, place) || (run.recording?.endUs ?? 0) < startUs) {
    run.open(runOf(lesson, schedule, index).plan, fromUs, '');
  } else if (atUs < Math.max(beforeUs, startUs - BETWEEN_US) || atUs > startUs) run.seek(fromUs);
  run.play();
}

function isShown(run: RunStore, { lesson, schedule, index }: RingPlace): boolean {
  const { setup, changes } = runOf(lesson, schedule, index).plan;
  return JSON.stringify([run.setup.peek(), run.changes.peek()]) === JSON.stringify([setup, changes]);
}

/** Whether somebody has chosen another run, which no lesson is about. */
export function isOtherRun(run: RunStore): boolean {
  const setup = run.setup.value;
  const viewState = run.viewState.peek();
  const place = placeOf(viewState);
  if (place === null || place.schedule === null || !hasBegun(viewState)) return false;
  return JSON.stringify(setup) !== JSON.stringify(runOf(place.lesson, place.schedule, place.index).plan.setup);
}

/** Called whenever time has passed. */
export function stopInTime(run: RunStore): void {
  const place = placeOf(run.viewState.value);
  const atUs = run.atUs.value;
  if (place === null || place.schedule === null || place.step === null || run.scene.value === null) return;
  const { startUs, endUs } = timesOf(place.schedule, place.index);
  const { viewState, guess, isSeen } = progressOf(run.viewState.value);
  const untilUs = guess === null ? startUs : endUs;
  if (atUs < untilUs) return;
  if (guess !== null && !isSeen) seen(viewState);
  if (!run.isPlaying.value) return;
  run.pause();
  run.seek(untilUs);
}
