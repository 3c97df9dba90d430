/** A call is never slow before this time. A member is slow if it also needs `SLOW_FACTOR` times as long as another. */
export const SLOW_CALL_MS = 15;
export const SLOW_FACTOR = 4;
/** The members are compared again after this time, because the others may have become quicker. */
export const RECHECK_MS = 600_000;
/** Slow calls are mere outliers if they are this far apart, in time and in calls. */
const OUTLIER_GAP_MS = 1_000;
const OUTLIER_GAP_CALLS = 10;
/** What remains of the usual duration after each quicker call. */
const DECAY = 0.98;

/** Slow calls in close succession. */
export interface SlowSpell {
  readonly sinceMs: number;
  longestMs: number;
  lastAtMs: number;
  quickCallsSince: number;
}

/** Judges the calls of one connection by its own past. Slow calls teach it nothing, until they are accepted. */
export class CallHistory {
  spell: SlowSpell | null = null;
  #usualMs = 0;
  #accepted = { ms: 0, untilMs: 0 };

  get slowMs(): number {
    return Math.max(SLOW_CALL_MS, 2 * this.#usualMs);
  }

  /** Called when a call has ended, or is overdue. */
  record(durationMs: number, nowMs: number): void {
    if (durationMs > this.slowMs) {
      const longestMs = Math.max(durationMs, this.spell?.longestMs ?? 0);
      this.spell = Object.assign(this.spell ?? { sinceMs: nowMs - durationMs }, {
        longestMs,
        lastAtMs: nowMs,
        quickCallsSince: 0,
      });
      return;
    }
    const { spell } = this;
    if (spell && ++spell.quickCallsSince > OUTLIER_GAP_CALLS && nowMs > spell.lastAtMs + OUTLIER_GAP_MS)
      this.spell = null;
    const limitMs = nowMs < this.#accepted.untilMs ? this.#accepted.ms : 0;
    this.#usualMs = Math.min(limitMs, Math.max(durationMs, DECAY * this.#usualMs));
  }

  /** Takes the slow calls as usual, because they are not their member's fault. */
  accept(nowMs: number): void {
    this.#usualMs = this.spell?.longestMs ?? this.#usualMs;
    this.#accepted = { ms: this.#usualMs, untilMs: nowMs + RECHECK_MS };
    this.spell = null;
  }
}
