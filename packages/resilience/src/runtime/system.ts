import { type Platform, Runtime, type TimerHandle } from './runtime.ts';

// The only file that uses the real clock, timers and `Math.random`.

/** What `performance` and `Date` have in common. */
interface Clock {
  readonly now: () => number;
}

/**
 * A monotonic clock based on `performance.now` that does not jump when fake timers are installed or removed. Fake time
 * starts at an arbitrary value, and such a jump could keep a circuit breaker open for hours. Some fake timers replace
 * `Date` but not `performance`. This clock then follows `performance`, plus any forward jumps of the fake `Date`.
 */
export class SystemClock {
  #performanceNow = (performance as Clock).now;
  #dateNow = (Date as Clock).now;
  /** Calls the `performance.now` function that was last seen, even if the global has since been replaced. */
  #readPerformanceNow = bindNow(performance);
  #offsetMs = 0;
  #fakeDateTracker = detectFakeDate(this.#readPerformanceNow());

  now(): number {
    const performanceSource: Clock = performance;
    const dateSource: Clock = Date;
    if (performanceSource.now !== this.#performanceNow || dateSource.now !== this.#dateNow)
      this.#switchSource(performanceSource, dateSource);
    if (this.#fakeDateTracker !== null)
      this.#offsetMs += this.#fakeDateTracker.measureDriftMs(this.#readPerformanceNow);
    return this.#readPerformanceNow() + this.#offsetMs;
  }

  #switchSource(performanceSource: Clock, dateSource: Clock): void {
    const beforeMs = this.#readPerformanceNow();
    this.#performanceNow = performanceSource.now;
    this.#dateNow = dateSource.now;
    this.#readPerformanceNow = bindNow(performanceSource);
    const afterMs = this.#readPerformanceNow();
    this.#offsetMs += beforeMs - afterMs;
    this.#fakeDateTracker = detectFakeDate(afterMs);
  }
}

/**
 * `Date.now` is rounded to milliseconds, so it can appear up to this far ahead of `performance.now` without any real
 * drift.
 */
const ROUNDING_MS = 2;

/** Measures how far a faked `Date` runs ahead of `performance`. */
class FakeDateTracker {
  #dateMs = Date.now();
  #performanceMs: number;

  constructor(performanceMs: number) {
    this.#performanceMs = performanceMs;
  }

  /**
   * Returns how far `Date` has gained on `performance` since the last call. Returns 0 if `Date` stood still or went
   * backwards.
   */
  measureDriftMs(readPerformance: () => number, retries = 3): number {
    const performanceMs = readPerformance();
    const dateMs = Date.now();
    // If the process was paused between the two readings, they are not comparable.
    if (readPerformance() - performanceMs >= 1)
      return retries > 0 ? this.measureDriftMs(readPerformance, retries - 1) : 0;
    const driftMs = dateMs - this.#dateMs - (performanceMs - this.#performanceMs);
    if (driftMs >= 0 && driftMs < ROUNDING_MS) return 0;
    this.#dateMs = dateMs;
    this.#performanceMs = performanceMs;
    return Math.max(0, Math.ceil(driftMs));
  }
}

/** Returns null for the real `Date`, whose jumps must be ignored. */
function detectFakeDate(performanceMs: number): FakeDateTracker | null {
  const isReal = Function.prototype.toString.call((Date as Clock).now).includes('[native code]');
  return isReal ? null : new FakeDateTracker(performanceMs);
}

function bindNow(source: Clock): () => number {
  const { now } = source;
  return () => now.call(source);
}

/**
 * Wraps `setTimeout`. It keeps the matching `clearTimeout`, because fake timers may replace the globals in the
 * meantime.
 */
class SystemTimer implements TimerHandle {
  #callback: (() => void) | null;
  readonly #clear: typeof clearTimeout;
  readonly #timer: unknown;

  constructor(delayMs: number, callback: () => void) {
    this.#callback = callback;
    this.#clear = clearTimeout;
    // Round up: Node truncates fractional delays, so the timer would fire too early.
    this.#timer = setTimeout(() => this.#fire(), Math.ceil(delayMs));
  }

  cancel(): void {
    // Some fake timers replace only one of `setTimeout` and `clearTimeout`, so the timer may still fire.
    this.#callback = null;
    // Browsers throw if `clearTimeout` is called as a method of another object.
    const clear = this.#clear;
    clear(this.#timer as Parameters<typeof clearTimeout>[0]);
  }

  keepAlive(keep: boolean): void {
    const timer = this.#timer as { ref?: () => void; unref?: () => void };
    if (keep) timer.ref?.();
    else timer.unref?.();
  }

  #fire(): void {
    const callback = this.#callback;
    this.#callback = null;
    callback?.();
  }
}

function createSystemPlatform(): Platform {
  const clock = new SystemClock();
  return {
    now: () => clock.now(),
    unixMs: () => Date.now(),
    random: () => Math.random(),
    schedule: (delayMs, callback) => new SystemTimer(delayMs, callback),
  };
}

export const systemRuntime: Runtime = /* @__PURE__ */ new Runtime(/* @__PURE__ */ createSystemPlatform());
