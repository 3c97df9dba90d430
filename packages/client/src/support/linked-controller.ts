/**
 * The controllers linked to each signal. They share one listener, because `addEventListener` takes time linear in the
 * number of listeners. With one listener each, thousands of watches would block the event loop for seconds.
 */
const linksBySignal = new WeakMap<AbortSignal, SignalLink>();

/**
 * An `AbortController` that also aborts when any of the given signals does. Call `release()` to stop listening to those
 * signals. `AbortSignal.any` cannot be released, so it would leak memory on long-lived signals.
 */
export class LinkedController extends AbortController {
  readonly #links: readonly SignalLink[];

  constructor(...signals: readonly (AbortSignal | undefined)[]) {
    super();
    const definedSignals = signals.filter((signal) => signal !== undefined);
    const abortedSignal = definedSignals.find((signal) => signal.aborted);
    if (abortedSignal !== undefined) this.abort(abortedSignal.reason);
    this.#links = abortedSignal === undefined ? definedSignals.map(getLink) : [];
    for (const link of this.#links) link.add(this);
  }

  release(): void {
    for (const link of this.#links) link.delete(this);
  }
}

class SignalLink {
  readonly #signal: AbortSignal;
  readonly #controllers = new Set<AbortController>();
  readonly #onAbort = (): void => {
    for (const controller of this.#controllers) controller.abort(this.#signal.reason);
  };

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  add(controller: AbortController): void {
    if (this.#controllers.size === 0) this.#signal.addEventListener('abort', this.#onAbort, { once: true });
    this.#controllers.add(controller);
  }

  delete(controller: AbortController): void {
    if (this.#controllers.delete(controller) && this.#controllers.size === 0)
      this.#signal.removeEventListener('abort', this.#onAbort);
  }
}

function getLink(signal: AbortSignal): SignalLink {
  const link = linksBySignal.get(signal) ?? new SignalLink(signal);
  linksBySignal.set(signal, link);
  return link;
}
