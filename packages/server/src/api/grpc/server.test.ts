import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { performance } from 'node:perf_hooks';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { expect, test } from 'vitest';
import { data, EMPTY, headers, PREFACE, RawClient, settings } from '../../../test/api/grpc/http2/raw-client.ts';
import { ServerConnection } from './http2/connection.ts';
import { Flag, FrameType } from './http2/frames.ts';
import { encodeHeaders } from './http2/hpack.ts';
import { TIME_SLICE_MS } from './http2/time-slice.ts';
import { type GrpcMeter, type GrpcMethods, serveGrpcCall } from './server.ts';

const DEADLINE_MS = 200;
const METER: GrpcMeter = {
  forMethod: () => ({
    startedCalls: 0,
    onReceived: () => undefined,
    onSent: () => undefined,
    onEnded: () => undefined,
  }),
};

test('many calls expiring together on one connection do not starve another client', async () => {
  const COUNT = 50;
  let abortedCount = 0;
  let abortCountWhenOtherServed = COUNT;
  const methods: GrpcMethods = new Map([
    [
      '/test/Wait',
      {
        type: 'unary',
        handle: (_, signal) => {
          signal.addEventListener('abort', () => {
            // The first abort handler blocks until all deadlines have passed. The second sends the other client's call.
            if (abortedCount === 1)
              otherClient.send(encodeCallHeaders(1, '/test/Answer'), data(1, frameMessage(EMPTY)));
            const workMs = abortedCount++ === 0 ? DEADLINE_MS : 2 * TIME_SLICE_MS;
            for (const endMs = performance.now() + workMs; performance.now() < endMs;);
          });
          return new Promise(() => undefined);
        },
      },
    ],
    [
      '/test/Answer',
      {
        type: 'unary',
        handle: (message) => {
          abortCountWhenOtherServed = abortedCount;
          return message;
        },
      },
    ],
  ]);
  const fail = (error: unknown): never => {
    throw error;
  };
  const server = createServer(
    (socket) => new ServerConnection(socket, { serve: (stream) => serveGrpcCall(stream, methods, METER, fail) }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const [client, otherClient] = [new RawClient(port), new RawClient(port)];
  for (const each of [client, otherClient]) {
    each.send(PREFACE, settings());
    await each.nextFrame(FrameType.settings, 0);
  }
  for (let i = 0; i < COUNT; i++) {
    client.send(
      encodeCallHeaders(2 * i + 1, '/test/Wait', { 'grpc-timeout': `${DEADLINE_MS}m` }),
      data(2 * i + 1, frameMessage(EMPTY)),
    );
  }
  await otherClient.nextFrame(FrameType.headers, 1);
  expect(abortCountWhenOtherServed).toBeLessThan(COUNT / 2);
  for (const { socket } of [client, otherClient]) socket.destroy();
  server.close();
});

function encodeCallHeaders(stream: number, path: string, extraHeaders: Record<string, string> = {}): Uint8Array {
  const fields = {
    ':method': 'POST',
    ':scheme': 'http',
    ':path': path,
    'content-type': 'application/grpc',
    ...extraHeaders,
  };
  return headers(stream, Flag.endHeaders, encodeHeaders(fields));
}
