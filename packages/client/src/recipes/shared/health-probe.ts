import { Moment } from '../../support/clock.ts';
import type { RecipeContext } from './context.ts';

const PROBE_MS = 3_000;
const CURRENT_MS = 10_000;
/** Time without an answer after which leases may have ended that nobody wanted to end. */
const OUTAGE_MS = 4_000;
/** Time in which services register again after an outage: they try every 2 s, and a new leader may have to be elected. */
const RETURN_MS = 10_000;

/** Knows whether a member with a leader still answers. However many values a program keeps, one key is read. */
export class Pulse {
  readonly #context: RecipeContext;
  readonly #keys = new Set<string>();
  #last: Moment;
  /** End of the last outage. */
  #returned: Moment | null = null;
  #isRunning = false;

  constructor(context: RecipeContext) {
    this.#context = context;
    this.#last = new Moment(context.clock);
  }

  get isCurrent(): boolean {
    return this.#last.elapsedMs() < CURRENT_MS;
  }

  /** Whether keys may be missing only because their owners could not reach the store. */
  get isRecovering(): boolean {
    return this.#last.elapsedMs() > OUTAGE_MS || (this.#returned !== null && this.#returned.elapsedMs() < RETURN_MS);
  }

  /** `key`: one that the program may read. */
  begin(key: string): void {
    this.#last = new Moment(this.#context.clock);
    this.#keys.add(key);
    if (!this.#isRunning) void this.#run();
  }

  end(key: string): void {
    this.#keys.delete(key);
  }

  async #run(): Promise<void> {
    const { store, clock, closing } = this.#context;
    this.#isRunning = true;
    for (;;) {
      await clock.sleep(PROBE_MS, closing, true);
      const [key] = this.#keys;
      if (key === undefined || closing.aborted) break;
      const asked = new Moment(clock);
      try {
        await store.get(key, { timeout: PROBE_MS });
        if (this.#last.elapsedMs() > OUTAGE_MS) this.#returned = new Moment(clock);
        this.#last = asked;
      } catch {
        // The values are old until a member answers.
      }
    }
    this.#isRunning = false;
  }
}
