import type { GiveUpReason } from '../base/outcome.ts';
import type { Runtime } from '../runtime/runtime.ts';

/** Attempts of this process, so that it is known which of two began first. */
let attempts = 0;

export function lastAttemptSerial(): number {
  return attempts;
}

/** What a pipeline tells the work it runs; one per attempt. Pass it on as `parent` to a pipeline that is called from within. */
export class Context {
  /** 1 for the first try. */
  readonly attempt: number;
  /** When the call's time ends, in the runtime's milliseconds; Infinity without a time-out. */
  readonly deadline: number;
  /** Whether this repeats earlier work, or was called by what does: its load is already in somebody's budget. */
  readonly repeats: boolean;
  /** @internal Counts all attempts of this process in the order of their beginning. */
  readonly serial: number = ++attempts;
  readonly #runtime: Runtime;
  /** Most attempts end without anybody having asked for a signal, cancelled or abandoned them. */
  #ending: Ending | null = null;

  constructor(runtime: Runtime, attempt: number, deadline: number, repeats: boolean) {
    this.#runtime = runtime;
    this.attempt = attempt;
    this.deadline = deadline;
    this.repeats = repeats;
  }

  /**
   * Aborted when this attempt is to stop: a time-out, the caller's abort, a hedge that won. The first two also abort it later, while the
   * caller reads the body of a response. Made when first asked for.
   */
  get signal(): AbortSignal {
    return this.#end().signal();
  }

  /** Milliseconds left, never less than 0; Infinity without a time-out. */
  remainingMs(): number {
    return this.deadline === Infinity ? Infinity : Math.max(0, this.deadline - this.#runtime.now());
  }

  /** @internal Whether the work asked for its signal. */
  get hasSignal(): boolean {
    return this.#ending?.hasSignal ?? false;
  }

  /** @internal */
  cancel(reason: unknown): void {
    this.#end().cancel(reason);
  }

  /** @internal The work has ended, perhaps long after the call that wanted it. */
  settle(): void {
    this.#ending?.settle();
  }

  /** @internal For work that was cancelled: at its end, or now when it has ended already. */
  whenSettled(callback: () => void): void {
    this.#end().whenSettled(callback);
  }

  #end(): Ending {
    this.#ending ??= new Ending();
    return this.#ending;
  }
}

class Ending {
  readonly #callbacks: (() => void)[] = [];
  #settled = false;
  #controller: AbortController | null = null;
  #cancelled = false;
  #reason: unknown;

  get hasSignal(): boolean {
    return this.#controller !== null;
  }

  signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController();
      if (this.#cancelled) this.#controller.abort(this.#reason);
    }
    return this.#controller.signal;
  }

  cancel(reason: unknown): void {
    if (this.#cancelled) return;
    this.#cancelled = true;
    this.#reason = reason;
    this.#controller?.abort(reason);
  }

  settle(): void {
    this.#settled = true;
    for (const callback of this.#callbacks.splice(0)) callback();
  }

  whenSettled(callback: () => void): void {
    if (this.#settled) callback();
    else this.#callbacks.push(callback);
  }
}

// ── bodies that callers read after the call ────────────────────────────────────────────────────────────────────

/** A response that counts as a failure. Its caller may still get it, if no attempt brings a better one. */
export class FailedResponse extends Error {
  override readonly name = 'FailedResponse';
  readonly status: number;
  readonly headers: unknown;
  readonly response: object;
  /** Set by the retry policy that lets this response stand. */
  gaveUp: GiveUpReason | undefined = undefined;

  constructor(status: number, response: object) {
    super(`HTTP ${status}`);
    this.status = status;
    this.headers = (response as { readonly headers?: unknown }).headers;
    this.response = response;
  }
}

/** Made at first use, as older workers have none. There, what watches over a body ends with its timer or signal. */
let collected: FinalizationRegistry<() => void> | null = null;

/** Calls back once nobody can read the body any more. `callback` must not refer to the body. */
export function whenCollected(body: object, callback: () => void): void {
  if (typeof FinalizationRegistry === 'undefined') return;
  collected ??= new FinalizationRegistry((call) => call());
  collected.register(body, callback);
}

/** From now on, aborting the signal cancels the body. */
export function cancelWithSignal(body: object, context: Context, signal: AbortSignal): void {
  const listener = { handleEvent: () => context.cancel(signal.reason) };
  if (signal.aborted) {
    listener.handleEvent();
    return;
  }
  signal.addEventListener('abort', listener);
  whenCollected(body, () => signal.removeEventListener('abort', listener));
}

/**
 * The stream that a result consists of or carries: the body of a response of `fetch`, `undici` or `node:http`, the data of one of
 * axios. Connections are none: they can also be written, and live on after the call that made them.
 */
export function bodyOf(result: unknown): object | null {
  if (typeof result !== 'object' || result === null) return null;
  const { body, data } = result as { readonly body?: unknown; readonly data?: unknown };
  return [result, body, data].find(isReadOnlyStream) ?? null;
}

function isReadOnlyStream(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || 'write' in value) return false;
  return 'getReader' in value || Symbol.asyncIterator in value;
}
