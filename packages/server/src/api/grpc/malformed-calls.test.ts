/** Tests invalid gRPC and etcd calls, and store failures, through Node's HTTP/2 client. */
import { once } from 'node:events';
import { type ClientHttp2Session, connect, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http2';
import { PutRequest, TxnRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { HealthCheckRequest } from '@polder/client/internal/generated/grpc/health/v1/health';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { GrpcCode } from '@polder/client/internal/grpc/status';
import { utf8 } from '@polder/core/internal';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { type ClientListener, startClientListener } from '../http/listener.ts';

const EMPTY = new Uint8Array(0);
const PUT = frameMessage(PutRequest.encode({ ...PutRequest.decode(EMPTY), key: utf8('a') }).finish());
const EMPTY_OPERATION = TxnRequest.encode({ compare: [], success: [{ request: undefined }], failure: [] }).finish();

let store: MemoryStore;
let listener: ClientListener;
let session: ClientHttp2Session;
let internalErrors: unknown[];

beforeEach(async () => {
  [store, internalErrors] = [new MemoryStore(), []];
  const onBug = (error: unknown): void => void internalErrors.push(error);
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
  session = connect(`http://127.0.0.1:${listener.port}`);
});
afterEach(async () => {
  session.destroy();
  await listener.close();
});

/** Resolves with the response's headers and trailers together. The default method is Put. */
async function call(body: Uint8Array, headers: OutgoingHttpHeaders = {}): Promise<IncomingHttpHeaders> {
  const defaults = { ':method': 'POST', ':path': '/etcdserverpb.KV/Put', 'content-type': 'application/grpc' };
  const stream = session.request({ ...defaults, te: 'trailers', ...headers });
  const responseFields: IncomingHttpHeaders = {};
  for (const event of ['response', 'trailers'])
    stream.on(event, (fields: object) => Object.assign(responseFields, fields));
  await once(stream.end(body).resume(), 'close');
  return responseFields;
}

test.each<[string, Uint8Array, OutgoingHttpHeaders, number]>([
  ['no message', EMPTY, {}, GrpcCode.internal],
  ['two messages', Buffer.concat([PUT, PUT]), {}, GrpcCode.internal],
  ['a truncated second message', Buffer.concat([PUT, PUT.subarray(0, 6)]), {}, GrpcCode.internal],
  ['a malformed timeout', PUT, { 'grpc-timeout': '5s' }, GrpcCode.internal],
  ['an empty operation', frameMessage(EMPTY_OPERATION), { ':path': '/etcdserverpb.KV/Txn' }, GrpcCode.invalidArgument],
])('a write with %s has no effect, and the connection stays usable', async (_, body, headers, code) => {
  expect(await call(body, headers)).toMatchObject({ 'grpc-status': String(code) });
  expect([store.machine.revision(), internalErrors]).toEqual([1, []]);
  expect(await call(PUT)).toMatchObject({ 'grpc-status': '0' });
});

test('a write with an HTTP method other than POST has no effect', async () => {
  expect(await call(PUT, { ':method': 'PUT' })).toMatchObject({ ':status': 405 });
  const response = await fetch(`http://127.0.0.1:${listener.port}/v3/kv/put`, {
    method: 'PUT',
    body: '{"key":"YQ=="}',
  });
  expect([response.status, await response.text(), store.machine.revision()]).toEqual([405, 'Method Not Allowed\n', 1]);
});

test('the health check of an unknown service fails with NOT_FOUND', async () => {
  const request = frameMessage(HealthCheckRequest.encode({ service: 'unknown' }).finish());
  expect(await call(request, { ':path': '/grpc.health.v1.Health/Check' })).toMatchObject({ 'grpc-status': '5' });
});

test.each([
  ['NotApplied', GrpcCode.unavailable, 'etcdserver: leader changed'],
  ['TooManyRequests', GrpcCode.resourceExhausted, 'etcdserver: too many requests'],
])('the store error %s gets the code and message that make clients retry', async (failure, code, message) => {
  store.failureCode = failure;
  expect(await call(PUT)).toMatchObject({ 'grpc-status': String(code), 'grpc-message': message });
});

test('an unexpected error is logged, and hidden from gRPC and JSON clients', async () => {
  store.failureCode = 'Unexpected';
  expect(await call(PUT)).toMatchObject({ 'grpc-status': '13', 'grpc-message': 'internal error' });
  const response = await fetch(`http://127.0.0.1:${listener.port}/v3/kv/put`, {
    method: 'POST',
    body: '{"key":"YQ=="}',
  });
  expect([response.status, await response.json()]).toMatchObject([500, { code: 13, message: 'internal error' }]);
  expect(internalErrors).toMatchObject([{ code: 'Unexpected' }, { code: 'Unexpected' }]);
});
