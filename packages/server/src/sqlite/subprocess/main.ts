/** The entry point of the child process. It ends only when it is killed, or when its parent is gone. */
import { Worker } from 'node:worker_threads';
import { type ErrorFields, toErrorFields } from '../sql/error-fields.ts';
import { JOBS, type Job } from './jobs.ts';

export type JobMessage =
  | { readonly type: 'progress' }
  | { readonly type: 'result'; readonly result: unknown }
  | { readonly type: 'error'; readonly error: ErrorFields };

/** A running statement blocks the main thread, so a worker thread watches for the parent's exit. */
const WATCHDOG_SOURCE = `
  const { workerData: parent } = require('node:worker_threads');
  setInterval(() => process.ppid === parent || process.kill(process.pid, 'SIGKILL'), 200);`;

function send(message: JobMessage): void {
  // Sending fails only if the parent is gone, which ends this process anyway.
  process.send?.(message, () => undefined);
}

process.on('message', (job: Job) => {
  try {
    const run = JOBS[job.type] as (job: Job, reportProgress: () => void) => unknown;
    send({ type: 'result', result: run(job, () => send({ type: 'progress' })) });
  } catch (error) {
    send({ type: 'error', error: toErrorFields(error) });
  }
});
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));
// Ignore these signals: a terminal or service manager sends them to the whole process group, and the parent may want to
// finish its work first.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => undefined);
new Worker(WATCHDOG_SOURCE, { eval: true, workerData: Number(process.argv[2]) }).unref();
