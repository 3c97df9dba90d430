/** Keeps a worker's jobs from starving its acks and keep-alives, and reports a job that does. */
import type { Clock } from '../support/clock.ts';

/** Jobs that follow each other without I/O or a timer may hold the event loop for this long. */
const TIME_SLICE_MS = 20;
/** Fractions of the TTL. A lease survives a block of a little more than half. */
const PROBE_FRACTION = 1 / 10;
const WARNING_FRACTION = 4 / 10;

export class EventLoopMonitor {
  readonly #clock: Clock;
  readonly #queueName: string;
  readonly #ttlMs: number;
  #sliceEndMs: number | null = null;
  #isProbing = false;

  constructor(clock: Clock, queueName: string, ttlMs: number) {
    this.#clock = clock;
    this.#queueName = queueName;
    this.#ttlMs = Math.max(ttlMs, 1_000);
  }

  /** Whether a job may start now. If not, `onNextSlice` is called after the event loop has turned. */
  mayStart(onNextSlice: () => void): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#sliceEndMs !== null) return nowMs <= this.#sliceEndMs;
    this.#sliceEndMs = nowMs + TIME_SLICE_MS;
    void this.#clock.sleep(0).then(() => {
      this.#sliceEndMs = null;
      onNextSlice();
    });
    return true;
  }

  /** Measures how late a timer fires, from now until no job runs. */
  async probeWhile(isBusy: () => boolean): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    const intervalMs = this.#ttlMs * PROBE_FRACTION;
    do {
      const dueMs = this.#clock.monotonicMs() + intervalMs;
      await this.#clock.sleep(intervalMs, undefined, true);
      const blockedMs = Math.round(this.#clock.monotonicMs() - dueMs);
      if (blockedMs >= this.#ttlMs * WARNING_FRACTION) this.#warn(blockedMs);
    } while (isBusy());
    this.#isProbing = false;
  }

  #warn(blockedMs: number): void {
    const problem = `The event loop was blocked for at least ${blockedMs} ms while a job of the queue ${JSON.stringify(this.#queueName)} ran`;
    const effect = `After half of its ttl of ${this.#ttlMs} ms, a worker may count as crashed, and its jobs run again`;
    const remedy = 'Compute in a worker thread, or raise the option ttl of work to twice the longest computation';
    process.emitWarning(`${problem}. ${effect}. ${remedy}.`, { code: 'EventLoopBlocked' });
  }
}
