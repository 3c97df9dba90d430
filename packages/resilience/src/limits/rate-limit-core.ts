import { areAmounts, checkUsage } from '../base/options.ts';

/** A token bucket (Turner, 1986): `permits` per `perMs` in the long run, `burst` at once after quiet times. */
export class RateLimitCore {
  readonly permits: number;
  readonly perMs: number;
  readonly burst: number;
  /** Below 0 when calls wait for tokens to come. */
  #tokens: number;
  #filledMs: number | null = null;

  constructor(permits: number, perMs: number, burst: number) {
    checkUsage(areAmounts(permits, perMs, burst), 'new RateLimitCore(permits, perMs, burst)');
    this.permits = permits;
    this.perMs = perMs;
    this.burst = burst;
    this.#tokens = burst;
  }

  /** How long the call has to wait, having its token; -1 when that would be longer than `maxWaitMs`. */
  decide(now: number, maxWaitMs: number): number {
    this.#fill(now);
    const waitMs = this.waitMs(now);
    if (waitMs > maxWaitMs) return -1;
    this.#tokens--;
    return waitMs;
  }

  /** Until there would be a token. */
  waitMs(now: number): number {
    this.#fill(now);
    // Rounding may leave a bucket a hair short of a token.
    const missing = 1 - this.#tokens;
    return missing < 1e-9 ? 0 : (missing * this.perMs) / this.permits;
  }

  /** Takes back the token of a call that gave up waiting for its start at `_startMs`. */
  giveBack(_startMs?: number): void {
    this.#tokens = Math.min(this.burst, this.#tokens + 1);
  }

  available(now: number): number {
    this.#fill(now);
    return Math.max(0, Math.floor(this.#tokens + 1e-9));
  }

  #fill(now: number): void {
    if (this.#filledMs !== null && now > this.#filledMs) {
      this.#tokens = Math.min(this.burst, this.#tokens + ((now - this.#filledMs) * this.permits) / this.perMs);
    }
    this.#filledMs = now;
  }
}

/** Starts that may be out of date before the list is cut: cutting copies it. */
const WORTH_CUTTING = 1_000;

/** At most `permits` calls in any `perMs`, wherever that time begins. It remembers when each of these calls started. */
export class WindowLimitCore extends RateLimitCore {
  /** Ascending. Starts in the future belong to calls that wait. */
  readonly #starts: number[] = [];
  /** Place of the first start that still counts. */
  #first = 0;

  constructor(permits: number, perMs: number) {
    super(permits, perMs, permits);
  }

  override decide(now: number, maxWaitMs: number): number {
    const waitMs = this.waitMs(now);
    if (waitMs > maxWaitMs) return -1;
    this.#insert(now + waitMs);
    return waitMs;
  }

  override waitMs(now: number): number {
    this.#forget(now);
    // The next call may start when the call that many places before it has left the window.
    const place = this.#starts.length - this.permits;
    if (place < this.#first) return 0;
    const waitMs = (this.#starts[place] ?? now) + this.perMs - now;
    // Sums of times are rounded: who comes back after `retryAfterMs` must not be a hair too early.
    return waitMs < 0.001 ? 0 : waitMs;
  }

  override giveBack(startMs = this.#starts.at(-1)): void {
    const place = startMs === undefined ? -1 : this.#starts.lastIndexOf(startMs);
    if (place >= this.#first) this.#starts.splice(place, 1);
  }

  override available(now: number): number {
    this.#forget(now);
    return Math.max(0, this.permits - (this.#starts.length - this.#first));
  }

  /** Where a waiting call gave up, the next one may start before others that wait. */
  #insert(startMs: number): void {
    let place = this.#starts.length;
    while (place > this.#first && (this.#starts[place - 1] ?? 0) > startMs) place--;
    this.#starts.splice(place, 0, startMs);
  }

  #forget(now: number): void {
    while ((this.#starts[this.#first] ?? Infinity) + this.perMs <= now) this.#first++;
    if (this.#first < WORTH_CUTTING || this.#first * 2 < this.#starts.length) return;
    this.#starts.splice(0, this.#first);
    this.#first = 0;
  }
}
