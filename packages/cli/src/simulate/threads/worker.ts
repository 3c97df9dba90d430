/** The entry point of a worker thread. It runs jobs, and sends their results with the ID of the job. */
import { setFlagsFromString } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { CommandError } from '../../exit-code.ts';
import type { FromWorker, ToWorker } from './jobs.ts';
import { performJob } from './perform.ts';

const port = parentPort;
if (port === null) throw new Error('this module must run in a worker thread started by worker-thread.ts');

// By default, V8's polymorphic inline caches hold four object shapes. Events, messages and effects come in more
// shapes than that. Raising the limit speeds up simulations by 5 to 10%.
setFlagsFromString('--max-valid-polymorphic-map-count=16');

// Publish the shared step counter as a global. Simulations update the counter, and `hang-detector.ts` monitors it.
Object.assign(globalThis, { [Symbol.for('polder.pulse')]: workerData });

port.on('message', ({ id, job }: ToWorker) => {
  const post = (message: FromWorker): void => port.postMessage(message);
  performJob(job, (update) => post({ id, type: 'update', update })).then(
    (result) => post({ id, type: 'answer', answer: result }),
    (error: unknown) => post({ id, type: 'failed', message: describeError(error) }),
  );
});

/** Users can fix a CommandError or a PolderError. Any other error is a bug, so its stack is included. */
function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error instanceof CommandError || error.name === 'PolderError' ? error.message : (error.stack ?? error.message);
}
