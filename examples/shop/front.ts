/** Forwards orders to the stock services. */
import type { Store } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { breaker, pipeline, timeout } from '@polder/resilience';
import type { Handler } from './handler.ts';

export function front(store: Store): Handler {
  const stock = balancer(store.follow({ prefix: 'services/stock/' }));
  // The balancer fails over between instances of the stock service. The breaker fails fast while all instances are
  // down.
  const policy = pipeline('stock', breaker({ failureRate: 0.5, openFor: '500ms', maxOpenFor: '1s' }), timeout('2s'));

  return async (order) => {
    const reservation = await policy.run(async ({ signal }) => {
      const response = await stock.fetch('/', {
        method: 'POST',
        body: JSON.stringify(order),
        signal,
        idempotent: true,
      });
      return { status: response.status, text: await response.text() };
    });
    return reservation.status === 200 ? { status: 202, text: 'accepted' } : reservation;
  };
}
