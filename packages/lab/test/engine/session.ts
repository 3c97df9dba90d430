/** An engine for tests. It handles messages only when the test calls `settle`. */

import { Session } from '../../src/engine/session.ts';
import type { EngineMessage, ToEngine } from '../../src/run/messages.ts';
import { type Engine, RunStore } from '../../src/run/store.ts';

export class InProcessEngine implements Engine {
  readonly #queue: ToEngine[] = [];
  #onMessage: (message: EngineMessage) => void = () => {};
  readonly #session = new Session((message) => this.#onMessage(structuredClone(message)));

  readonly send = (message: ToEngine): void => void this.#queue.push(structuredClone(message));

  readonly listen = (onMessage: (message: EngineMessage) => void): void => {
    this.#onMessage = onMessage;
  };

  /** Handles all queued messages and runs the engine until it is idle. */
  async settle(): Promise<void> {
    for (;;) {
      const message = this.#queue.shift();
      if (message !== undefined) await this.#session.handle(message);
      else if (!this.#session.runSlice()) return;
    }
  }
}

/** Returns a store connected to an in-process engine, and a function that runs the engine until it is idle. */
export function createTestRun(): { readonly run: RunStore; readonly settle: () => Promise<void> } {
  const engine = new InProcessEngine();
  return { run: new RunStore(engine), settle: () => engine.settle() };
}
