/** Web Worker that reads and checks one file. The page terminates it if the user cancels. */
import { open } from './open.ts';
import type { OpenRequest, WorkerResponse } from './opened-file.ts';

const post = (message: WorkerResponse): void => postMessage(message);

onmessage = async ({ data }: MessageEvent<OpenRequest>): Promise<void> => {
  try {
    await open(data, post);
  } catch (error) {
    post({ type: 'failed', errorMessage: error instanceof Error ? error.message : String(error) });
  }
};
