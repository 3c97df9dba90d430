/** Web Worker that reads and checks one file. The page terminates it if the user cancels. */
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
