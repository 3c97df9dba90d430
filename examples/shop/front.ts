/** Serves the books' pages, and forwards orders to the stock services. */
import { context, propagation } from '@opentelemetry/api';
import type { RemoteStore } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { breaker, pipeline, timeout } from '@polder/resilience';
import type { Handlers, Reply } from './handler.ts';

export function front(store: RemoteStore): Handlers {
  const stock = balancer(store.follow({ prefix: 'services/stock/' }));
  // The balancer fails over between instances of the stock service. The breaker fails fast while all are down.
  const policy = pipeline('stock', breaker({ failureRate: 0.5, openFor: '500ms', maxOpenFor: '1s' }), timeout('2s'));
  const callStock = (path: string, init: RequestInit = {}): Promise<Reply> =>
    policy.run(async ({ signal }) => {
      const headers = {};
      propagation.inject(context.active(), headers);
      const response = await stock.fetch(path, { ...init, headers, signal, idempotent: true });
      return { status: response.status, text: await response.text() };
    });

  return {
    async browse(item) {
      // An eventual read needs no majority. The page is still useful without the stock service's part.
      const { entry } = await store.registers.read(`prices/${item}`, { level: 'eventual' });
      const reply = await callStock(`/${item}`).catch(() => null);
      const availability = reply?.status === 200 ? reply.text : 'availability unknown';
      return entry === null ? { status: 404, text: '' } : { status: 200, text: `${entry.text}, ${availability}` };
    },
    async order(order) {
      const reservation = await callStock('/', { method: 'POST', body: JSON.stringify(order) });
      return reservation.status === 200 ? { status: 202, text: 'accepted' } : reservation;
    },
  };
}
