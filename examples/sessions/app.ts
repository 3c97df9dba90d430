/** A shop whose sessions and carts live in the registers. The members need a `siblings` bucket for `carts/`. */
import type { RegisterEntry, Registers } from '@polder/client';
import { RegisterStore, saveFirst } from '@polder/client/express-session';
import express, { type Express } from 'express';
import session from 'express-session';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}

/**
 * How often each item was added or removed. An odd count means that it is in the cart. A plain list would not do,
 * because the union of two lists brings removed items back.
 */
type Cart = Map<string, number>;

function merge(siblings: readonly RegisterEntry[]): Cart {
  const cart: Cart = new Map();
  for (const [item, count] of siblings.flatMap((each) => each.json<[string, number][]>()))
    cart.set(item, Math.max(count, cart.get(item) ?? 0));
  return cart;
}

function withItem(cart: Cart, item: string, isWanted: boolean): string {
  const count = cart.get(item) ?? 0;
  if (isWanted !== (count % 2 === 1)) cart.set(item, count + 1);
  return JSON.stringify([...cart]);
}

export function createShop(registers: Registers, secret: string): Express {
  const app = express();
  app.use(session({ store: new RegisterStore(registers), secret, resave: false, saveUninitialized: false }));
  app.use(saveFirst);
  // A real shop checks a password here.
  app.post('/login/:user', (request, response, next) => {
    // A new ID, so that a cookie from before the login is worthless.
    request.session.regenerate((error) => {
      if (error) return next(error);
      request.session.user = request.params.user;
      response.end();
    });
  });
  app.post('/logout', (request, response, next) => {
    request.session.destroy((error) => (error ? next(error) : response.end()));
  });
  app.use((request, response, next) => (request.session.user === undefined ? response.sendStatus(401) : next()));
  app.get('/cart', async (request, response) => {
    const { siblings } = await registers.siblings(`carts/${request.session.user}`);
    response.json([...merge(siblings)].flatMap(([item, count]) => (count % 2 === 1 ? item : [])).sort());
  });
  for (const method of ['put', 'delete'] as const) {
    app[method]('/cart/:item', async ({ session: { user }, params: { item } }, response) => {
      await registers.update(`carts/${user}`, (siblings) => withItem(merge(siblings), item, method === 'put'), {
        level: 'eventual',
        ttl: '30d',
      });
      response.end();
    });
  }
  return app;
}
