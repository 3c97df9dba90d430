/** Plays the frames of a step: first up to the question, then the answer. */
import { batch, signal } from '@preact/signals';
import { watchWorker } from '../../controls/worker-failure.ts';
import type { PicturePosition } from '../position.ts';
import { beginStep, getProgress, markAnswerSeen, type Player } from '../progress.ts';
import { buildScript, type Frames, type FramesRequest, type FramesResponse } from './script.ts';

/**
 * The frames of the current step. If the previous step used the same picture, its frames stay on screen until the new
 * frames arrive.
 */
const stepFrames = signal<Frames>({ frames: [], questionFrameIndex: 0 });
const frameIndex = signal(0);
const isPlaying = signal(false);

let worker: Worker | null = null;
/** The ID of the picture to which the frames belong. */
let pictureId = '';
/** The ID of the latest request to the worker, and whether its frames have arrived. */
let [requestId, isReady] = [0, false];

export function enterPicture(viewState: string, { lesson, index }: PicturePosition): void {
  beginStep(viewState);
  worker ??= startWorker();
  isReady = false;
  if (pictureId !== lesson.picture) stepFrames.value = { frames: [], questionFrameIndex: 0 };
  pictureId = lesson.picture;
  isPlaying.value = true;
  // The summary keeps showing the last step's answer.
  const script = buildScript(lesson, Math.min(index, lesson.steps.length - 1));
  const message: FramesRequest = { id: ++requestId, script };
  worker.postMessage(message);
}

function startWorker(): Worker {
  const newWorker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
  watchWorker(newWorker, () => (worker = null));
  newWorker.addEventListener(
    'message',
    ({ data: { id, frames, questionFrameIndex } }: MessageEvent<FramesResponse>) => {
      if (id !== requestId) return;
      isReady = true;
      batch(() => {
        stepFrames.value = { frames, questionFrameIndex };
        frameIndex.value = 0;
        isPlaying.value = true;
      });
    },
  );
  return newWorker;
}

/** Returns the current frame, or null until the first one has arrived. */
export function currentFrame({ lesson }: PicturePosition): unknown {
  const frame = stepFrames.value.frames[frameIndex.value] ?? null;
  return pictureId === lesson.picture ? frame : null;
}

/** Shows the next frame. With `skipToEnd`, jumps to the next pause instead: the question, or the end of the answer. */
export function advanceFrame(viewState: string, { step }: PicturePosition, skipToEnd: boolean): void {
  if (!isReady) return;
  const { guess, isAnswerSeen } = getProgress(viewState);
  const { frames, questionFrameIndex } = stepFrames.peek();
  const stopIndex = guess === null && step !== null ? questionFrameIndex : frames.length - 1;
  if (frameIndex.peek() < stopIndex) frameIndex.value = skipToEnd ? stopIndex : frameIndex.peek() + 1;
  if (frameIndex.peek() < stopIndex) return;
  isPlaying.value = false;
  if (guess !== null && !isAnswerSeen) markAnswerSeen(viewState);
}

export function createPicturePlayer({ step }: PicturePosition): Player {
  return {
    isPlaying: isPlaying.value,
    play: () => (isPlaying.value = true),
    pause: () => (isPlaying.value = false),
    replay: () => {
      frameIndex.value = stepFrames.peek().questionFrameIndex;
      isPlaying.value = true;
    },
    getCorrectOption: () => {
      const { frames, questionFrameIndex } = stepFrames.value;
      const answerFrames = frames.slice(questionFrameIndex);
      const observed = { start: answerFrames[0], frames: answerFrames, end: answerFrames.at(-1) };
      // The cast is safe, because the worker computed these frames for this lesson.
      return step?.question.options.findIndex(([, isRight]) => isRight(observed as never)) ?? null;
    },
  };
}
