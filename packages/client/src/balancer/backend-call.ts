import type { Platform, TimerHandle } from '@polder/resilience';
import { STREAM_AFTER_MS } from '@polder/resilience/internal';
import { argumentTypeError } from '../support/error.ts';

/** The result of a call. `ignored` means that the caller stopped waiting: the call would have taken at least so long. */
export type CallResult = 'succeeded' | 'failed' | 'ignored';

/** A backend that was chosen for one call. */
export interface PickedBackend {
  readonly address: string;
  /** Reports how the call ended. Only the first report counts. */
  end(result: CallResult): void;
}

/** The statistics of the backend that a call goes to. */
export interface CallRecorder {
  /** Adds a call in flight, whose latency counts from `sinceMs`. */
  addInFlight(sinceMs: number): void;
  removeInFlight(sinceMs: number): void;
  /** Records good headers, whose body has yet to end. */
  recordHeaders(): void;
  record(result: CallResult, latencyMs: number): void;
}

/** Measures one call. It is in flight while its caller waits for the backend, be it for the headers or for the body. */
export class BackendCall implements PickedBackend {
  readonly address: string;
  readonly #recorder: CallRecorder;
  readonly #platform: Platform;
  /** Null while nobody waits. */
  #waitingSinceMs: number | null = null;
  #latencyMs = 0;
  #streamTimer: TimerHandle | null = null;
  #hasEnded = false;

  constructor(address: string, recorder: CallRecorder, platform: Platform) {
    this.address = address;
    this.#recorder = recorder;
    this.#platform = platform;
    this.#startWaiting();
  }

  /** Called when the headers have arrived. The time until somebody reads the body is not the backend's. */
  onHeaders(): void {
    this.#recorder.recordHeaders();
    this.stopWaiting();
  }

  stopWaiting(): void {
    this.#streamTimer?.cancel();
    if (this.#waitingSinceMs === null) return;
    this.#latencyMs = this.#platform.now() - this.#waitingSinceMs;
    this.#recorder.removeInFlight(this.#waitingSinceMs);
    this.#waitingSinceMs = null;
  }

  /** Called when somebody begins to read the body. */
  waitForBody(): void {
    if (this.#hasEnded) return;
    this.stopWaiting();
    const headersMs = this.#latencyMs;
    this.#startWaiting();
    // A stream could stay in flight for days. It may also be a body that hangs, so its wait so far is recorded.
    this.#streamTimer = this.#platform.schedule(STREAM_AFTER_MS, () => {
      this.report('ignored');
      this.#latencyMs = headersMs;
    });
    this.#streamTimer.keepAlive?.(false);
  }

  /** Like `end`, but may be repeated: a body can fail after it was presumed to succeed. */
  report(result: CallResult): void {
    this.stopWaiting();
    this.#recorder.record(result, this.#latencyMs);
  }

  readonly end = (result: CallResult): void => {
    if (result !== 'succeeded' && result !== 'failed' && result !== 'ignored') {
      throw argumentTypeError('The result', result, "'succeeded', 'failed' or 'ignored'", "picked.end('succeeded')");
    }
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.report(result);
  };

  #startWaiting(): void {
    this.#waitingSinceMs = this.#platform.now() - this.#latencyMs;
    this.#recorder.addInFlight(this.#waitingSinceMs);
  }
}
