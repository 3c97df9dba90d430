import { checkUsage } from './options.ts';

/**
 * A handle that ends a subscription or undoes a circuit breaker's `isolate()`. `release` is idempotent, and a `using`
 * declaration calls it at the end of the block.
 */
export interface ReleaseHandle extends Disposable {
  release(): void;
}

export function createReleaseHandle(release: () => void): ReleaseHandle {
  let isHeld = true;
  const releaseOnce = (): void => {
    if (!isHeld) return;
    isHeld = false;
    release();
  };
  return { release: releaseOnce, [Symbol.dispose]: releaseOnce };
}

/** A list of listeners. A listener that throws or rejects affects neither the emitter nor the other listeners. */
export class Listeners<Event> {
  #listeners: readonly ((event: Event) => void)[] = [];
  #errorCount = 0;

  get hasListeners(): boolean {
    return this.#listeners.length > 0;
  }

  /** The number of times that a listener threw or rejected. */
  get errorCount(): number {
    return this.#errorCount;
  }

  subscribe(listener: (event: Event) => void): ReleaseHandle {
    checkUsage(typeof listener === 'function', 'subscribe((event) => { … })');
    // Wrapped, so that subscribing one function twice creates two subscriptions.
    const wrapper = (event: Event): void => listener(event);
    this.#listeners = [...this.#listeners, wrapper];
    return createReleaseHandle(() => {
      this.#listeners = this.#listeners.filter((each) => each !== wrapper);
    });
  }

  emit(event: Event): void {
    for (const listener of this.#listeners) {
      try {
        // TypeScript accepts an async function as a listener. Its unhandled rejection would end the process.
        const result: unknown = listener(event);
        if (result !== undefined) Promise.resolve(result).catch(this.#countError);
      } catch {
        this.#countError();
      }
    }
  }

  readonly #countError = (): void => {
    this.#errorCount++;
  };
}
