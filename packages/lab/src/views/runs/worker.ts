/** Reads and checks one file. The page ends this worker if the user does not want to wait. */
import { open } from './open.ts';
import type { ToView, ToWorker } from './opened.ts';

const post = (message: ToView): void => postMessage(message);

onmessage = async ({ data }: MessageEvent<ToWorker>): Promise<void> => {
  try {
    await open(data, post);
  } catch (error) {
    post({ type: 'failed', sentence: error instanceof Error ? error.message : String(error) });
  }
};
