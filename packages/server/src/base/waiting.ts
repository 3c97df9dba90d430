/** Deadlines, and waiting for a condition. */
import type { Cancel, Clock } from './clock.ts';
import { abortError, type OperationError, timeoutError } from './errors.ts';

export interface Deadline {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
}

/**
 * Calls `onExpiry` with `Timeout` or `Aborted`, whose outcome is unknown, unless the deadline is cancelled first. The
 * caller must have checked that the signal is not aborted yet.
 */
export function setDeadline(
  clock: Clock,
  { signal, timeoutMs }: Deadline,
  onExpiry: (error: OperationError) => void,
): Cancel {
  const cancel = (): void => {
    cancelTimer?.();
    signal?.removeEventListener('abort', expire);
  };
  const expire = (): void => {
    cancel();
    onExpiry(signal?.aborted === true ? abortError(signal, true) : timeoutError(timeoutMs ?? 0));
  };
  const cancelTimer = timeoutMs === undefined ? undefined : clock.after(timeoutMs, expire);
  signal?.addEventListener('abort', expire);
  return cancel;
}

/** Runs `work` with a signal that aborts at the deadline. */
export function withDeadline<Value>(
  clock: Clock,
  deadline: Deadline,
  work: (signal: AbortSignal) => Promise<Value>,
): Promise<Value> {
  if (deadline.signal?.aborted === true) return work(deadline.signal);
  const controller = new AbortController();
  return work(controller.signal).finally(setDeadline(clock, deadline, (error) => controller.abort(error)));
}

/** Settles like `promise`, unless the deadline comes first. Then it settles like `onExpiry`, which by default throws. */
export function raceDeadline<Value>(
  clock: Clock,
  deadline: Deadline,
  promise: Promise<Value>,
  onExpiry: (error: OperationError) => Value | Promise<Value> = (error) => Promise.reject(error),
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const expire = (error: OperationError): void => resolve(onExpiry(error));
    const { signal } = deadline;
    if (signal?.aborted === true) expire(abortError(signal, true));
    const cancel = signal?.aborted === true ? undefined : setDeadline(clock, deadline, expire);
    void promise.finally(cancel).then(resolve, reject);
  });
}

/** Resolves with false if the signal aborts first. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  return raceDeadline(clock, { signal }, promise, () => false).finally(clock.after(delayMs, () => resolve(true)));
}

/** Lets callers wait for conditions. Its owner calls `notify` after each event that may have changed one. */
export class Waiters {
  readonly #clock: Clock;
  readonly #checks = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves once the condition holds. Throws `Timeout`, `Aborted`, or what the condition throws. */
  async until(condition: () => boolean, deadline: Deadline): Promise<void> {
    if (condition()) return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const check = (): void => {
      try {
        if (condition()) resolve();
      } catch (error) {
        reject(error);
      }
    };
    this.#checks.add(check);
    await raceDeadline(this.#clock, deadline, promise).finally(() => this.#checks.delete(check));
  }

  notify(): void {
    for (const check of this.#checks) check();
  }
}
