/** The clock and random source of this package. Tests and simulators inject their own. */
import { MAX_TIMER_MS } from './duration.ts';

export interface Clock {
  /** Monotonic time, which may stand still while the machine is suspended. */
  monotonicMs(): number;
  /** Wall-clock time, which advances while the machine is suspended, but may jump. */
  wallMs(): number;
  /**
   * Resolves after `ms`, or as soon as `signal` is aborted; it never rejects. With `isBackground`, it does not keep the
   * process alive.
   */
  sleep(ms: number, signal?: AbortSignal, isBackground?: boolean): Promise<void>;
  /**
   * Resolves when no promise callback is left to run, and must be called from one. A virtual clock lacks it, because it
   * advances at that moment.
   */
  drainMicrotasks?(): Promise<void>;
  /** Uniform in [0, 1), with 53 random bits. */
  random(): number;
}

/**
 * Calls back after all promise callbacks. `callbackify` does so with Node's own `process.nextTick`, whereas the global
 * one belongs to Jest's fake timers, possibly since before this module was loaded.
 */
const afterMicrotasks: (callback: () => void) => unknown =
  globalThis.process?.getBuiltinModule?.('util').callbackify(async () => undefined) ?? setTimeout;

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  drainMicrotasks: () => new Promise((resolve) => void afterMicrotasks(() => resolve())),
  random: () => {
    const [high = 0, low = 0] = crypto.getRandomValues(new Uint32Array(2));
    return ((high >>> 5) * 2 ** 26 + (low >>> 6)) / 2 ** 53;
  },
  sleep: (ms, signal, isBackground = false) =>
    new Promise((resolve) => {
      if (signal?.aborted === true) return resolve();
      const wake = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      let remainingMs = Math.max(0, ms);
      const startTimer = (): ReturnType<typeof setTimeout> => {
        const timerMs = Math.min(remainingMs, MAX_TIMER_MS);
        remainingMs -= timerMs;
        const next = setTimeout(remainingMs > 0 ? () => (timer = startTimer()) : wake, timerMs);
        if (isBackground) next.unref();
        return next;
      };
      let timer = startTimer();
      signal?.addEventListener('abort', wake, { once: true });
    }),
};

/** Lets other tasks run. Browsers have no `setImmediate`, so a timer is used there. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => void ('setImmediate' in globalThis ? setImmediate(resolve) : setTimeout(resolve)));
}

/**
 * A stopwatch that starts when it is created. It reads both the monotonic and the wall clock, and reports the larger
 * elapsed time. Either clock alone could underestimate: the monotonic clock may stand still while the machine is
 * suspended, and the wall clock may be set back.
 */
export class Moment {
  readonly #clock: Clock;
  readonly #monotonicMs: number;
  readonly #wallMs: number;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
    this.#monotonicMs = clock.monotonicMs();
    this.#wallMs = clock.wallMs();
  }

  elapsedMs(): number {
    return Math.max(this.#clock.monotonicMs() - this.#monotonicMs, this.#clock.wallMs() - this.#wallMs);
  }
}
