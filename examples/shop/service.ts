/**
 * One process of the shop: `node examples/shop/service.ts front|stock|shipping ID ADDRESS...`, where the addresses are
 * those of a Polder cluster. The process is stateless, so it can be killed at any time.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { context, propagation, type Span, trace } from '@opentelemetry/api';
import { connect } from '@polder/client';
import { front } from './front.ts';
import type { Order, Reply } from './handler.ts';
import { shipping } from './shipping.ts';
import { stock } from './stock.ts';

const [service = '', id = '', ...addresses] = process.argv.slice(2);
const startService = { front, stock, shipping }[service];
if (startService === undefined) throw new Error(`Unknown service ${service}. Choose front, stock or shipping.`);
const store = await connect(addresses, { prefix: 'shop/', requireLeader: false });
const { browse, order } = startService(store);

const server = createServer((request, response) => {
  const parent = propagation.extract(context.active(), request.headers);
  void trace.getTracer('shop').startActiveSpan(request.method ?? '', {}, parent, async (span) => {
    // 503 tells the caller that it may try another process.
    const { status, text } = await handle(request, span).catch((error) => ({ status: 503, text: String(error) }));
    response.writeHead(status, { server: `${service}-${id}` }).end(text);
    span.end();
  });
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
process.send?.(address);
// Registering needs a majority, but serving does not.
while (!(await store.register(service, id, { address }, { ttl: '3s' }).catch(() => null))) await sleep(1_000);

async function handle(request: IncomingMessage, span: Span): Promise<Reply> {
  if (request.method === 'GET' && browse !== undefined) return browse(request.url?.slice(1) ?? '');
  const body = (await json(request)) as Order;
  span.setAttribute('order.id', body.id);
  return order?.(body) ?? { status: 404, text: '' };
}
