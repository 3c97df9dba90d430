import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, test, vi } from 'vitest';
import { ResponseReader } from './answer-reader.ts';
import { GrpcClient } from './client.ts';
import { frameMessage } from './frame.ts';

const RESPONSE_BYTES = 8 * 1024 * 1024;
/** The client reads 128 KiB at a time, and may do so twice in one event-loop iteration. */
const MAX_BYTES_PER_TICK = 300 * 1024;

test('reads a large response in chunks, yielding to the event loop between them', async () => {
  const server = createServer();
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(frameMessage(new Uint8Array(RESPONSE_BYTES)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 10_000);
  /** Bytes that were read in each iteration of the event loop. */
  const bytesPerTick = [0];
  const originalPush = ResponseReader.prototype.push;
  const pushSpy = vi.spyOn(ResponseReader.prototype, 'push').mockImplementation(function (this: ResponseReader, chunk) {
    bytesPerTick.push((bytesPerTick.pop() ?? 0) + chunk.length);
    originalPush.call(this, chunk);
  });
  let isDone = false;
  const startTick = (): void => {
    bytesPerTick.push(0);
    if (!isDone) setImmediate(startTick);
  };
  startTick();
  try {
    const response = await client.call('/a.B/C', new Uint8Array(0), { timeoutMs: 60_000 });
    expect(response.length).toBe(RESPONSE_BYTES);
    expect(Math.max(...bytesPerTick)).toBeLessThan(MAX_BYTES_PER_TICK);
  } finally {
    isDone = true;
    pushSpy.mockRestore();
    await client.close();
    server.close();
  }
});
