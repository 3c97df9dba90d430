/** A load generator. Ten customers a second each look at a book's page, and order the book. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Balancer } from '@polder/client/balancer';

/** Orders are spread over several book titles, because concurrent orders for the same title conflict. */
export const TITLES = Array.from({ length: 20 }, (_, index) => `book-${index + 1}`);
const MAX_ATTEMPTS = 4;

export class Customers {
  readonly acceptedOrders = new Set<string>();
  #orderCount = 0;

  /** Sends customers to `shop` from a second before `event` until two seconds after it, and prints what they saw. */
  async shop(title: string, shop: Balancer, event?: () => Promise<void>): Promise<void> {
    const finished = sleep(1_000)
      .then(event)
      .then(() => sleep(2_000, true));
    const visits = [];
    do visits.push(this.#visit(shop));
    while (!(await Promise.race([finished, sleep(100, false)])));
    const results = await Promise.all(visits);
    console.log(title);
    for (const subject of ['orders', 'pages', 'front ends'] as const) {
      const groups = Object.entries(Object.groupBy(results, (result) => result[subject]));
      const counts = groups.map(([outcome, group]) => `${outcome} ${group?.length}`);
      console.log(`  ${subject}: ${counts.toSorted().join(', ')}`);
    }
  }

  async #visit(shop: Balancer): Promise<Record<'orders' | 'pages' | 'front ends', string>> {
    const id = `order-${++this.#orderCount}`;
    const item = TITLES[this.#orderCount % TITLES.length] as string;
    const response = await shop.fetch(`/${item}`).catch(() => Response.error());
    const page = (await response.text()).includes('in stock') ? 'complete' : 'reduced';
    return {
      orders: await this.#order(shop, id, item),
      pages: response.ok ? page : 'failed',
      'front ends': response.headers.get('server') ?? 'none',
    };
  }

  /** Retries with exponential backoff. The shop deduplicates retries by order id, so no order is shipped twice. */
  async #order(shop: Balancer, id: string, item: string): Promise<'accepted' | 'refused' | 'unknown'> {
    const init = { method: 'POST', body: JSON.stringify({ id, item }), idempotent: true };
    for (let attempt = 1; ; attempt++) {
      const { status } = await shop.fetch('/', init).catch(() => Response.error());
      if (status === 202) this.acceptedOrders.add(id);
      if (status === 202 || status === 409) return status === 202 ? 'accepted' : 'refused';
      // Any attempt without a clear answer may have taken a book. Only a later retry with the same id can tell.
      if (attempt === MAX_ATTEMPTS) return 'unknown';
      await sleep(100 * 2 ** attempt);
    }
  }
}
