/** Ships each order once, although its job may run more than once. */
import { put, type Store } from '@polder/client';
import type { Handler, Order } from './handler.ts';

export function shipping(store: Store): Handler {
  const work = store.queue<Order>('shipping').work(
    async ({ value, token, held, done }) => {
      // The shipment and the job's completion commit together. The `held` condition fails if the job was reclaimed.
      await store.txn([held], [put(`shipped/${value.id}/${token}`, value.item), done]);
    },
    { concurrency: 8, ttl: '3s' },
  );
  // Exit if the worker fails, so that the process can be restarted.
  work.catch((error: unknown) => {
    console.error(error);
    process.exit(1);
  });
  return async () => ({ status: 200, text: 'working' });
}
