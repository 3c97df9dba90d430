import { once } from 'node:events';
import { connect } from 'node:net';
import { WatchResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { hasEtcd, withEtcd } from '@polder/test-support/etcd-process';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ETCD_GATEWAY_TRANSCRIPT, recordGatewayTranscript } from '../../../../test/gateway-transcript.ts';
import { MemoryStore } from '../../../../test/memory-store.ts';
import { startMember } from '../../../embed/member/member.ts';
import { etcdMethods } from '../../etcd/service.ts';
import { type ClientListener, startClientListener } from '../listener.ts';
import { gatewayMethods } from './index.ts';
import { createJsonCodec } from './messages.ts';

const isEtcdInstalled = await hasEtcd();
const ALL_KEYS = { key: 'AA==', range_end: 'AA==' };

describe('the JSON gateway', () => {
  test('gives the same responses as etcd 3.4.23, byte for byte', async () => {
    const member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] });
    try {
      expect(await recordGatewayTranscript(new URL(member.clientUrl ?? '').host)).toEqual(ETCD_GATEWAY_TRANSCRIPT);
    } finally {
      await member.close();
    }
  });

  test.skipIf(!isEtcdInstalled)('the recorded responses match those of a real etcd', async () => {
    expect(await withEtcd(recordGatewayTranscript)).toEqual(ETCD_GATEWAY_TRANSCRIPT);
  });

  test('has a route for every etcd method that a member serves', () => {
    const names = etcdMethods(new MemoryStore(), {} as never, {} as never).map(([name]) => name);
    const missing = names.filter((name) => !name.startsWith('/grpc.') && !gatewayMethods().has(name));
    // etcd has no gateway path for RangeStream either.
    expect(missing).toEqual(['/etcdserverpb.KV/RangeStream']);
  });

  test('escapes text as Go does, so that it is harmless inside HTML', () => {
    const response = { ...WatchResponse.decode(new Uint8Array(0)), cancelReason: '</script>\u2028&' };
    const json = createJsonCodec('/etcdserverpb.Watch/Watch').formatResponse(WatchResponse.encode(response).finish());
    expect(json).toBe('{"cancel_reason":"\\u003c/script\\u003e\\u2028\\u0026"}');
  });
});

describe('misbehaving and failing clients of the JSON gateway', () => {
  let store: MemoryStore;
  let listener: ClientListener;
  let internalErrors: unknown[];

  beforeEach(async () => {
    internalErrors = [];
    store = new MemoryStore();
    const onBug = (error: unknown): void => void internalErrors.push(error);
    listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
  });

  afterEach(async () => {
    await listener.close();
    expect(internalErrors).toEqual([]);
  });

  const post = (path: string, request: object | string, headers: Record<string, string> = {}): Promise<Response> => {
    const body = typeof request === 'string' ? request : JSON.stringify(request);
    return fetch(`http://127.0.0.1:${listener.port}${path}`, { method: 'POST', body, headers });
  };
  const fetchMetric = async (name: string): Promise<number> => {
    const metrics = await (await fetch(`http://127.0.0.1:${listener.port}/metrics`)).text();
    return Number(new RegExp(`^${name.replace(/[{}]/g, '\\$&')} (.*)$`, 'm').exec(metrics)?.[1]);
  };
  const put = (key: string, value: Uint8Array): Promise<unknown> =>
    store.propose({ type: 'put', key: utf8(key), value });

  test('a request is not parsed before its turn', async () => {
    const findScheduler = () => ({ add: (_: object, call: { reject(): void }) => call.reject() }) as never;
    const onBug = (error: unknown): void => void internalErrors.push(error);
    await listener.close();
    listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug, findScheduler });
    expect((await post('/v3/kv/txn', '{"success":}')).status).toBe(429);
  });

  test('an invalid request gets an error and changes nothing', async () => {
    const deeplyNested = `${'{"success":[{"request_txn":'.repeat(10_000)}{}${'}]}'.repeat(10_000)}`;
    const invalidRequests = [
      '{',
      '[]',
      '{"key":}',
      { key: '%%' },
      { key: 7 },
      { key: 'Zg==', lease: '99999999999999999999' },
      '{"key":"Zg==","lease":99999999999999999999}',
      { key: 'Zg==', lease: 1.5 },
      { key: 'Zg==', prev_kv: 'yes' },
    ];
    for (const request of invalidRequests) {
      const response = await post('/v3/kv/put', request);
      expect([response.status, await response.json()]).toMatchObject([400, { code: 3 }]);
    }
    expect((await post('/v3/kv/txn', deeplyNested)).status).toBe(400);
    expect((await post('/v3/kv/txn', { compare: [{ key: 'Zg==', target: 'CREAT' }] })).status).toBe(400);
    expect(store.status().revision).toBe(1);
  });

  test('an oversized request gets the same error as over gRPC, and the connection stays open', async () => {
    const base64Zeros = (bytes: number): string => Buffer.alloc(bytes).toString('base64');
    const overEtcdLimitResponse = await post('/v3/kv/put', { key: 'Zg==', value: base64Zeros(1.6 * 1024 * 1024) });
    expect(await overEtcdLimitResponse.json()).toMatchObject({ code: 3, error: 'etcdserver: request is too large' });
    const overGrpcLimitResponse = await post('/v3/kv/put', { key: 'Zg==', value: base64Zeros(2 * 1024 * 1024) });
    expect(overGrpcLimitResponse.status).toBe(429);
    expect(await overGrpcLimitResponse.json()).toMatchObject({
      code: 8,
      error: expect.stringContaining('larger than max'),
    });

    const socket = connect(listener.port, '127.0.0.1');
    const requestHead = (length: number): string =>
      `POST /v3/kv/range HTTP/1.1\r\nhost: a\r\ncontent-length: ${length}\r\n\r\n`;
    socket.write(`${requestHead(1_000_000)}${'{'.repeat(1_000_000)}${requestHead(14)}{"key":"Zg=="}`);
    let received = '';
    while (!received.includes('200 OK')) received += String((await once(socket, 'data'))[0]);
    expect(received).toContain('429 Too Many Requests');
    socket.destroy();
  });

  test('a cross-origin request is rejected, so that web pages cannot reach the store via a browser', async () => {
    const response = await post(
      '/v3/kv/put',
      { key: 'Zg==' },
      { origin: 'http://a.page', 'content-type': 'text/plain' },
    );
    expect(response.status).toBe(403);
    expect(store.status().revision).toBe(1);
  });

  test('an expired deadline fails the call, and a stream reports the error as its last line', async () => {
    const headers = { 'grpc-timeout': '50m' };
    const lines = (await (await post('/v3/watch', { create_request: ALL_KEYS }, headers)).text()).split('\n');
    expect(lines[0]).toContain('"created":true');
    const status = { grpc_code: 4, http_code: 504, http_status: 'Gateway Timeout' };
    expect(JSON.parse(lines[1] ?? '')).toEqual({ error: { ...status, message: 'context deadline exceeded' } });
    store.isStuck = true;
    expect((await post('/v3/kv/range', { key: 'Zg==' }, headers)).status).toBe(504);
    expect((await post('/v3/kv/range', { key: 'Zg==' }, { 'grpc-timeout': 'soon' })).status).toBe(400);
  });

  test('a request that requires a leader gets an error if there is none', async () => {
    store.failureCode = 'NoLeader';
    const response = await post('/v3/watch', { create_request: ALL_KEYS }, { 'grpc-metadata-hasleader': 'true' });
    expect([response.status, await response.json()]).toMatchObject([503, { error: 'etcdserver: no leader' }]);
  });

  test('a watch stream that nobody reads uses bounded memory, and ends when the connection closes', async () => {
    const socket = connect(listener.port, '127.0.0.1');
    const body = JSON.stringify({ create_request: ALL_KEYS });
    socket.write(`POST /v3/watch HTTP/1.1\r\nhost: a\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    await once(socket, 'readable');
    for (let i = 0; i < 80; i++) await put('k', new Uint8Array(100_000));
    await expect.poll(() => fetchMetric('etcd_debugging_mvcc_slow_watcher_total')).toBe(1);
    expect(await fetchMetric('etcd_network_client_grpc_sent_bytes_total')).toBeLessThan(6_000_000);
    socket.destroy();
    await expect.poll(() => fetchMetric('etcd_debugging_mvcc_watcher_total')).toBe(0);
  });
});
