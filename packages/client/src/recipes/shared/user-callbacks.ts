/** Helpers for calling user code from queues and schedules. */
import { errorText } from './error-text.ts';

/** Records whether a handler accessed its abort signal, and so may have returned early because of it. */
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

  /**
   * Whether the handler may have returned early because of an abort. A handler that never accessed the signal has run
   * to completion.
   */
  get mayHaveInterrupted(): boolean {
    return this.#wasAccessed && this.#signal.aborted;
  }
}

/** Calls a listener in a later microtask. If it throws or rejects, a process warning is emitted. */
export function callListenerSafely(optionName: string, listener: () => unknown): void {
  Promise.resolve()
    .then(listener)
    .catch((error: unknown) => warnCallbackFailed(optionName, error));
}

export function warnCallbackFailed(optionName: string, error: unknown): void {
  process.emitWarning(`The option ${optionName} failed, and was ignored: ${errorText(error)}`, {
    code: 'CallbackFailed',
  });
}
