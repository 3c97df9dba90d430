/** Shows the frames of a step one after the other: until the question, and then the answer. */
import { batch, signal } from '@preact/signals';
import type { PicturePosition } from '../position.ts';
import { begin, markSeen, type Player, progressOf } from '../progress.ts';
import { type Frames, scriptOf, type ToPage, type ToWorker } from './script.ts';

/** The frames of the present step. Those of the step before stay until the worker has them, if their picture is the same. */
const shown = signal<Frames>({ frames: [], asked: 0 });
const at = signal(0);
const isPlaying = signal(false);

let worker: Worker | null = null;
/** The picture for which the frames are made. */
let picture = '';
/** How many steps were entered, and whether the frames of the last one are there. */
let [entered, isReady] = [0, false];

export function enterPicture(viewState: string, { lesson, index }: PicturePosition): void {
  begin(viewState);
  worker ??= startWorker();
  isReady = false;
  if (picture !== lesson.picture) shown.value = { frames: [], asked: 0 };
  picture = lesson.picture;
  isPlaying.value = true;
  // After the last step, its answer stays.
  const script = scriptOf(lesson, Math.min(index, lesson.steps.length - 1));
  const message: ToWorker = { id: ++entered, script };
  worker.postMessage(message);
}

function startWorker(): Worker {
  const started = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  started.addEventListener('message', ({ data: { id, frames, asked } }: MessageEvent<ToPage>) => {
    if (id !== entered) return;
    isReady = true;
    batch(() => {
      shown.value = { frames, asked };
      at.value = 0;
      isPlaying.value = true;
    });
  });
  return started;
}

/** The present frame, or null before the first one is there. */
export function presentFrame({ lesson }: PicturePosition): unknown {
  const frame = shown.value.frames[at.value] ?? null;
  return picture === lesson.picture ? frame : null;
}

/** Shows the next frame, or with `isHasty` the last one before the picture stops. */
export function goOn(viewState: string, { step }: PicturePosition, isHasty: boolean): void {
  if (!isReady) return;
  const { guess, isSeen } = progressOf(viewState);
  const { frames, asked } = shown.peek();
  const last = guess === null && step !== null ? asked : frames.length - 1;
  if (at.peek() < last) at.value = isHasty ? last : at.peek() + 1;
  if (at.peek() < last) return;
  isPlaying.value = false;
  if (guess !== null && !isSeen) markSeen(viewState);
}

export function picturePlayer({ step }: PicturePosition): Player {
  return {
    isPlaying: isPlaying.value,
    play: () => (isPlaying.value = true),
    pause: () => (isPlaying.value = false),
    again: () => {
      at.value = shown.peek().asked;
      isPlaying.value = true;
    },
    answer: () => {
      const { frames, asked } = shown.value;
      const seenFrames = frames.slice(asked);
      const what = { start: seenFrames[0], frames: seenFrames, end: seenFrames.at(-1) };
      // The worker has made these frames for this lesson.
      return step?.question.options.findIndex(([, isRight]) => isRight(what as never)) ?? null;
    },
  };
}
