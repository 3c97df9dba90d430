import { areNonNegative, checkUsage } from '../base/options.ts';

/** A sliding window of call outcomes. It stores only counts, so its size does not grow with traffic. */
export interface Window {
  /** Whether the window is time-based, so that `record` needs the current time. */
  readonly timed: boolean;
  record(now: number, failed: boolean, slow: boolean): void;
  /** Turns the latest success into a failure. Returns false if the window holds none. */
  reviseSuccess?(): boolean;
  /** Drops expired calls. Call it before reading the counts. */
  advance(now: number): void;
  clear(): void;
  readonly calls: number;
  readonly failures: number;
  /** The number of slow calls in the window. */
  readonly slow: number;
}

/** The last `size` calls. */
export class CountWindow implements Window {
  readonly timed = false;
  /** Bit 0: failed; bit 1: slow. */
  readonly #ring: Uint8Array;
  #index = 0;
  calls = 0;
  failures = 0;
  slow = 0;

  constructor(size: number) {
    checkUsage(Number.isSafeInteger(size) && size > 0, 'new CountWindow(100)');
    this.#ring = new Uint8Array(size);
  }

  record(_now: number, failed: boolean, slow: boolean): void {
    const evictedBits = this.#ring[this.#index] ?? 0;
    const bits = (failed ? 1 : 0) | (slow ? 2 : 0);
    this.#ring[this.#index] = bits;
    this.#index = this.#index + 1 === this.#ring.length ? 0 : this.#index + 1;
    // Until the ring is full, the overwritten entries are zeros and subtract nothing.
    if (this.calls < this.#ring.length) this.calls++;
    this.failures += (bits & 1) - (evictedBits & 1);
    this.slow += (bits >> 1) - (evictedBits >> 1);
  }

  reviseSuccess(): boolean {
    if (this.failures === this.calls) return false;
    let index = this.#index;
    do index = (index === 0 ? this.#ring.length : index) - 1;
    while (((this.#ring[index] ?? 0) & 1) === 1);
    this.#ring[index] = (this.#ring[index] ?? 0) | 1;
    this.failures++;
    return true;
  }

  advance(): void {}

  clear(): void {
    this.#ring.fill(0);
    this.#index = 0;
    this.calls = 0;
    this.failures = 0;
    this.slow = 0;
  }
}

const BUCKETS = 10;

/** The calls made in the last `durationMs`, counted in ten buckets. */
export class TimeWindow implements Window {
  readonly timed = true;
  readonly #bucketMs: number;
  readonly #bucketCalls = new Float64Array(BUCKETS);
  readonly #bucketFailures = new Float64Array(BUCKETS);
  readonly #bucketSlowCalls = new Float64Array(BUCKETS);
  /** The end of the current bucket. */
  #endMs = -Infinity;
  #index = 0;
  calls = 0;
  failures = 0;
  slow = 0;

  constructor(durationMs: number) {
    checkUsage(areNonNegative(durationMs) && durationMs > 0, 'new TimeWindow(30_000)');
    this.#bucketMs = durationMs / BUCKETS;
  }

  record(now: number, failed: boolean, slow: boolean): void {
    if (now >= this.#endMs) this.advance(now);
    this.#bucketCalls[this.#index] = (this.#bucketCalls[this.#index] ?? 0) + 1;
    this.calls++;
    if (failed) {
      this.#bucketFailures[this.#index] = (this.#bucketFailures[this.#index] ?? 0) + 1;
      this.failures++;
    }
    if (slow) {
      this.#bucketSlowCalls[this.#index] = (this.#bucketSlowCalls[this.#index] ?? 0) + 1;
      this.slow++;
    }
  }

  reviseSuccess(): boolean {
    if (this.failures === this.calls) return false;
    let index = this.#index;
    while (this.#bucketFailures[index] === this.#bucketCalls[index]) index = (index + BUCKETS - 1) % BUCKETS;
    this.#bucketFailures[index] = (this.#bucketFailures[index] ?? 0) + 1;
    this.failures++;
    return true;
  }

  advance(now: number): void {
    if (now < this.#endMs) return;
    const elapsedBuckets = Math.floor((now - this.#endMs) / this.#bucketMs) + 1;
    if (!(elapsedBuckets < BUCKETS)) {
      this.clear();
      this.#endMs = now + this.#bucketMs;
      return;
    }
    for (let step = 0; step < elapsedBuckets; step++) this.#rotate();
    this.#endMs += elapsedBuckets * this.#bucketMs;
  }

  clear(): void {
    this.#bucketCalls.fill(0);
    this.#bucketFailures.fill(0);
    this.#bucketSlowCalls.fill(0);
    this.calls = 0;
    this.failures = 0;
    this.slow = 0;
  }

  /** Advances to the oldest bucket, and empties it. */
  #rotate(): void {
    this.#index = (this.#index + 1) % BUCKETS;
    this.calls -= this.#bucketCalls[this.#index] ?? 0;
    this.failures -= this.#bucketFailures[this.#index] ?? 0;
    this.slow -= this.#bucketSlowCalls[this.#index] ?? 0;
    this.#bucketCalls[this.#index] = 0;
    this.#bucketFailures[this.#index] = 0;
    this.#bucketSlowCalls[this.#index] = 0;
  }
}
