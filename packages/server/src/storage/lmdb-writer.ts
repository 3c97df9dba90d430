/**
 * Writes LMDB transactions whose operations are queued in steps, so that a large transaction does not delay requests.
 *
 * LMDB starts its writer thread shortly after the first operation is queued. The thread executes whatever is queued,
 * and commits as soon as the queue is empty, which could split the transaction. This class therefore delays the thread
 * until everything is queued:
 *
 *   queue some operations ── yield ── queue some more ── … ── start the thread ── durable
 */
import { performance } from 'node:perf_hooks';
import { assert, utf8 } from '@polder/core/internal';
import type { RootDatabase } from 'lmdb';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import { resolveCause } from './lmdb-errors.ts';

/** An internal method of LMDB's environment object, missing from the library's type declarations. */
interface Env {
  startWriting?(...args: readonly unknown[]): void;
}

/**
 * Required LMDB options that are missing from the library's type declarations. Without these options, LMDB blocks the
 * event loop to wait for its thread once 300,000 operations are queued.
 */
export const QUEUE_OPTIONS: object = { eventTurnBatching: false, batchStartThreshold: Number.POSITIVE_INFINITY };

/**
 * Bounds on the duration of one step. Steps are short, because a put request spans several event loop iterations and
 * waits for one step per iteration. On a busy member, steps grow to match the time spent on other work, so that the
 * writer does not fall behind.
 */
const STEP_MS = { min: 0.5, max: 2 } as const;

export class LmdbWriter {
  readonly #root: RootDatabase<Uint8Array, Uint8Array>;
  readonly #anyTableName: string;
  /** Resolves when all operations of the current transaction are queued. */
  #allQueued: Promise<void> = Promise.resolve();

  /** `anyTableName` must name an existing table. It is used only to abort a transaction (see `#poisonTransaction`). */
  constructor(root: RootDatabase<Uint8Array, Uint8Array>, anyTableName: string) {
    this.#root = root;
    this.#anyTableName = anyTableName;
    const env = (root as unknown as { env: Env }).env;
    const start = env.startWriting?.bind(env);
    assert(start !== undefined, 'this version of LMDB starts its thread in the expected way');
    const startLater = (...args: readonly unknown[]): void => void this.#allQueued.then(() => start(...args));
    Object.defineProperty(env, 'startWriting', { value: startLater });
  }

  /**
   * Writes one transaction, and resolves when it is durable. Each step of the `operations` iterator queues some writes.
   * If a step throws, the transaction changes nothing.
   */
  async write(operations: Iterator<void>): Promise<void> {
    let markAllQueued = (): void => undefined;
    this.#allQueued = new Promise((resolve) => {
      markAllQueued = resolve;
    });
    const pendingWrites: Promise<boolean>[] = [];
    let iteratorError: unknown = null;
    try {
      for (let hasMore = true, yieldedAtMs = performance.now(); hasMore;) {
        const stepMs = Math.min(Math.max(performance.now() - yieldedAtMs, STEP_MS.min), STEP_MS.max);
        const step = (): void => void (hasMore = queueStep(operations, stepMs));
        pendingWrites.push(this.#root.batch(step));
        yieldedAtMs = performance.now();
        if (hasMore) await yieldToEventLoop();
      }
    } catch (error) {
      iteratorError = error;
      pendingWrites.push(this.#poisonTransaction());
    }
    markAllQueued();
    await Promise.all(pendingWrites).catch(async (error: unknown) => {
      const cause = await resolveCause(error);
      throw iteratorError instanceof Error ? iteratorError : cause;
    });
  }

  /**
   * Aborts the transaction. Queued operations cannot be withdrawn, so this queues a put that would overwrite a
   * table. LMDB rejects that put, and the whole transaction fails.
   */
  #poisonTransaction(): Promise<boolean> {
    return this.#root.put(utf8(`${this.#anyTableName}\0`), new Uint8Array(1));
  }
}

/** Queues operations for up to `stepMs`. Returns whether there are more. */
function queueStep(operations: Iterator<void>, stepMs: number): boolean {
  const endMs = performance.now() + stepMs;
  while (operations.next().done !== true) if (performance.now() >= endMs) return true;
  return false;
}
