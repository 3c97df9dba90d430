/** Ships each order once, although its job may run more than once. */
import { put, type Store } from '@polder/client';
import type { Handler, Order } from './handler.ts';

export function shipping(store: Store): Handler {
  const work = store.queue<Order>('shipping').work(
    async ({ value, token, held, done }) => {
      // The shipment and the job's completion commit together. `held` fails if another worker has taken over.
      await store.txn([held], [put(`shipped/${value.id}/${token}`, value.item), done]);
    },
    { concurrency: 8, ttl: '3s' },
  );
  // A worker that fails ends its process, so that a new one can start.
  work.catch((error: unknown) => {
    console.error(error);
    process.exit(1);
  });
  return async () => ({ status: 200, text: 'working' });
}
