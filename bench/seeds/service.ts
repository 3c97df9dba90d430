/** An order service with an embedded member: a saga of five steps, a transaction, and a reminder. */
import { createServer, type IncomingMessage } from 'node:http';
import { inProcess, type Job, type Transaction } from '@polder/client';
import { startMember } from '@polder/server';
import { parseBug } from './bugs.ts';

const { MEMBER, BUG, REMIND_AFTER_MS = '15000' } = process.env;
const bug = parseBug(BUG);
const members = [1, 2, 3].map((id) => ({ name: `m${id}`, id, peerHost: `member-${id}`, peerPort: 7001 }));
const member = await startMember({ cluster: 'orders', name: `m${MEMBER}`, members, dataDirectory: 'data' });
const store = inProcess(member);
const orders = store.queue<null>('orders');
const reminders = store.queue<null>('reminders');

async function addToReserved(transaction: Transaction, amount: number): Promise<void> {
  const reserved = Number((await transaction.get('shop/reserved'))?.text ?? 0);
  transaction.put('shop/reserved', String(reserved + amount));
}

/** Returns false if the partner refuses. */
async function callPartner(
  path: string,
  { idempotencyKey, signal }: { readonly idempotencyKey?: string; readonly signal: AbortSignal },
): Promise<boolean> {
  const { status } = await fetch(`http://partner:8080/${path}`, {
    method: 'POST',
    headers: idempotencyKey === undefined ? {} : { 'idempotency-key': idempotencyKey },
    signal: AbortSignal.any([signal, AbortSignal.timeout(3_000)]),
  });
  if (status !== 204 && status !== 402) throw new Error(`The partner answered with ${status}.`);
  return status === 204;
}

async function fulfil(job: Job<null>): Promise<void> {
  const orderKey = `shop/orders/${job.id}`;
  const reserve = async (transaction: Transaction): Promise<void> => {
    await addToReserved(transaction, 1);
    transaction.put(orderKey, 'reserved');
  };
  if (bug === 'outside') await job.step('reserve', () => store.transact(reserve));
  else await job.transact('reserve', reserve);
  const isPaid = await job.step('charge', (step) =>
    callPartner(`charges/${job.id}`, bug === 'key' ? { signal: step.signal } : step),
  );
  if (!isPaid) {
    return job.transact('release', async (transaction) => {
      await addToReserved(transaction, -1);
      transaction.put(orderKey, 'refused');
    });
  }
  await job.step('label', (step) => callPartner(`labels/${job.id}`, step));
  await job.step('ship', (step) => callPartner(`parcels/${job.id}`, step));
  await job.transact('book', async (transaction) => {
    transaction.put(orderKey, 'shipped');
    await reminders.add(null, { id: job.id, after: Number(REMIND_AFTER_MS), transaction });
  });
}

async function remind(job: Job<null>): Promise<void> {
  await job.step('mail', (step) => callPartner(`mails/${job.id}`, step));
  await job.transact('note', (transaction) => transaction.put(`shop/orders/${job.id}`, 'reminded'));
}

/** Each coupon is good for one order. */
async function placeOrder(id: string, coupon: string): Promise<string> {
  const couponKey = `shop/coupons/${coupon}`;
  if (bug === 'guard') {
    const { entry } = await store.get(couponKey);
    if (entry !== null && entry.text !== id) return 'used';
    await store.put(couponKey, id);
  }
  return store.transact(async (transaction) => {
    if ((await transaction.get(`shop/orders/${id}`)) !== null) return 'accepted';
    if (bug !== 'guard') {
      if ((await transaction.get(couponKey)) !== null) return 'used';
      transaction.put(couponKey, id);
    }
    transaction.put(`shop/orders/${id}`, 'accepted');
    await orders.add(null, { id, transaction });
    return 'accepted';
  });
}

/** `POST /orders/ID/COUPON` places an order. Any other request reads the books. */
async function route({ method, url = '' }: IncomingMessage): Promise<string> {
  const [, , id = '', coupon = ''] = url.split('/');
  if (method === 'POST') return placeOrder(id, coupon);
  const { entries } = await store.range({ prefix: 'shop/' });
  return JSON.stringify(Object.fromEntries(entries.map(({ key, text }) => [key, text])));
}

createServer((request, response) => {
  route(request).then(
    (body) => response.end(body),
    (error) => response.writeHead(503).end(String(error)),
  );
}).listen(8080);
await Promise.all([orders.work(fulfil, { concurrency: 4, attempts: 20 }), reminders.work(remind, { attempts: 20 })]);
