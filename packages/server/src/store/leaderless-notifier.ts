import { type Cancel, type Clock } from '../base/clock.ts';

/** An election may take this long, so shorter leaderless periods are not reported. */
const ELECTION_GRACE_MS = 3_000;

/** Notifies the consumer of a watch when no events can arrive because the member has no leader. */
export class LeaderlessNotifier {
  readonly #clock: Clock;
  readonly #hasLeader: () => boolean;
  readonly #onLeaderlessChange: (isLeaderless: boolean) => void;
  readonly #reportAfterMs: number;
  /** When the leader was lost, or null while there is a leader. */
  #leaderlessSinceMs: number | null = null;
  #hasReportedLeaderless = false;

  constructor(
    clock: Clock,
    hasLeader: () => boolean,
    onLeaderlessChange: (isLeaderless: boolean) => void,
    reportAfterMs = ELECTION_GRACE_MS,
  ) {
    this.#clock = clock;
    this.#reportAfterMs = reportAfterMs;
    this.#hasLeader = hasLeader;
    this.#onLeaderlessChange = onLeaderlessChange;
  }

  /** Calls `wake` when it is time for the next check. The caller clears the timer. */
  schedule(wake: () => void): Cancel {
    return this.#clock.after(this.#reportAfterMs / 3, wake, 'background');
  }

  /** Checks whether there is a leader, and calls the listener if that has changed. Rethrows the listener's errors. */
  check(): void {
    const nowMs = this.#clock.nowMs();
    this.#leaderlessSinceMs = this.#hasLeader() ? null : (this.#leaderlessSinceMs ?? nowMs);
    const isLeaderless =
      this.#leaderlessSinceMs !== null &&
      (this.#hasReportedLeaderless || nowMs >= this.#leaderlessSinceMs + this.#reportAfterMs);
    if (isLeaderless === this.#hasReportedLeaderless) return;
    this.#hasReportedLeaderless = isLeaderless;
    this.#onLeaderlessChange(isLeaderless);
  }
}
