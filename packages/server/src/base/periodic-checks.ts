/** Runs periodic checks, and backs them off while nothing happens, so that an idle process rarely wakes. */
import type { Cancel, Clock } from './clock.ts';

/** Activity is sampled once per round. Backed-off checks share the round's timer. */
const ROUND_MS = 4_000;
const QUIET_ROUNDS_BEFORE_BACKOFF = 3;
/** A backed-off interval is this many times as long, rounded up to whole rounds. */
const BACKOFF_FACTOR = 8;

interface Check {
  readonly intervalMs: number;
  readonly run: () => void;
  cancelTimer: Cancel;
}

export class PeriodicChecks {
  readonly #clock: Clock;
  readonly #checks = new Set<Check>();
  #cancelRounds: Cancel | null = null;
  #quietRounds = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isBackedOff(): boolean {
    return this.#quietRounds >= QUIET_ROUNDS_BEFORE_BACKOFF;
  }

  /** Like `Clock.every`. A task returns true while it has unfinished work, which counts as activity. */
  every(intervalMs: number, task: () => unknown): Cancel {
    const run = (): void => {
      if (task() === true) this.onActivity();
    };
    this.onActivity();
    const check = { intervalMs, run, cancelTimer: this.#clock.every(intervalMs, run) };
    this.#checks.add(check);
    this.#cancelRounds ??= this.#clock.every(ROUND_MS, () => this.#onRound());
    return () => this.#remove(check);
  }

  /** Returns every check to its own interval. It is cheap enough to be called for each write. */
  onActivity(): void {
    if (this.isBackedOff) {
      for (const check of this.#checks) check.cancelTimer = this.#clock.every(check.intervalMs, check.run);
    }
    this.#quietRounds = 0;
  }

  #onRound(): void {
    const round = ++this.#quietRounds - QUIET_ROUNDS_BEFORE_BACKOFF;
    if (round === 0) for (const check of this.#checks) check.cancelTimer();
    if (round <= 0) return;
    for (const { intervalMs, run } of this.#checks) {
      if (round % Math.ceil((BACKOFF_FACTOR * intervalMs) / ROUND_MS) === 0) run();
    }
  }

  #remove(check: Check): void {
    check.cancelTimer();
    this.#checks.delete(check);
    if (this.#checks.size > 0) return;
    this.#cancelRounds?.();
    this.#cancelRounds = null;
  }
}
