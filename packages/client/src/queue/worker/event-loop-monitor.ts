/** Keeps a worker's jobs from starving its acks and keep-alives, and reports a job that does. */
import type { Clock } from '../../support/clock.ts';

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
  #runningCount = 0;
  #probeDueMs: number | null = null;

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

  onJobStarted(): void {
    this.#runningCount++;
    if (this.#probeDueMs === null) void this.#probe();
  }

  onJobEnded(): void {
    this.#checkDelay();
    this.#runningCount--;
  }

  /** Measures how late a timer fires, from now until no job runs. */
  async #probe(): Promise<void> {
    const intervalMs = this.#ttlMs * PROBE_FRACTION;
    while (this.#runningCount > 0) {
      this.#probeDueMs = this.#clock.monotonicMs() + intervalMs;
      await this.#clock.sleep(intervalMs, undefined, true);
      if (this.#runningCount > 0) this.#checkDelay();
    }
    this.#probeDueMs = null;
  }

  #checkDelay(): void {
    const nowMs = this.#clock.monotonicMs();
    const blockedMs = Math.round(nowMs - (this.#probeDueMs ?? nowMs));
    if (blockedMs < this.#ttlMs * WARNING_FRACTION) return;
    this.#probeDueMs = nowMs;
    this.#warn(blockedMs);
  }

  #warn(blockedMs: number): void {
    const problem = `The event loop was blocked for at least ${blockedMs} ms while a job of the queue ${JSON.stringify(this.#queueName)} ran`;
    const effect = `After half of its ttl of ${this.#ttlMs} ms, a worker may count as crashed, and its jobs run again`;
    const remedy = 'Compute in a worker thread, or raise the option ttl of work to twice the longest computation';
    process.emitWarning(`${problem}. ${effect}. ${remedy}.`, { code: 'EventLoopBlocked' });
  }
}
