/**
 * Measures how long requests wait in a socket that is read more slowly than its client writes. A client acknowledges a
 * PING behind all that it has written so far, so whatever is read before the acknowledgement is older than the PING.
 */
import { performance } from 'node:perf_hooks';

const PING_INTERVAL_MS = 250;
/** Bounds the memory for a client that acknowledges nothing. */
const MAX_PINGS = 256;

export class ReadLag {
  readonly #ping: (onAcknowledged: () => void) => void;
  /** When the unacknowledged PINGs were sent, oldest first. */
  readonly #sentAtMs: number[] = [];
  #nextPingMs = 0;
  /** Whether the lag has exceeded a call's whole timeout since the connection last caught up. */
  #hasLostCall = false;

  constructor(ping: (onAcknowledged: () => void) => void) {
    this.#ping = ping;
  }

  get isMeasuring(): boolean {
    return this.#sentAtMs.length > 0;
  }

  /** Called when the connection leaves requests in its socket. */
  onBehind(): void {
    const nowMs = performance.now();
    if (nowMs < this.#nextPingMs || this.#sentAtMs.length >= MAX_PINGS) return;
    this.#nextPingMs = nowMs + PING_INTERVAL_MS;
    this.#sentAtMs.push(nowMs);
    this.#ping(() => {
      this.#sentAtMs.shift();
      this.#hasLostCall &&= this.isMeasuring;
    });
  }

  /**
   * Returns the time to charge to a call that was just read. It is 0 until a call has expired in the socket, so that a
   * burst which can be read in time loses none of its calls to the reserve for their commit.
   */
  charge(timeoutMs: number | null): number {
    const oldestMs = this.#sentAtMs[0];
    if (oldestMs === undefined || timeoutMs === null) return 0;
    const lagMs = performance.now() - oldestMs;
    this.#hasLostCall ||= lagMs >= timeoutMs;
    return this.#hasLostCall ? lagMs : 0;
  }
}
