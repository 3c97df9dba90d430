import { Moment } from '../../support/clock.ts';
import type { RecipeContext } from './context.ts';

const PROBE_INTERVAL_MS = 3_000;
const STALE_AFTER_MS = 10_000;
/** Time without an answer after which leases may have ended that nobody wanted to end. */
const OUTAGE_MS = 4_000;
/** Time in which services register again after an outage: they try every 2 s, and a new leader may have to be elected. */
const RECOVERY_MS = 10_000;

/** Knows whether a member with a leader still answers. However many values a program keeps, one key is read. */
export class HealthProbe {
  readonly #context: RecipeContext;
  readonly #keys = new Set<string>();
  #lastResponse: Moment;
  /** End of the last outage. */
  #recoveredAt: Moment | null = null;
  #isRunning = false;

  constructor(context: RecipeContext) {
    this.#context = context;
    this.#lastResponse = new Moment(context.clock);
  }

  get isCurrent(): boolean {
    return this.#lastResponse.elapsedMs() < STALE_AFTER_MS;
  }

  /** Whether keys may be missing only because their owners could not reach the store. */
  get isRecovering(): boolean {
    return (
      this.#lastResponse.elapsedMs() > OUTAGE_MS ||
      (this.#recoveredAt !== null && this.#recoveredAt.elapsedMs() < RECOVERY_MS)
    );
  }

  /** `key`: one that the program may read. */
  addKey(key: string): void {
    this.#lastResponse = new Moment(this.#context.clock);
    this.#keys.add(key);
    if (!this.#isRunning) void this.#run();
  }

  removeKey(key: string): void {
    this.#keys.delete(key);
  }

  async #run(): Promise<void> {
    const { store, clock, closing } = this.#context;
    this.#isRunning = true;
    for (;;) {
      await clock.sleep(PROBE_INTERVAL_MS, closing, true);
      const [key] = this.#keys;
      if (key === undefined || closing.aborted) break;
      const sentAt = new Moment(clock);
      try {
        await store.get(key, { timeout: PROBE_INTERVAL_MS });
        if (this.#lastResponse.elapsedMs() > OUTAGE_MS) this.#recoveredAt = new Moment(clock);
        this.#lastResponse = sentAt;
      } catch {
        // The values are old until a member answers.
      }
    }
    this.#isRunning = false;
  }
}
