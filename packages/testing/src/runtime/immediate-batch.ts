const IMMEDIATES_PER_ITERATION = 32;

// Captured at load time, because tests may mock Node's timers.
const { setImmediate: realSetImmediate } = globalThis;

/**
 * Lets many events share one iteration of the event loop. Between two immediates, Node runs all ticks and promise
 * callbacks and reports unhandled errors, just as it does between two iterations, but without a system call.
 */
export class ImmediateBatch {
  #queuedCount = 0;
  #onDrained: (() => void) | null = null;
  #wasInterrupted = false;

  /** Resolves when no tick or promise callback is left. Only one call may be pending. */
  drain(): Promise<void> {
    return new Promise(this.#wait);
  }

  /** Must be called for each unhandled error. Node then goes on with the next immediate, although ticks may be left. */
  onUnhandledError(): void {
    this.#wasInterrupted = true;
  }

  readonly #wait = (onDrained: () => void): void => {
    this.#onDrained = onDrained;
    if (this.#queuedCount > 0) return;
    for (; this.#queuedCount < IMMEDIATES_PER_ITERATION; this.#queuedCount++) realSetImmediate(this.#onImmediate);
  };

  readonly #onImmediate = (): void => {
    this.#queuedCount--;
    const onDrained = this.#onDrained;
    if (onDrained === null) return;
    this.#onDrained = null;
    if (this.#wasInterrupted) this.#wait(onDrained);
    else onDrained();
    this.#wasInterrupted = false;
  };
}
