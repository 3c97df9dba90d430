/**
 * A fair queue: it runs jobs one at a time, round-robin among their owners. An owner with many jobs delays mainly
 * itself.
 */
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';

/** Default queue capacity: enough for about a minute of password checks. */
const MAX_WAITING = 1_000;

interface QueuedJob {
  readonly work: () => Promise<void>;
  readonly reject: (error: GrpcError) => void;
}

export class FairQueue {
  readonly #maxWaiting: number;
  /** One queue per owner, in round-robin order. Empty queues are removed. */
  readonly #queues = new Map<string, QueuedJob[]>();
  #waitingCount = 0;
  #isBusy = false;
  #hasReportedOverflow = false;
  /** Called with a log message when the queue overflows. */
  onFull: (message: string) => void = () => undefined;

  constructor(maxWaiting = MAX_WAITING) {
    this.#maxWaiting = maxWaiting;
  }

  get waitingCount(): number {
    return this.#waitingCount;
  }

  /**
   * Queues `work` for `owner`. Throws a GrpcError `resourceExhausted` if the queue is full and this owner has the most
   * jobs.
   */
  run<Result>(owner: string, work: () => Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const queue = this.#queues.get(owner) ?? [];
      this.#queues.set(owner, queue);
      queue.push({ work: () => work().then(resolve, reject), reject: reject });
      this.#waitingCount++;
      if (this.#waitingCount > this.#maxWaiting) this.#dropFromLongestQueue();
      if (!this.#isBusy) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isBusy = true;
    for (const [owner, queue] of this.#queues) {
      const next = queue.shift();
      // Reinsert the owner at the end, where this loop reaches it again.
      this.#queues.delete(owner);
      if (queue.length > 0) this.#queues.set(owner, queue);
      this.#waitingCount--;
      if (this.#waitingCount < this.#maxWaiting / 2) this.#hasReportedOverflow = false;
      await next?.work();
    }
    this.#isBusy = false;
  }

  /**
   * Drops the last job of the longest queue, so that a flooding owner loses its own jobs. On a tie, the last queue in
   * round-robin order is chosen.
   */
  #dropFromLongestQueue(): void {
    const [owner, queue] = [...this.#queues].reduce((longest, candidate) =>
      candidate[1].length >= longest[1].length ? candidate : longest,
    );
    if (!this.#hasReportedOverflow) {
      this.onFull(
        `${this.#maxWaiting} password checks are queued, which is the maximum, so some are being rejected. Most of them come from ${owner === '' ? 'administrators' : `"${owner}"`}`,
      );
    }
    this.#hasReportedOverflow = true;
    queue.pop()?.reject(new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: too many requests'));
    if (queue.length === 0) this.#queues.delete(owner);
    this.#waitingCount--;
  }
}
