/** Replaces libuv's thread pool. Work runs in the simulator's thread, and completes after a random virtual delay. */
import { AsyncResource } from 'node:async_hooks';
import type { Host } from '../runtime/host.ts';

/** The duration ranges in microseconds. Password hashes are slow enough for whole requests to interleave with them. */
const DURATIONS_US = { brief: [20, 500], passwordHash: [1_000, 50_000] } as const;

export type WorkKind = keyof typeof DURATIONS_US;

export class ThreadPool {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Calls `onComplete` in a separate event, in the caller's async context. */
  submit(onComplete: () => void, kind: WorkKind = 'brief'): void {
    const [minUs, maxUs] = DURATIONS_US[kind];
    this.#host.setTimer(minUs + this.#host.draw(maxUs - minUs), AsyncResource.bind(onComplete));
  }

  /**
   * Runs `compute` immediately, because the caller may modify its buffers afterwards. The returned promise settles only
   * after a delay.
   */
  async run<T>(compute: () => T, kind?: WorkKind): Promise<T> {
    try {
      return compute();
    } finally {
      await new Promise<void>((done) => this.submit(done, kind));
    }
  }
}
