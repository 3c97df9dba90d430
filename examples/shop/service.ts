/**
 * One process of the shop: `node examples/shop/service.ts front|stock|shipping ID ADDRESS...`, where the addresses are
 * those of a Polder cluster. The process is stateless, so it can be killed at any time.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { connect, type Store } from '@polder/client';
import { front } from './front.ts';
import type { Handler, Order, Reply } from './handler.ts';
import { shipping } from './shipping.ts';
import { stock } from './stock.ts';

const services: Record<string, (store: Store) => Handler> = { front, stock, shipping };

const [service = '', id = '', ...addresses] = process.argv.slice(2);
const startService = services[service];
if (startService === undefined)
  throw new Error(`Unknown service ${service}. Choose ${Object.keys(services).join(', ')}.`);
const store = await connect(addresses, { prefix: 'shop/' });
const handleOrder = startService(store);

const server = createServer((request, response) => {
  void handleRequest(request).then(({ status, text }) => response.writeHead(status).end(text));
});
server.listen(0, '127.0.0.1');
await once(server, 'listening');
const { address, port } = server.address() as AddressInfo;
await store.register(service, id, { address: `http://${address}:${port}` }, { ttl: '3s' });
process.send?.('ready');

async function handleRequest(request: IncomingMessage): Promise<Reply> {
  try {
    return await handleOrder((await json(request)) as Order);
  } catch (error) {
    // 503 tells the caller that it may try another process.
    return { status: 503, text: String(error) };
  }
}
