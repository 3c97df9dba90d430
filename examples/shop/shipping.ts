/** Ships each order once, although its job may run more than once. */
import { put, type Store } from '@polder/client';
import type { Handlers, Order } from './handler.ts';

export function shipping(store: Store): Handlers {
  // If the worker fails, the rejection ends the process, so that it can be restarted.
  void store.queue<Order>('shipping').work(
    // The shipment and the job's completion commit together. The `held` condition fails if the job was reclaimed.
    ({ value, token, held, done }) => store.txn([held], [put(`shipped/${value.id}/${token}`, value.item), done]),
    { concurrency: 8, ttl: '3s' },
  );
  return {};
}
