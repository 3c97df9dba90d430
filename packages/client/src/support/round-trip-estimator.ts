/** Estimates how long a response may take, as TCP computes its retransmission timeout (RFC 6298 §2). */
export class RoundTripEstimator {
  #smoothedMs: number | null = null;
  #variationMs = 0;

  /** The time after which a response is unusually late. It is 0 before the first sample. */
  get timeoutMs(): number {
    return (this.#smoothedMs ?? 0) + 4 * this.#variationMs;
  }

  addSample(ms: number): void {
    if (this.#smoothedMs === null) {
      this.#smoothedMs = ms;
      this.#variationMs = ms / 2;
      return;
    }
    this.#variationMs += (Math.abs(ms - this.#smoothedMs) - this.#variationMs) / 4;
    this.#smoothedMs += (ms - this.#smoothedMs) / 8;
  }
}
