/** Tests the client against HTTP/2 servers that violate the gRPC protocol, as a misconfigured proxy might. */
import { once } from 'node:events';
import { createServer, type Http2Server, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { GrpcClient } from './client.ts';
import { frameMessage } from './frame.ts';
import { GrpcCode } from './status.ts';

const NO_BYTES = new Uint8Array(0);
const CALL_OPTIONS = { timeoutMs: 60_000 };

let server: Http2Server;
let client: GrpcClient;
let respond: (stream: ServerHttp2Stream) => void;

beforeEach(async () => {
  server = createServer().on('stream', (stream: ServerHttp2Stream) =>
    respond(stream.on('error', () => undefined).resume()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  client = await GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 60_000);
});
afterEach(async () => {
  await client.close();
  await new Promise((resolve) => server.close(resolve));
});

function respondWith(body: Uint8Array, trailers: Record<string, string>): void {
  respond = (stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers(trailers)).end(body);
  };
}

test('an HTTP error is reported with its status, and the call may have had an effect', async () => {
  respond = (stream) => stream.respond({ ':status': 502 }, { endStream: true });
  await expect(client.call('/a/b', NO_BYTES, CALL_OPTIONS)).rejects.toMatchObject({
    code: GrpcCode.unavailable,
    message: expect.stringContaining('502'),
    neverSent: false,
  });
});

test.each([
  ['is compressed', Uint8Array.of(1, 0, 0, 0, 1, 7)],
  ['has an unknown flag', Uint8Array.of(2, 0, 0, 0, 1, 7)],
  ['declares a length of 4 GiB', Uint8Array.of(0, 255, 255, 255, 255)],
  ['is truncated', Uint8Array.of(0, 0, 0, 0, 2, 7)],
  ['is missing', NO_BYTES],
])('a response that %s fails the call with INTERNAL and an unknown outcome', async (_, body) => {
  respondWith(body, { 'grpc-status': '0' });
  await expect(client.call('/a/b', NO_BYTES, CALL_OPTIONS)).rejects.toMatchObject({
    code: GrpcCode.internal,
    neverSent: false,
  });
});

test('a response whose trailers have no status is not a success', async () => {
  respondWith(frameMessage(NO_BYTES), { other: 'trailer' });
  await expect(client.call('/a/b', NO_BYTES, CALL_OPTIONS)).rejects.toMatchObject({ code: GrpcCode.unknown });
});

test('reports the status even if its details or percent-encoding are malformed', async () => {
  respondWith(NO_BYTES, { 'grpc-status': '5', 'grpc-message': '100%', 'grpc-status-details-bin': '/////w' });
  await expect(client.call('/a/b', NO_BYTES, CALL_OPTIONS)).rejects.toMatchObject({
    code: 5,
    message: '100%',
    details: [],
  });
});

test('a stream reports a status that arrives in the headers', async () => {
  const headers = { ':status': 200, 'grpc-status': '7', 'grpc-message': 'not%20yours' };
  respond = (stream) => stream.respond(headers, { endStream: true });
  await expect(client.stream('/a/b', NO_BYTES).next()).rejects.toMatchObject({ code: 7, message: 'not yours' });
});

test('a call whose signal is already aborted is never sent', async () => {
  const signal = AbortSignal.abort();
  await expect(client.call('/a/b', NO_BYTES, { ...CALL_OPTIONS, signal })).rejects.toMatchObject({ neverSent: true });
  expect(await client.stream('/a/b', NO_BYTES, { signal }).next()).toMatchObject({ done: true });
});
