import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { aborted } from 'node:util';
import { connect, type Job } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { service } from '@polder/resilience';

const { POLDER = '127.0.0.1:2379', HOST = '127.0.0.1' } = process.env;
const stopRequested = Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
const store = await connect(POLDER.split(','));
const orders = store.queue<{ cents: number }>('orders');

// Prices would come from another service. Here, every instance also plays that part.
const instances = balancer(store.follow({ prefix: 'services/shop/' }));
const prices = service('prices', { fetch: instances.fetch, retry: null });
const PRICE_CENTS = 250;
let isStopping = false;

async function fetchPrice(): Promise<number> {
  // The list is empty until the first instance has seen itself, and once the last one has left.
  if (isStopping || instances.addresses.length === 0) return PRICE_CENTS;
  const response = await prices.fetch('/price');
  const text = await response.text();
  if (!response.ok) throw new Error(`The price service answered with ${response.status}.`);
  return Number(text);
}

async function route({ method, url = '' }: IncomingMessage): Promise<[status: number, body: string]> {
  if (method === 'GET' && url === '/price') return [200, String(PRICE_CENTS)];
  const id = /^\/orders\/([\w-]{1,64})$/.exec(url)?.[1];
  if (method !== 'POST' || id === undefined) return [404, 'not found'];
  await orders.add({ cents: await fetchPrice() }, { id }); // The id makes it safe to repeat an order.
  return [202, 'accepted'];
}

async function writeInvoice(job: Job<{ cents: number }>): Promise<void> {
  await store.transact(async (t) => {
    t.include(job.held, job.done);
    t.put(`invoices/${job.id}`, String(job.value.cents));
  });
}

const server = createServer((request, response) => {
  // A connection that a caller keeps busy would hold the server open for ever.
  if (isStopping) response.setHeader('connection', 'close');
  route(request).then(
    ([status, body]) => response.writeHead(status).end(body),
    (error: unknown) => {
      console.error(error);
      response.writeHead(500).end('The order may or may not be placed. Send it again.');
    },
  );
});
await once(server.listen(0, HOST), 'listening');
const address = `${HOST}:${(server.address() as AddressInfo).port}`;
const registration = await store.register('shop', randomUUID(), { address });
const stopWorker = new AbortController();
const worker = orders.work(writeInvoice, { concurrency: 4, signal: stopWorker.signal });
console.log(`listening on ${address}`);

// Like the worker, these end only if the cluster refuses this service. Its list of instances would then be frozen.
const lost = AbortSignal.any([instances.lost, registration.lost]);
try {
  await Promise.race([stopRequested, worker, aborted(lost, store)]);
  lost.throwIfAborted();
} finally {
  isStopping = true;
  await registration.close(); // 1. Leave the list of instances.
  await sleep(2_000); // 2. Keep serving until the callers have noticed.
  setTimeout(() => server.closeAllConnections(), 10_000).unref();
  await once(server.close(), 'close'); // 3. Finish the open requests, for up to ten seconds.
  stopWorker.abort(); // 4. Finish the running jobs.
  await Promise.allSettled([worker]);
  await store.close(); // 5. Close the store last.
}
