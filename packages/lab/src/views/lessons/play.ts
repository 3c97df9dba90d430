/**
 * Controls the playback of a simulation run during a lesson. In each lesson step, playback pauses at the question. Once
 * the user has guessed, it continues to the moment that reveals the answer.
 */
import type { RunStore } from '../../run/store.ts';
import { findCorrectOption, findRun, parsePosition, type RingPosition, stepTimes } from './position.ts';
import { beginStep, getProgress, markAnswerSeen, type Player } from './progress.ts';

/** Creates the player for a lesson that uses the cluster view, in which the replicas are drawn in a ring. */
export function createRingPlayer(run: RunStore, { step, schedule, index }: RingPosition): Player {
  const times = stepTimes(schedule, index);
  return {
    isPlaying: run.isPlaying.value,
    play: () => run.play(),
    pause: () => run.pause(),
    replay: () => {
      run.seek(times.startUs);
      run.play();
    },
    getCorrectOption: () =>
      run.recording === null || step === null ? null : findCorrectOption(step.question, run.recording, times),
  };
}

/** The maximum simulated time to play between two steps. A longer gap is skipped, to keep up with the text. */
const MAX_GAP_US = 150_000;

/** Starts a step. If the user arrives from the previous step, playback also covers the time between the two steps. */
export function enterStep(run: RunStore, position: RingPosition): void {
  const { lesson, schedule, index } = position;
  const { previousEndUs, playbackStartUs, startUs } = stepTimes(schedule, index);
  beginStep(run.viewState.peek());
  const atUs = run.atUs.peek();
  if (!isRunLoadedForStep(run, position) || (run.recording?.endUs ?? 0) < startUs) {
    run.open(findRun(lesson, schedule, index).plan, playbackStartUs, '');
  } else if (atUs < Math.max(previousEndUs, startUs - MAX_GAP_US) || atUs > startUs) run.seek(playbackStartUs);
  run.play();
}

function isRunLoadedForStep(run: RunStore, { lesson, schedule, index }: RingPosition): boolean {
  const { setup, changes } = findRun(lesson, schedule, index).plan;
  return JSON.stringify([run.setup.peek(), run.changes.peek()]) === JSON.stringify([setup, changes]);
}

/** Pauses playback at the question or the answer. Called whenever the time changes. */
export function pauseAtStepTarget(run: RunStore): void {
  const position = parsePosition(run.viewState.value);
  const atUs = run.atUs.value;
  if (position === null || position.schedule === null || position.step === null || run.scene.value === null) return;
  const { startUs, endUs } = stepTimes(position.schedule, position.index);
  const { stepId, guess, isAnswerSeen } = getProgress(run.viewState.value);
  const untilUs = guess === null ? startUs : endUs;
  if (atUs < untilUs) return;
  if (guess !== null && !isAnswerSeen) markAnswerSeen(stepId);
  if (!run.isPlaying.value) return;
  run.pause();
  run.seek(untilUs);
}
