import type { Backlog } from './commands.ts';

/** Finds the time in which all workers run. It counts returned handlers, which mean the same in every library. */
export class DrainProgress {
  handledCount = 0;
  readonly #backlog: Backlog;
  readonly #runningWorkers = new Set<number>();
  #onStarted = (): void => {};
  #onFinished = (): void => {};
  readonly started = new Promise<void>((resolve) => (this.#onStarted = resolve));
  readonly finished = new Promise<void>((resolve) => (this.#onFinished = resolve));

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  get isFinished(): boolean {
    return this.handledCount >= this.#backlog.jobs;
  }

  onHandled(worker: number): void {
    const { workers, jobs } = this.#backlog;
    this.handledCount++;
    // The other workers may leave no job to one of them.
    if (this.#runningWorkers.add(worker).size === workers || this.handledCount >= jobs / 2) this.#onStarted();
    if (this.isFinished) this.#onFinished();
  }
}
