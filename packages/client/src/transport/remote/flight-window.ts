/** A member proposes no more at once. */
const MAX_BYTES = 8 * 1024 * 1024;
/** A smaller flight shows how distant a member is, and little of how much it can take. */
const MIN_BYTES = 64 * 1024;
/** The window after an overload, from which later answers find the right size. */
const OVERLOAD_BYTES = 512 * 1024;
/** The share of a call's remaining time within which everything in flight should be answered. */
const FLIGHT_SHARE = 0.6;
/** While calls fail by overload, there is no gain in sending one that may be late. So it needs this share of its timeout. */
const OVERLOAD_SHARE = 0.7;
/** A longer timeout counts as this one, because a member keeps no proposal for longer, and other calls share the line. */
const MAX_TIMEOUT_MS = 5_000;
/** The first calls may meet an outage, so a longer time is never taken for the member's distance. */
const MAX_DISTANCE_MS = 1_000;
/** A longer time without any answer is an outage. */
const MAX_SILENCE_MS = 2_000;

export interface TimedCall {
  readonly timeoutMs: number;
  readonly deadlineMs: number;
}

export interface AnsweredCall {
  /** The time that the call had left when it was sent. */
  readonly remainingMs: number;
  readonly sentAtMs: number;
  /** What was in flight while the call was, including the call. */
  readonly flightBytes: number;
}

/** Learns from a burst's calls how many bytes may be unanswered, and how much time a call needs. */
export class FlightWindow {
  bytes = MAX_BYTES;
  readonly #margin: number;
  #neededMs = 0;
  #fastestMs = MAX_DISTANCE_MS;
  /** Since when calls have been waiting without any response. */
  #silenceStartMs = 0;
  #outageEndMs = -Infinity;

  /** A waiting call needs `margin` times as long as recent calls have taken. */
  constructor(margin: number) {
    this.#margin = margin;
  }

  /** The time that a waiting call must have left. */
  getNeededMs(timeoutMs: number): number {
    return Math.min(this.#neededMs, OVERLOAD_SHARE * timeoutMs, MAX_TIMEOUT_MS);
  }

  /** Called when a call begins while nothing is in flight or waiting. */
  reset(nowMs: number): void {
    this.bytes = MAX_BYTES;
    this.#neededMs = 0;
    this.#silenceStartMs = nowMs;
  }

  /** Called first for each answer or rejection, on whichever connection. */
  onResponse(nowMs: number): void {
    if (nowMs - this.#silenceStartMs > MAX_SILENCE_MS) this.#outageEndMs = nowMs;
    this.#silenceStartMs = nowMs;
  }

  /** `flightCalls` calls are in flight, so that many answers replace the time that earlier ones needed. */
  onAnswered({ remainingMs, sentAtMs, flightBytes }: AnsweredCall, nowMs: number, flightCalls: number): void {
    // A call that has sat out an outage says nothing about the next ones.
    if (sentAtMs < this.#outageEndMs) return;
    const tookMs = nowMs - sentAtMs;
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const targetMs = Math.max(FLIGHT_SHARE * Math.min(remainingMs, MAX_TIMEOUT_MS), 2 * this.#fastestMs);
    if (flightBytes >= MIN_BYTES)
      this.bytes = Math.min(MAX_BYTES, Math.max(MIN_BYTES, (flightBytes * targetMs) / Math.max(1, tookMs)));
    // After a late answer the window shrinks, so the next calls take less.
    const neededMs = this.#margin * Math.min(tookMs, targetMs);
    this.#neededMs = Math.max(this.#fastestMs, this.#neededMs + (neededMs - this.#neededMs) / flightCalls);
  }

  /** Called when a call has timed out, or the member has rejected it as one too many. */
  onOverload(call: TimedCall, nowMs: number): void {
    this.onRefused(call, nowMs);
    this.bytes = Math.min(this.bytes, OVERLOAD_BYTES);
  }

  /** Called when a waiting call was refused. That says nothing about calls with longer timeouts. */
  onRefused({ timeoutMs, deadlineMs }: TimedCall, nowMs: number): void {
    // A call that has lost its time in an outage, present or past, says nothing about what the others need.
    const isSilent = nowMs - this.#silenceStartMs > Math.min(timeoutMs / 2, MAX_SILENCE_MS);
    if (isSilent || deadlineMs - timeoutMs < this.#outageEndMs) return;
    this.#neededMs = Math.max(this.#neededMs, Math.min(timeoutMs, MAX_TIMEOUT_MS));
  }
}
