import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { CausalService, logEvent } from './causal-service.ts';

async function serve(listener: RequestListener): Promise<string> {
  const directory = temporaryDirectory();
  const service = new CausalService({ process: 'shop', file: join(directory, 'shop.log') });
  const server = createServer(service.handle(listener)).listen(0, '127.0.0.1');
  onTestFinished(() => {
    server.close().closeAllConnections();
    service.close();
  });
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('logEvent works inside a listener on the request stream', async () => {
  const url = await serve((request, response) => {
    request.resume().on('end', () => response.end(logEvent('charged')?.text));
  });
  expect(await (await fetch(url, { method: 'POST', body: 'x'.repeat(200_000) })).text()).toBe('charged');
});

test('sends headers that a handler passes as name-value pairs', async () => {
  const pairs = [
    ['x-tag', 'a'],
    ['x-tag', 'b'],
  ];
  const url = await serve((_, response) => void response.writeHead(200, pairs).end());
  expect((await fetch(url)).headers.get('x-tag')).toBe('a, b');
});
