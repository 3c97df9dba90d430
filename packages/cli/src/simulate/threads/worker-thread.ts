/** Starts worker threads, and sends them one job at a time. */
import { Worker } from 'node:worker_threads';
import { assert } from '@polder/core/internal';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { detectHang } from './hang-detector.ts';
import type { FromWorker, Job, JobType, Result, ToWorker, Update } from './jobs.ts';

/** The thread was terminated on purpose, so there is no result. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
}

/** The thread crashed, or was terminated because it hung. */
export class ThreadFailure extends CommandError {
  constructor(message: string) {
    super(ExitCode.unknown, message);
  }
}

interface PendingJob {
  readonly id: number;
  readonly onUpdate: (update: never) => void;
  readonly resolve: (answer: never) => void;
  readonly reject: (error: Error) => void;
}

export class WorkerThread {
  readonly #worker: Worker;
  readonly #stepCounter = new Int32Array(new SharedArrayBuffer(4));
  #lastId = 0;
  #pendingJob: PendingJob | null = null;
  #endReason: Error | null = null;
  #hangDetection: Promise<void> = Promise.resolve();

  constructor() {
    this.#worker = new Worker(workerEntry(), { execArgv: [], workerData: this.#stepCounter });
    this.#worker.on('message', (message: FromWorker) => this.#onMessage(message));
    this.#worker.on('error', (error: Error) =>
      this.#markEnded(new ThreadFailure(`A worker thread failed: ${error.message}`)),
    );
    this.#worker.on('exit', () => this.#markEnded(new Interrupted('the worker thread has ended')));
  }

  /**
   * Throws `Interrupted` if the thread is terminated. Throws a `CommandError` if the job fails, or if the user's
   * scenario code hangs.
   */
  run<Type extends JobType>(
    job: Job<Type>,
    onUpdate: (update: Update<Type>) => void = () => {},
  ): Promise<Result<Type>> {
    assert(this.#pendingJob === null, 'a worker thread does one job at a time');
    if (this.#endReason !== null) return Promise.reject(this.#endReason);
    const id = ++this.#lastId;
    const jobFinished = new AbortController();
    if ('source' in job && job.source.type === 'file') this.#hangDetection = this.#watchForHang(jobFinished.signal);
    return new Promise<Result<Type>>((resolve, reject) => {
      this.#pendingJob = { id, onUpdate, resolve, reject };
      this.#worker.postMessage({ id, job: job as Job } satisfies ToWorker);
    }).finally(() => jobFinished.abort());
  }

  /** Terminates the thread if a function of the scenario hangs. */
  async #watchForHang(signal: AbortSignal): Promise<void> {
    const message = await detectHang(this.#worker, this.#stepCounter, signal);
    if (message === null) return;
    this.#markEnded(new ThreadFailure(message));
    await this.#worker.terminate();
  }

  /** Whether the thread accepts no more jobs, for example after a crash or a hang. */
  get hasEnded(): boolean {
    return this.#endReason !== null;
  }

  async terminate(): Promise<void> {
    this.#markEnded(new Interrupted('the worker thread was ended'));
    await this.#hangDetection;
    await this.#worker.terminate();
  }

  #onMessage(message: FromWorker): void {
    const pending = this.#pendingJob;
    if (pending === null || pending.id !== message.id) return;
    if (message.type === 'update') return this.#reportProgress(pending, message.update);
    this.#pendingJob = null;
    if (message.type === 'answer') pending.resolve(message.answer as never);
    else pending.reject(new CommandError(ExitCode.unknown, message.message));
  }

  /** An error thrown by the progress callback fails the job, not the process. */
  #reportProgress(pending: PendingJob, update: unknown): void {
    try {
      pending.onUpdate(update as never);
    } catch (error) {
      this.#markEnded(error as Error);
    }
  }

  #markEnded(error: Error): void {
    this.#endReason ??= error;
    this.#pendingJob?.reject(this.#endReason);
    this.#pendingJob = null;
  }
}

/** Runs `body` with `count` threads, and terminates them when it settles or `signal` aborts. */
export async function withThreads<T>(
  count: number,
  signal: AbortSignal,
  body: (threads: readonly WorkerThread[]) => Promise<T>,
): Promise<T> {
  const threads = Array.from({ length: count }, () => new WorkerThread());
  const terminateAll = (): Promise<unknown> => Promise.all(threads.map((thread) => thread.terminate()));
  const onAbort = (): void => void terminateAll();
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  try {
    return await body(threads);
  } finally {
    signal.removeEventListener('abort', onAbort);
    await terminateAll();
  }
}

/** The worker's module, which is TypeScript in tests and JavaScript otherwise. */
function workerEntry(): URL {
  return new URL(import.meta.url.endsWith('.ts') ? './worker.ts' : './worker.js', import.meta.url);
}
