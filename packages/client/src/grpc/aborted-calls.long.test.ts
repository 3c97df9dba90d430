import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { GrpcClient } from './client.ts';
import { frameMessage } from './frame.ts';

const MESSAGE = Uint8Array.of(1);
const BATCH_SIZE = 500;

async function respond(stream: ServerHttp2Stream): Promise<void> {
  if (stream.destroyed) return;
  stream.respond({ ':status': 200 }, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end(frameMessage(MESSAGE));
  await new Promise((resolve) => stream.once('close', resolve));
}

test('a call survives many others that are aborted while their responses are under way', async () => {
  const server = createServer({ streamResetBurst: 1_000_000, streamResetRate: 1_000_000 });
  const streams: ServerHttp2Stream[] = [];
  server.on('stream', (stream: ServerHttp2Stream) => streams.push(stream.on('error', () => undefined).resume()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  // Corking the proxy's socket holds the responses back.
  let downstream: Socket | undefined;
  const proxy = createTcpServer((socket) => {
    downstream = socket;
    const upstream = connect((server.address() as AddressInfo).port, '127.0.0.1');
    upstream.on('data', (chunk) => socket.write(chunk));
    pipeline(socket, upstream, () => undefined);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const client = await GrpcClient.connect('127.0.0.1', (proxy.address() as AddressInfo).port, 60_000);
  onTestFinished(() => client.close());
  const call = (signal: AbortSignal) => client.call('/a.B/C', MESSAGE, { timeoutMs: 120_000, signal }).catch(String);
  const write = call(AbortSignal.any([]));
  for (let batch = 0; batch < 30 && !client.closed; batch++) {
    const controllers = Array.from({ length: BATCH_SIZE }, () => new AbortController());
    const reads = controllers.map(({ signal }) => call(signal));
    await expect.poll(() => client.closed || streams.length > BATCH_SIZE, { interval: 1 }).toBe(true);
    downstream?.cork();
    await Promise.all(streams.splice(1).map(respond));
    for (const controller of controllers) controller.abort();
    await Promise.all(reads);
    await setImmediate();
    downstream?.uncork();
  }
  expect(client.closed).toBe(false);
  await Promise.all(streams.map(respond));
  expect(await write).toHaveLength(MESSAGE.length);
});
