import { WakeUpSignal } from './wake-up-signal.ts';

/** A conflating channel for one reader: a slow reader gets only the newest value. */
export class LatestValue<T> implements AsyncIterableIterator<T, void, void> {
  readonly #wakeUp = new WakeUpSignal();
  #pending: { readonly value: T } | null = null;
  #termination: { readonly error?: unknown } | null = null;

  set(value: T): void {
    this.#pending = { value };
    this.#wakeUp.notify();
  }

  /** Ends the iteration, with an error if one is given. A pending value is delivered first. */
  end(termination: { readonly error?: unknown } = {}): void {
    this.#termination ??= termination;
    this.#wakeUp.notify();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<T, void>> {
    while (this.#pending === null && this.#termination === null) await this.#wakeUp.wait();
    const pending = this.#pending;
    this.#pending = null;
    if (pending !== null) return { done: false, value: pending.value };
    if (this.#termination !== null && 'error' in this.#termination) throw this.#termination.error;
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<T, void>> {
    this.end();
    return { done: true, value: undefined };
  }
}
