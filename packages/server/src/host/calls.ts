import { type Clock } from '../base/clock.ts';
import { OperationError } from '../base/errors.ts';
import { PendingMap } from '../base/pending-map.ts';
import { setDeadline, sleep } from '../base/waiting.ts';
import type { CallObserver } from '../metrics/requests.ts';

/** Options shared by all blocking operations. */
export interface CallOptions {
  /** When aborted, the call stops waiting and fails with `Aborted`. The operation may still take effect. */
  readonly signal?: AbortSignal;
  /**
   * After this time, the call stops waiting and fails with `Timeout`. The operation may still take effect. The
   * timeout in the member's `timing` option also applies.
   */
  readonly timeoutMs?: number;
  /** The same limit as `timeoutMs`, in milliseconds or as a duration such as `'5s'`. */
  readonly timeout?: number | string;
}

export interface ProposeOptions extends CallOptions {
  /** If false, a follower fails with `NotLeader` instead of forwarding the command to the leader. */
  readonly forward?: boolean;
}

/** A value with its position in the log. */
export interface WithPosition<Value> {
  readonly term: number;
  readonly index: number;
  readonly value: Value;
}

interface PendingCall<Value> {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Maps the outcome to the caller's result. If undefined, the caller gets the outcome itself. */
  readonly convert: ((value: Value) => unknown) | undefined;
  /** Removes the timer and the signal's listener. */
  readonly cleanup: (() => void) | null;
}

interface CallHooks {
  /** Maps each error before the caller gets it. */
  readonly convertError?: (error: OperationError) => OperationError;
  /** Called when a caller has stopped waiting, because of its signal or its timeout. */
  readonly onAbandoned?: (id: number) => void;
}

/**
 * Holds a promise for each call in flight, and settles it when the consensus driver reports the call's outcome. The
 * promise is rejected earlier on abort, on timeout, or when the member stops.
 */
export class PendingCalls<Value> {
  readonly #clock: Clock;
  readonly #calls = new PendingMap<number, PendingCall<Value>>();
  readonly #observer: CallObserver<Value>;
  readonly #hooks: CallHooks;

  constructor(clock: Clock, observer: CallObserver<Value>, hooks: CallHooks = {}) {
    this.#clock = clock;
    this.#observer = observer;
    this.#hooks = hooks;
  }

  /**
   * Waits for the outcome with this id. The caller has checked that the signal is not aborted yet. `convert` maps the
   * outcome to the caller's result, which is cheaper than chaining another promise.
   */
  wait<Result = Value>(id: number, options: CallOptions, convert?: (value: Value) => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      const hasDeadline = options.signal !== undefined || options.timeoutMs !== undefined;
      const cleanup = hasDeadline ? setDeadline(this.#clock, options, (error) => this.#abandon(id, error)) : null;
      this.#observer.onStarted(id);
      this.#calls.set(id, { resolve: resolve as PendingCall<Value>['resolve'], reject, convert, cleanup });
    });
  }

  #abandon(id: number, error: OperationError): void {
    this.fail(id, error);
    this.#hooks.onAbandoned?.(id);
  }

  has(id: number): boolean {
    return this.#calls.get(id) !== undefined;
  }

  complete(id: number, value: Value): void {
    const call = this.#take(id);
    if (call === undefined) return;
    this.#observer.onCompleted(id, value);
    if (call.convert === undefined) return call.resolve(value);
    try {
      call.resolve(call.convert(value));
    } catch (error) {
      call.reject(error);
    }
  }

  fail(id: number, error: OperationError): void {
    const call = this.#take(id);
    if (call === undefined) return;
    this.#observer.onFailed(id, error.code);
    call.reject(this.#hooks.convertError?.(error) ?? error);
  }

  failAll(createError: () => OperationError): void {
    for (const [id] of this.#calls.entries()) this.fail(id, createError());
  }

  #take(id: number): PendingCall<Value> | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    call?.cleanup?.();
    return call;
  }
}

/** Retries `attempt` for up to `timeoutMs` while it fails with `code`. `attempt` gets the remaining time. */
export async function retryWhileRejected<Value>(
  clock: Clock,
  { code, timeoutMs, intervalMs }: { readonly code: string; readonly timeoutMs: number; readonly intervalMs: number },
  attempt: (remainingMs: number) => Promise<Value>,
): Promise<Value> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  for (let remainingMs = timeoutMs; ; remainingMs = deadlineMs - clock.nowMs()) {
    try {
      return await attempt(remainingMs);
    } catch (error) {
      const isRetryable = error instanceof OperationError && error.code === code;
      if (!isRetryable || clock.nowMs() + intervalMs > deadlineMs) throw error;
      await sleep(clock, intervalMs);
    }
  }
}
