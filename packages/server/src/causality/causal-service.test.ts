import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { injectClock, VectorClock } from '@polder/core/clocks';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { CausalService, logEvent } from './causal-service.ts';

const createService = () => new CausalService({ process: 'shop', file: join(temporaryDirectory(), 'shop.log') });

async function serve(listener: RequestListener, service = createService()): Promise<string> {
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

test('ends the log when its clock does not fit into a header, and keeps serving', async () => {
  const service = createService();
  const url = await serve((_, response) => void response.end(), service);
  for (const release of ['a', 'b', 'c']) {
    const headers = {};
    const names = Array.from({ length: 200 }, (_, index) => [`orders-7d9f8b6c5-${release}${1_000 + index}#1`, 1]);
    injectClock(VectorClock.fromJson(Object.fromEntries(names)), headers);
    expect((await fetch(url, { headers })).status).toBe(200);
  }
  expect(service.counters.oversizedClocks).toBe(1);
  expect(service.failure).toMatchObject({ code: 'ClockLimit', message: expect.stringContaining('Restart') });
  expect(service.log('later')).toBeNull();
});
