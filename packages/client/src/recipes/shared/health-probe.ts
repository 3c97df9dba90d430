import { DEFAULT_MAX_BACKOFF_MS } from '../../support/backoff.ts';
import { Moment } from '../../support/clock.ts';
import { RoundTripEstimator } from '../../support/round-trip-estimator.ts';
import { FAILOVER_MS } from '../../support/timing.ts';
import type { RecipeContext } from './context.ts';

/** It is also the timeout of a probe, which must outlast a failover. */
const PROBE_INTERVAL_MS = 1.5 * FAILOVER_MS;
/** A response may always be this late without counting as an outage. */
const MIN_TOLERATED_DELAY_MS = 1_000;
/** Leaves room for one probe that times out, and the next. */
const STALE_AFTER_MS = 3 * PROBE_INTERVAL_MS + MIN_TOLERATED_DELAY_MS;
/** A wait belongs to the link only if this many responses in a row have it. Otherwise it was an outage. */
const WAIT_WINDOW = 3;
/** A timer that is later than this shows a blocked event loop. */
const BLOCKED_LAG_MS = MIN_TOLERATED_DELAY_MS / 4;
/** The time for two elections with the default settings. */
const ELECTION_MS = 4_000;
/** How long services get to register again after an outage. Both their connection and their request back off. */
const RECOVERY_MS = ELECTION_MS + FAILOVER_MS + 2 * DEFAULT_MAX_BACKOFF_MS;
/** This many responses take longer than `RECOVERY_MS`, not counting the outages between them. */
export const RESPONSES_PER_RECOVERY = Math.ceil(RECOVERY_MS / PROBE_INTERVAL_MS) + 1;

/**
 * Tracks whether the store is reachable, meaning that some member responds and has a leader. The probe polls a single
 * key, even if the program watches many.
 */
export class HealthProbe {
  responseCount = 0;
  readonly #context: RecipeContext;
  /** Reference counts by key, because several watchers may add the same key. */
  readonly #refCounts = new Map<string, number>();
  /** How much later than `PROBE_INTERVAL_MS` one response follows another, because of the link and the event loop. */
  readonly #delays = new RoundTripEstimator();
  /** The delays of the last responses, without the lag of the probe's timer. */
  #recentWaitsMs = Array<number>(WAIT_WINDOW).fill(0);
  /** When the last answered probe was sent. */
  #lastResponse: Moment;
  /** When the last response arrived. */
  #silentSince: Moment;
  /** When the last outage ended. */
  #recoveredAt: Moment | null = null;
  #isRunning = false;

  constructor(context: RecipeContext) {
    this.#context = context;
    this.#lastResponse = new Moment(context.clock);
    this.#silentSince = this.#lastResponse;
  }

  get isStoreReachable(): boolean {
    return this.#lastResponse.elapsedMs() < STALE_AFTER_MS + Math.min(this.#delays.timeoutMs, STALE_AFTER_MS);
  }

  /** True during and shortly after an outage. A leased key may then be missing although its owner is still alive. */
  get isRecovering(): boolean {
    return this.#isInOutage || (this.#recoveredAt !== null && this.#recoveredAt.elapsedMs() < RECOVERY_MS);
  }

  /** Whether the next response is so late that the leases of healthy processes may have expired. */
  get #isInOutage(): boolean {
    const thresholdMs = PROBE_INTERVAL_MS + MIN_TOLERATED_DELAY_MS + this.#delays.timeoutMs;
    return this.#silentSince.elapsedMs() > Math.min(thresholdMs, STALE_AFTER_MS);
  }

  /** Starts probing if necessary. The program must have permission to read `key`. */
  addKey(key: string): void {
    this.#lastResponse = new Moment(this.#context.clock);
    this.#refCounts.set(key, (this.#refCounts.get(key) ?? 0) + 1);
    if (!this.#isRunning) void this.#run();
  }

  removeKey(key: string): void {
    const remaining = (this.#refCounts.get(key) ?? 0) - 1;
    if (remaining > 0) this.#refCounts.set(key, remaining);
    else this.#refCounts.delete(key);
  }

  async #run(): Promise<void> {
    const { store, clock, closeSignal } = this.#context;
    this.#isRunning = true;
    this.#silentSince = new Moment(clock);
    for (;;) {
      const sleptAt = new Moment(clock);
      await clock.sleep(PROBE_INTERVAL_MS, closeSignal, true);
      const lagMs = Math.max(0, sleptAt.elapsedMs() - PROBE_INTERVAL_MS);
      const [key] = this.#refCounts.keys();
      if (key === undefined || closeSignal.aborted) break;
      const sentAt = new Moment(clock);
      try {
        await store.get(key, { timeout: PROBE_INTERVAL_MS });
        this.#onResponse(sentAt, lagMs);
      } catch {
        // `#lastResponse` keeps ageing, so `isStoreReachable` turns false if the failures continue.
      }
    }
    this.#isRunning = false;
  }

  #onResponse(sentAt: Moment, lagMs: number): void {
    const now = new Moment(this.#context.clock);
    const silenceMs = this.#silentSince.elapsedMs();
    if (this.#isInOutage) this.#recoveredAt = now;
    // A long outage or pause says nothing about the usual delay.
    if (silenceMs < STALE_AFTER_MS) this.#learnDelay(lagMs, Math.max(0, silenceMs - PROBE_INTERVAL_MS - lagMs));
    this.#lastResponse = sentAt;
    this.#silentSince = now;
    this.responseCount++;
  }

  /** No outage makes a timer late. A blocked event loop does, and its waits count however irregular they are. */
  #learnDelay(lagMs: number, waitMs: number): void {
    this.#recentWaitsMs = [...this.#recentWaitsMs.slice(1), waitMs];
    this.#delays.addSample(lagMs + (lagMs > BLOCKED_LAG_MS ? waitMs : Math.min(...this.#recentWaitsMs)));
  }
}
