/** Lets callers wait until the member's status satisfies a condition. */
import type { DriverStatus } from '@polder/core';
import { abortError, stoppedInFlightError, timeoutError } from '../base/errors.ts';
import { type CallOptions, clampTimerMs } from './calls.ts';

type Condition = (status: DriverStatus) => boolean;

interface Waiter {
  readonly condition: Condition;
  /** `isStopped` is true if the member stopped before the condition held. */
  readonly settle: (isStopped: boolean) => void;
}

export class StatusWaiters {
  readonly #waiters = new Set<Waiter>();

  /** Resolves when the condition holds. Throws `Timeout` or `Aborted`. Throws `Unknown` if the member stops first. */
  async waitUntil(condition: Condition, status: DriverStatus, { signal, timeoutMs }: CallOptions): Promise<void> {
    if (condition(status)) return;
    const combinedSignal = AbortSignal.any([
      ...(signal === undefined ? [] : [signal]),
      ...(timeoutMs === undefined ? [] : [AbortSignal.timeout(clampTimerMs(timeoutMs))]),
    ]);
    await new Promise<void>((resolve, reject) => {
      const onAbort = (): void => {
        this.#waiters.delete(waiter);
        reject(signal?.aborted === true ? abortError(signal, true) : timeoutError());
      };
      const waiter: Waiter = {
        condition,
        settle: (isStopped) => {
          this.#waiters.delete(waiter);
          combinedSignal.removeEventListener('abort', onAbort);
          if (isStopped) reject(stoppedInFlightError(null));
          else resolve();
        },
      };
      combinedSignal.addEventListener('abort', onAbort, { once: true });
      this.#waiters.add(waiter);
    });
  }

  observe(status: DriverStatus): void {
    for (const waiter of this.#waiters) if (waiter.condition(status)) waiter.settle(false);
  }

  stop(): void {
    for (const waiter of this.#waiters) waiter.settle(true);
  }
}
