/** Plays the run to what the current step shows, and stops it there. */
import type { RunStore } from '../../run/store.ts';
import { answerOf, parsePosition, type RingPosition, runOf, timesOf } from './position.ts';
import { begin, hasBegun, markSeen, type Player, progressOf } from './progress.ts';

export function ringPlayer(run: RunStore, { step, schedule, index }: RingPosition): Player {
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

/**
 * Of a longer gap between two steps, only this much is played. Otherwise the text would be far ahead of the picture.
 */
const BETWEEN_US = 150_000;

/** Begins a step. Coming from the step before, one sees what happens in between. */
export function enter(run: RunStore, position: RingPosition): void {
  const { lesson, schedule, index } = position;
  const { beforeUs, fromUs, startUs } = timesOf(schedule, index);
  begin(run.viewState.peek());
  const atUs = run.atUs.peek();
  if (!isShown(run, position) || (run.recording?.endUs ?? 0) < startUs) {
    run.open(runOf(lesson, schedule, index).plan, fromUs, '');
  } else if (atUs < Math.max(beforeUs, startUs - BETWEEN_US) || atUs > startUs) run.seek(fromUs);
  run.play();
}

function isShown(run: RunStore, { lesson, schedule, index }: RingPosition): boolean {
  const { setup, changes } = runOf(lesson, schedule, index).plan;
  return JSON.stringify([run.setup.peek(), run.changes.peek()]) === JSON.stringify([setup, changes]);
}

/** Whether the user has switched to a run that does not belong to the lesson. */
export function isOtherRun(run: RunStore): boolean {
  const setup = run.setup.value;
  const viewState = run.viewState.peek();
  const position = parsePosition(viewState);
  if (position === null || position.schedule === null || !hasBegun(viewState)) return false;
  return JSON.stringify(setup) !== JSON.stringify(runOf(position.lesson, position.schedule, position.index).plan.setup);
}

/** Pauses playback at the question or the answer. Called whenever the time changes. */
export function stopInTime(run: RunStore): void {
  const position = parsePosition(run.viewState.value);
  const atUs = run.atUs.value;
  if (position === null || position.schedule === null || position.step === null || run.scene.value === null) return;
  const { startUs, endUs } = timesOf(position.schedule, position.index);
  const { viewState, guess, isSeen } = progressOf(run.viewState.value);
  const untilUs = guess === null ? startUs : endUs;
  if (atUs < untilUs) return;
  if (guess !== null && !isSeen) markSeen(viewState);
  if (!run.isPlaying.value) return;
  run.pause();
  run.seek(untilUs);
}
