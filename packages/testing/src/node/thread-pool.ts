/**
 * Stands in for libuv's thread pool. Work is computed in the simulator's thread, and completes after a random virtual
 * time.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Host } from '../runtime/host.ts';

/** Ranges in microseconds. Password hashes are slow by design, and leave time for whole requests. */
const DURATIONS_US = { brief: [20, 500], passwordHash: [1_000, 50_000] } as const;

export type WorkKind = keyof typeof DURATIONS_US;

export class ThreadPool {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Calls `complete` in an event of its own, in the caller's asynchronous context. */
  submit(complete: () => void, kind: WorkKind = 'brief'): void {
    const [minUs, maxUs] = DURATIONS_US[kind];
    this.#host.setTimer(minUs + this.#host.draw(maxUs - minUs), AsyncResource.bind(complete));
  }

  /** Computes now, because the caller may change its buffers afterwards, and settles later. */
  async run<T>(compute: () => T, kind?: WorkKind): Promise<T> {
    try {
      return compute();
    } finally {
      await new Promise<void>((done) => this.submit(done, kind));
    }
  }
}
