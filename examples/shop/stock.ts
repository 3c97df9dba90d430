/** Reserves an item for each order and enqueues its shipping job, atomically and at most once. */
import type { Store } from '@polder/client';
import type { Handlers, Order } from './handler.ts';

export function stock(store: Store): Handlers {
  const shipping = store.queue<Order>('shipping');
  return {
    browse: async (item) => ({ status: 200, text: `${(await store.get(`stock/${item}`)).entry?.text ?? 0} in stock` }),
    order: (order) =>
      store.transact(async (t) => {
        const { id, item } = order;
        // Customers retry an order if they get no response.
        if ((await t.get(`reserved/${id}`)) !== null) return { status: 200, text: 'reserved' };
        const remainingStock = Number((await t.get(`stock/${item}`))?.text ?? 0);
        if (remainingStock === 0) return { status: 409, text: 'sold out' };
        t.put(`stock/${item}`, String(remainingStock - 1));
        t.put(`reserved/${id}`, item);
        await shipping.add(order, { transaction: t });
        return { status: 200, text: 'reserved' };
      }),
  };
}
