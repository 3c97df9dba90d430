/**
 * The environment for the contract tests of recipes (locks, queues and so on). It provides a store, clients, and ways
 * to inject faults.
 */

import { type BasicStore, ClientError, type Store } from '@polder/client';
import type { KeepLeaseOptions } from '@polder/client/internal/lease';
import { test } from 'vitest';

type Clock = NonNullable<KeepLeaseOptions['clock']>;

/**
 * A store under test. The implementations of this interface live in the client package, because injecting a clock into
 * a store is not public API.
 */
export interface TestEnvironment {
  readonly clock: Clock;
  /**
   * Opens a client that behaves like a separate process with its own `clock`. The client's recipes use the store that
   * `wrap` returns.
   */
  open(clock: Clock, wrap: (store: BasicStore) => BasicStore): Promise<Store>;
  revoke(lease: bigint): Promise<void>;
  /** Compacts up to the current revision. */
  compact(): Promise<void>;
  close(): Promise<void>;
}

export type StartFixture = () => Promise<TestEnvironment>;

/** The context of one test: a `TestEnvironment` and the clients opened on it, which are all closed when the test ends. */
export class ContractContext {
  readonly world: TestEnvironment;
  readonly #stores: Store[] = [];

  constructor(world: TestEnvironment) {
    this.world = world;
  }

  /** Opens a client. `wrapStore` may wrap its store, for example to drop responses. */
  async open({ clock = this.world.clock, wrapStore = (store) => store }: ClientOptions = {}): Promise<Store> {
    const store = await this.world.open(clock, wrapStore);
    this.#stores.push(store);
    return store;
  }

  /** Polls until `condition` returns true. Throws after a minute. */
  async waitUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
    for (let waitedMs = 0; waitedMs < 60_000; waitedMs += 10) {
      if (await condition()) return;
      await this.world.clock.sleep(10);
    }
    throw new Error(`The condition did not hold within a minute: ${condition.toString()}`);
  }

  async close(): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.close()));
    await this.world.close();
  }
}

interface ClientOptions {
  readonly clock?: Clock;
  readonly wrapStore?: (store: BasicStore) => BasicStore;
}

/** Returns a `test` that gives each test a fresh store. */
export function createTestFunction(
  start: StartFixture,
): (title: string, run: (context: ContractContext) => Promise<void>) => void {
  return (title, run) => {
    test(title, async () => {
      const context = new ContractContext(await start());
      try {
        await run(context);
      } finally {
        await context.close();
      }
    });
  };
}

/** A clock that can jump, to simulate a paused process or a clock adjustment. */
export class SkippingClock implements Clock {
  readonly #clock: Clock;
  #skippedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() + this.#skippedMs;
  }

  wallMs(): number {
    return this.#clock.wallMs() + this.#skippedMs;
  }

  sleep(ms: number, signal?: AbortSignal, isBackground?: boolean): Promise<void> {
    return this.#clock.sleep(ms, signal, isBackground);
  }

  random(): number {
    return this.#clock.random();
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
  }
}

/**
 * Wraps a store to drop the response to a write whenever `shouldDrop` returns true. The write takes effect, but its
 * caller gets `Unknown`.
 */
export function withLostResponses(store: BasicStore, shouldDrop: () => boolean): BasicStore {
  const maybeLoseResponse = async <T>(response: Promise<T>): Promise<T> => {
    const value = await response;
    if (shouldDrop()) throw new ClientError('Unknown', 'unknown', 'The test dropped the response.');
    return value;
  };
  return {
    get: (...input) => store.get(...input),
    range: (...input) => store.range(...input),
    watch: (...input) => store.watch(...input),
    put: (...input) => maybeLoseResponse(store.put(...input)),
    delete: (...input) => maybeLoseResponse(store.delete(...input)),
    txn: (...input) => maybeLoseResponse(store.txn(...input)),
    lease: (...input) => maybeLoseResponse(store.lease(...input)),
    close: () => store.close(),
  };
}
