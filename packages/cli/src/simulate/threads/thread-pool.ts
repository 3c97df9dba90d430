import type { Job, JobType, Result } from './jobs.ts';
import { Interrupted, WorkerThread } from './worker-thread.ts';

/** Gives each job to an idle thread. It starts threads on demand, also to replace those that have crashed or hung. */
export class ThreadPool {
  readonly #size: number;
  readonly #signal: AbortSignal;
  readonly #threads: WorkerThread[];
  /** A stack, so that the most recently used thread, whose code is the most optimized, gets the next job. */
  readonly #idleThreads: WorkerThread[];
  readonly #waiters: (() => void)[] = [];
  readonly #onAbort = (): void => void this.terminate();
  #busyCount = 0;
  #isTerminated = false;

  /** `threads` must be idle. The pool terminates all its threads when `signal` aborts. */
  constructor(threads: readonly WorkerThread[], size: number, signal: AbortSignal) {
    this.#size = size;
    this.#signal = signal;
    this.#threads = [...threads];
    this.#idleThreads = threads.toReversed();
    signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  /** Whether a job would start at once. */
  get hasCapacity(): boolean {
    return this.#busyCount < this.#size;
  }

  /** Throws as `WorkerThread.run` does. */
  async run<Type extends JobType>(job: Job<Type>): Promise<Result<Type>> {
    while (!this.hasCapacity) await new Promise<void>((resolve) => void this.#waiters.push(resolve));
    if (this.#isTerminated || this.#signal.aborted) throw new Interrupted('the worker threads were ended');
    const thread = this.#takeThread();
    this.#busyCount++;
    try {
      return await thread.run(job);
    } finally {
      this.#busyCount--;
      this.#idleThreads.push(thread);
      for (const wake of this.#waiters.splice(0)) wake();
    }
  }

  async terminate(): Promise<void> {
    this.#isTerminated = true;
    this.#signal.removeEventListener('abort', this.#onAbort);
    await Promise.all(this.#threads.map((thread) => thread.terminate()));
  }

  #takeThread(): WorkerThread {
    for (let idle = this.#idleThreads.pop(); idle !== undefined; idle = this.#idleThreads.pop()) {
      if (!idle.hasEnded) return idle;
    }
    const thread = new WorkerThread();
    this.#threads.push(thread);
    return thread;
  }
}
