/** Gives jobs to a thread, one after another. */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { aborted, OperationError, timedOut, unread } from '../base/errors.ts';
import type { CallOptions } from '../host/calls.ts';
import type { Answer, Job } from './worker.ts';

const TIMEOUT_MS = 60_000;

export class Thread {
  readonly #path: () => string;
  #worker: Worker | null = null;
  #last: Promise<unknown> = Promise.resolve();

  /** `path`: the database. */
  constructor(path: () => string) {
    this.#path = path;
  }

  /** Throws the errors of SQLite. A job that is given up ends its thread, because SQLite cannot be interrupted. */
  run(job: Job, options: CallOptions = {}): Promise<unknown[]> {
    const result = this.#last.then(() => this.#run(job, options));
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #run(job: Job, { signal, timeoutMs = TIMEOUT_MS }: CallOptions): Promise<unknown[]> {
    if (signal?.aborted === true) throw aborted(signal, false);
    this.#worker ??= new Worker(new URL(`./worker${extname(import.meta.url)}`, import.meta.url), {
      workerData: { path: this.#path() },
    });
    const worker = this.#worker;
    worker.ref();
    const answer = Promise.withResolvers<Answer>();
    const timer = setTimeout(() => answer.reject(unread(timedOut())), timeoutMs);
    const onAbort = (): void => answer.reject(unread(aborted(signal as AbortSignal, true)));
    const onExit = (): void => answer.reject(new OperationError('Stopped', 'notApplied', 'This member is stopping.'));
    signal?.addEventListener('abort', onAbort, { once: true });
    worker.once('message', answer.resolve).once('error', answer.reject).once('exit', onExit);
    worker.postMessage(job);
    try {
      const answered = await answer.promise;
      if ('error' in answered) throw answered.error;
      worker.unref();
      return answered.rows;
    } catch (error) {
      await this.close();
      throw error;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      worker.off('message', answer.resolve).off('error', answer.reject).off('exit', onExit);
    }
  }

  async close(): Promise<void> {
    const worker = this.#worker;
    this.#worker = null;
    await worker?.terminate();
  }
}
