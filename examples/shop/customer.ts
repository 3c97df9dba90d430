/** A load generator. Simulated customers place orders continuously, and the responses are counted per second. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Balancer } from '@polder/client/balancer';
import type { Order } from './handler.ts';

const ORDERS_PER_SECOND = 10;
/** Orders are spread over several book titles, because concurrent orders for the same title conflict. */
export const TITLES = Array.from({ length: 20 }, (_, index) => `book-${index + 1}`);
/** Maximum number of attempts per order while the shop is unavailable. */
const MAX_ATTEMPTS = 5;

export interface PerSecondStats {
  orders: number;
  accepted: number;
  refused: number;
  slowestMs: number;
  readonly events: string[];
}

export class Customers {
  readonly statsBySecond: PerSecondStats[] = [];
  readonly acceptedOrderIds = new Set<string>();
  readonly #frontends: Balancer;
  readonly #startedMs = performance.now();
  readonly #inFlight = new Set<Promise<void>>();
  #orderCount = 0;

  constructor(frontends: Balancer) {
    this.#frontends = frontends;
  }

  /** Records an event, such as an injected fault, in the current second's statistics. */
  recordEvent(event: string): void {
    this.#currentStats().events.push(event);
  }

  /** Places orders until `signal` is aborted, and waits for their responses. */
  async placeOrders(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const orderNumber = ++this.#orderCount;
      const request = this.#placeOrder({
        id: `order-${orderNumber}`,
        item: TITLES[orderNumber % TITLES.length] as string,
      });
      this.#inFlight.add(request);
      void request.finally(() => this.#inFlight.delete(request));
      await sleep(1_000 / ORDERS_PER_SECOND);
    }
    await Promise.all(this.#inFlight);
  }

  async #placeOrder(order: Order): Promise<void> {
    const stats = this.#currentStats();
    const startedMs = performance.now();
    stats.orders++;
    const isAccepted = await this.#sendWithRetries(order);
    stats.slowestMs = Math.max(stats.slowestMs, performance.now() - startedMs);
    if (isAccepted) this.acceptedOrderIds.add(order.id);
    stats[isAccepted ? 'accepted' : 'refused']++;
  }

  /** Retries with exponential backoff. The shop deduplicates retries by order id, so no order is shipped twice. */
  async #sendWithRetries(order: Order): Promise<boolean> {
    for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
      const init = { method: 'POST', body: JSON.stringify(order), idempotent: true };
      const status = await this.#frontends.fetch('/', init).then(
        (response) => response.status,
        () => 503,
      );
      if (status === 202) return true;
      if (status === 409) return false;
      await sleep(100 * 2 ** attempt);
    }
    return false;
  }

  #currentStats(): PerSecondStats {
    const index = Math.floor((performance.now() - this.#startedMs) / 1_000);
    while (this.statsBySecond.length <= index) {
      this.statsBySecond.push({ orders: 0, accepted: 0, refused: 0, slowestMs: 0, events: [] });
    }
    return this.statsBySecond[index] as PerSecondStats;
  }
}
