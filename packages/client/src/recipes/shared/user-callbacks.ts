/** What queues and schedules need to call the functions of a program. */
import { errorText } from './error-text.ts';

/** Offers a signal to a function, and tells afterwards whether the function may have returned early because of it. */
export class TrackedSignal {
  readonly #signal: AbortSignal;
  #wasAccessed = false;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  access(): AbortSignal {
    this.#wasAccessed = true;
    return this.#signal;
  }

  /** A function that never took the signal has run to its end. */
  get mayHaveInterrupted(): boolean {
    return this.#wasAccessed && this.#signal.aborted;
  }
}

/** Calls a listener in a later microtask. If it throws or rejects, the process gets a warning and goes on. */
export function notify(option: string, listener: () => unknown): void {
  Promise.resolve()
    .then(listener)
    .catch((error: unknown) => warnCallbackFailed(option, error));
}

export function warnCallbackFailed(option: string, error: unknown): void {
  process.emitWarning(`The option ${option} failed, and was ignored: ${errorText(error)}`, { code: 'CallbackFailed' });
}
