import { Moment } from '../../support/clock.ts';
import type { RecipeContext } from './context.ts';

const PROBE_INTERVAL_MS = 3_000;
const STALE_AFTER_MS = 10_000;
/** After this long without a response, the leases of healthy processes may have expired. */
const OUTAGE_THRESHOLD_MS = 4_000;
/**
 * How long services get to register again after an outage. They retry every 2 s, and a leader may have to be elected
 * first.
 */
const RECOVERY_MS = 10_000;

/**
 * Tracks whether the store is reachable, meaning that some member responds and has a leader. The probe polls a single
 * key, even if the program watches many.
 */
export class HealthProbe {
  readonly #context: RecipeContext;
  /** Reference counts by key, because several watchers may add the same key. */
  readonly #refCounts = new Map<string, number>();
  #lastResponse: Moment;
  /** When the last outage ended. */
  #recoveredAt: Moment | null = null;
  #isRunning = false;

  constructor(context: RecipeContext) {
    this.#context = context;
    this.#lastResponse = new Moment(context.clock);
  }

  get isStoreReachable(): boolean {
    return this.#lastResponse.elapsedMs() < STALE_AFTER_MS;
  }

  /** True during and shortly after an outage. A leased key may then be missing although its owner is still alive. */
  get isRecovering(): boolean {
    return (
      this.#lastResponse.elapsedMs() > OUTAGE_THRESHOLD_MS ||
      (this.#recoveredAt !== null && this.#recoveredAt.elapsedMs() < RECOVERY_MS)
    );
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
    for (;;) {
      await clock.sleep(PROBE_INTERVAL_MS, closeSignal, true);
      const [key] = this.#refCounts.keys();
      if (key === undefined || closeSignal.aborted) break;
      const sentAt = new Moment(clock);
      try {
        await store.get(key, { timeout: PROBE_INTERVAL_MS });
        if (this.#lastResponse.elapsedMs() > OUTAGE_THRESHOLD_MS) this.#recoveredAt = new Moment(clock);
        this.#lastResponse = sentAt;
      } catch {
        // `#lastResponse` keeps ageing, so `isStoreReachable` turns false if the failures continue.
      }
    }
    this.#isRunning = false;
  }
}
