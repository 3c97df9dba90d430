/** Runs the pictures of lessons beside the page. */
import { framesOf } from './recordings.ts';
import type { ToPage, ToWorker } from './script.ts';

addEventListener('message', ({ data: { id, script } }: MessageEvent<ToWorker>) => {
  void framesOf(script).then((frames) => postMessage({ id, ...frames } satisfies ToPage));
});
