import { checkMethods } from '../base/options.ts';

/** A handle for a scheduled timer. */
export interface TimerHandle {
  cancel(): void;
  /** Sets whether the timer keeps the process alive, like Node's `ref` and `unref`. Optional. */
  keepAlive?(keep: boolean): void;
}

/** The clock, timers and random source that policies use. Inject your own in tests and simulations. */
export interface Platform {
  /** Monotonic time in milliseconds, from any origin. Do not use a wall clock, which can jump. */
  now(): number;
  /** Calls back once, not before `delayMs` have passed. */
  schedule(delayMs: number, callback: () => void): TimerHandle;
  /**
   * Wall-clock time in milliseconds since 1970, used only to interpret HTTP dates. Without it, such dates are ignored.
   */
  unixMs?(): number;
  /** Returns a uniformly distributed value in [0, 1). */
  random(): number;
}

/** Wraps a platform for use by policies. All policies of a pipeline must share one runtime. */
export class Runtime {
  readonly platform: Platform;

  constructor(platform: Platform) {
    checkMethods(platform, 'the platform of a Runtime', ['now', 'schedule', 'random']);
    this.platform = platform;
  }

  now(): number {
    return this.platform.now();
  }

  /** A bound function, so that it can be passed as a callback. */
  readonly random = (): number => this.platform.random();
}
