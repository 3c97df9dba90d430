import { WakeUpSignal } from '../recipes/shared/wake-up-signal.ts';
import type { Change } from '../store/types.ts';
import { type KeyChange, toKeyChange } from './comparison.ts';
import { isMovable } from './job-ids.ts';

/** Maximum keys with buffered changes. Beyond that, backpressure pauses the watch. */
const MAX_KEYS = 5_000;

/** Buffers changes while earlier ones are being written to the target store. Keeps only the newest change per key. */
export class PendingChanges {
  readonly #changes = new Map<string, KeyChange>();
  readonly #changeSignal = new WakeUpSignal();
  readonly #capacitySignal = new WakeUpSignal();
  /** The newest revision whose changes have all been read. */
  #revision = 0;
  #isEnded = false;

  /** Reads until the watch ends. Resolves with the watch's error, or null if there was none. */
  async consume(watch: AsyncIterable<Change>): Promise<Error | null> {
    try {
      for await (const change of watch) {
        this.#add(change);
        while (this.#changes.size >= MAX_KEYS && !this.#isEnded) await this.#capacitySignal.wait();
      }
      return null;
    } catch (error) {
      return error as Error;
    } finally {
      this.end();
    }
  }

  /** Waits for changes. Resolves with null once the watch has ended and the buffer is empty. */
  async takeBatch(): Promise<{ readonly changes: readonly KeyChange[]; readonly revision: number } | null> {
    while (this.#changes.size === 0 && !this.#isEnded) await this.#changeSignal.wait();
    if (this.#changes.size === 0) return null;
    const changes = [...this.#changes.values()];
    this.#changes.clear();
    this.#capacitySignal.notify();
    return { changes, revision: this.#revision };
  }

  end(): void {
    this.#isEnded = true;
    this.#changeSignal.notify();
    this.#capacitySignal.notify();
  }

  #add(change: Change): void {
    const { keyBytes: key, revision } = change;
    const entry = change.type === 'put' && isMovable(change.entry) ? change.entry : undefined;
    // latin1 maps each byte to one character, so distinct keys yield distinct strings.
    this.#changes.set(Buffer.from(key).toString('latin1'), toKeyChange(key, entry));
    this.#revision = change.isLast ? revision : revision - 1;
    this.#changeSignal.notify();
  }
}
