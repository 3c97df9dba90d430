import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, test, vi } from 'vitest';
import { GrpcClient } from './client.ts';
import { frameMessage } from './frame.ts';

const TIMEOUT_MS = 5_000;

test('a call does not time out if its response arrived while the event loop was blocked', async () => {
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    // Fire the timeout when the server has sent the whole response but the client has not yet read it.
    stream.on('close', () => vi.advanceTimersByTime(TIMEOUT_MS));
    stream.end(frameMessage(Buffer.from('done')));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 60_000);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  try {
    const response = await client.call('/a.B/C', new Uint8Array(0), { timeoutMs: TIMEOUT_MS });
    expect(Buffer.from(response).toString()).toBe('done');
  } finally {
    vi.useRealTimers();
    await client.close();
    server.close();
  }
});
