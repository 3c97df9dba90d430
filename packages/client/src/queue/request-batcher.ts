import { takeBatch } from './layout/transactions.ts';

const MAX_BATCHES_IN_FLIGHT = 2;

interface PendingItem<Item, Result> extends PromiseWithResolvers<Result> {
  readonly item: Item;
  readonly share: number;
}

/** Lets the items of one tick, and those that come while earlier batches are in flight, share a request. */
export class RequestBatcher<Item, Result> {
  readonly #send: (items: readonly Item[]) => Promise<readonly Result[]>;
  readonly #waiting: PendingItem<Item, Result>[] = [];
  #inFlightCount = 0;

  /** `send` resolves with a result for each item. If it rejects, so do all items of the batch. */
  constructor(send: (items: readonly Item[]) => Promise<readonly Result[]>) {
    this.#send = send;
  }

  /** `share` is the fraction of a request that the item fills. */
  submit(item: Item, share: number): Promise<Result> {
    const pending = { ...Promise.withResolvers<Result>(), item, share };
    if (this.#waiting.push(pending) === 1) void Promise.resolve().then(() => this.#sendWaiting());
    return pending.promise;
  }

  #sendWaiting(): void {
    while (this.#waiting.length > 0 && this.#inFlightCount < MAX_BATCHES_IN_FLIGHT)
      void this.#sendBatch(takeBatch(this.#waiting, ({ share }) => share, 1));
  }

  async #sendBatch(batch: readonly PendingItem<Item, Result>[]): Promise<void> {
    this.#inFlightCount++;
    try {
      const results = await this.#send(batch.map(({ item }) => item));
      for (const [index, { resolve }] of batch.entries()) resolve(results[index] as Result);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#inFlightCount--;
    this.#sendWaiting();
  }
}
