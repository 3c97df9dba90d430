import type { Clock } from '../src/support/clock.ts';
// The client imports these modules lazily. Preload them, so that virtual time does not advance during the file reads.
import '../src/recipes/permit-reserver.ts';
import '../src/recipes/schedule/cron.ts';
import '../src/recipes/schedule/schedule.ts';
import '../src/queue/control/control.ts';
import '../src/queue/producer/add-batcher.ts';
import '../src/queue/worker/worker.ts';

interface Timer {
  readonly dueMs: number;
  readonly sequence: number;
  readonly wake: () => void;
}

const TIMERS_PER_YIELD = 1_000;
export const START_WALL_MS = Date.UTC(2030, 0, 1);

/** A clock with callback timers, which are cheaper than `sleep` with a signal. */
export interface TimerClock extends Clock {
  /**
   * Like `setTimeout`. The delay is truncated to whole milliseconds, with a minimum of 1. Returns a function that
   * cancels the timer.
   */
  setTimer(ms: number, wake: () => void): () => void;
}

/** Implements `Clock.sleep` with a clock's timers. */
export function sleepWithTimer(clock: TimerClock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal === undefined) return void clock.setTimer(ms, resolve);
    if (signal.aborted) return resolve();
    const wake = (): void => {
      cancel();
      signal.removeEventListener('abort', wake);
      resolve();
    };
    const cancel = clock.setTimer(ms, wake);
    signal.addEventListener('abort', wake, { once: true });
  });
}

/**
 * A virtual clock with a seeded random source. Time advances as soon as nothing else is runnable, so tests need not
 * advance it manually, and virtual hours pass in real milliseconds. Code on this clock must not wait for sockets, files
 * or real timers.
 */
export class VirtualClock implements TimerClock {
  #monotonicMs = 0;
  #wallMs = START_WALL_MS;
  #seed: number;
  #nextSequence = 0;
  #firedCount = 0;
  #isTickScheduled = false;
  #isStopped = false;
  readonly #timers = new Set<Timer>();

  constructor(seed = 1) {
    this.#seed = seed >>> 0;
  }

  monotonicMs(): number {
    return this.#monotonicMs;
  }

  wallMs(): number {
    return this.#wallMs;
  }

  /** Returns a uniform value in [0, 1). Uses a 32-bit variant of SplitMix (Steele et al., 2014). */
  random(): number {
    this.#seed = (this.#seed + 0x9e3779b9) >>> 0;
    let mixed = this.#seed;
    mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0aaad);
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
    return ((mixed ^ (mixed >>> 15)) >>> 0) / 2 ** 32;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return sleepWithTimer(this, ms, signal);
  }

  setTimer(ms: number, wake: () => void): () => void {
    const timer = { dueMs: this.#monotonicMs + Math.max(1, Math.trunc(ms)), sequence: this.#nextSequence++, wake };
    this.#timers.add(timer);
    this.#scheduleTick();
    return () => void this.#timers.delete(timer);
  }

  /** Advances time without firing timers, as if the process were paused. */
  jump(ms: number): void {
    this.#monotonicMs += ms;
    this.#wallMs += ms;
  }

  /** Advances only the wall clock, as when the machine is suspended or its clock is set. */
  jumpWallClock(ms: number): void {
    this.#wallMs += ms;
  }

  /** Stops the clock. Pending sleeps never resolve. */
  stop(): void {
    this.#isStopped = true;
    this.#timers.clear();
  }

  /** Schedules the next timer. Timers fire one at a time, and the microtask queue drains between them. */
  #scheduleTick(): void {
    if (this.#isTickScheduled || this.#isStopped || this.#timers.size === 0) return;
    this.#isTickScheduled = true;
    const fire = (): void => {
      this.#isTickScheduled = false;
      const next = this.#findEarliestTimer();
      if (next !== null) {
        this.#timers.delete(next);
        this.jump(Math.max(0, next.dueMs - this.#monotonicMs));
        next.wake();
      }
      this.#scheduleTick();
    };
    // A `nextTick` scheduled from a microtask runs after all microtasks, and is faster than `setImmediate`. An
    // occasional `setImmediate` yields to the event loop, so that the test runner can time out a test that never ends.
    if (++this.#firedCount % TIMERS_PER_YIELD === 0) setImmediate(fire);
    else queueMicrotask(() => process.nextTick(fire));
  }

  #findEarliestTimer(): Timer | null {
    let next: Timer | null = null;
    for (const timer of this.#timers) {
      if (next === null || timer.dueMs < next.dueMs || (timer.dueMs === next.dueMs && timer.sequence < next.sequence)) {
        next = timer;
      }
    }
    return next;
  }
}
