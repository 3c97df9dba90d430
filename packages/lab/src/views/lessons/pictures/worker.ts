/** Web Worker that computes the frames of lesson animations off the main thread. */
import { computeFrames } from './recordings.ts';
import type { FramesRequest, FramesResponse } from './script.ts';

addEventListener('message', ({ data: { id, script } }: MessageEvent<FramesRequest>) => {
  // A rejection alone would not reach the page.
  void computeFrames(script).then((frames) => postMessage({ id, ...frames } satisfies FramesResponse), reportError);
});
