import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer } from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../connect/connect.ts';
import { type CallOptions, GrpcClient, runAfterPendingIo } from '../../grpc/client.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { systemClock } from '../../support/clock.ts';
import { OwnCluster } from '../remote/own-cluster.ts';
import { type Endpoint, Endpoints } from './endpoints.ts';
import { grantLease } from './leases.ts';
import { MemberConnection } from './member-connection.ts';

const EMPTY = new Uint8Array(0);
const ROUND_TRIP_MS = 1_500;

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each([
  ['each handshake takes most of the timeout', 1_500, 1_500],
  ['the event loop is blocked for longer than the timeout', 2_500, 0],
])('a connection is established although %s', async (_, tcpMs, http2Ms) => {
  const http2Server = createHttp2Server();
  const server = createServer((socket) => {
    socket.once('readable', () => {
      vi.advanceTimersByTime(http2Ms);
      runAfterPendingIo(() => http2Server.emit('connection', socket), 10);
    });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const connecting = GrpcClient.connect('127.0.0.1', (server.address() as AddressInfo).port, 2_000);
  vi.advanceTimersByTime(tcpMs);
  const client = await connecting;
  expect(client.closed).toBe(false);
  await client.close();
});

test('a client that gives up ends its handshake with a frozen member', async () => {
  const server = createServer();
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = new AbortController();
  const connecting = connect(`127.0.0.1:${(server.address() as AddressInfo).port}`, { signal: stop.signal });
  const [socket] = await once(server, 'connection');
  stop.abort();
  await expect(connecting).rejects.toThrow();
  await once(socket.resume(), 'close');
});

/** Opens a connection over a slow link. The member needs `serviceMs` for every request but the member list. */
async function openSlowConnection(serviceMs: number, lookupMs = 0) {
  const call = (method: string, _: Uint8Array, { timeoutMs }: CallOptions) =>
    new Promise((resolve, reject) => {
      setTimeout(() => resolve(EMPTY), ROUND_TRIP_MS + (/MemberList|Range/.test(method) ? 0 : serviceMs));
      setTimeout(() => reject(new GrpcError(GrpcCode.deadlineExceeded, 'no response')), timeoutMs);
    });
  vi.spyOn(GrpcClient, 'connect').mockImplementation(async () => {
    vi.advanceTimersByTime(lookupMs);
    return { call, unref: () => undefined, bytesReceived: 0 } as never;
  });
  const endpoint = new Endpoints(['127.0.0.1:1'], false, () => 0).all[0] as Endpoint;
  const failOver = vi.fn();
  const opening = MemberConnection.open({
    endpoint,
    cluster: new OwnCluster(),
    tls: undefined,
    user: undefined,
    onUnhealthy: failOver,
  });
  await vi.advanceTimersByTimeAsync(2 * ROUND_TRIP_MS);
  return { connection: await opening, failOver };
}

async function advanceWithIo(ms: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(ms);
  await new Promise<void>((resolve) => runAfterPendingIo(resolve, 10));
}

test('a member behind a slow link is not taken for unresponsive during a long request', async () => {
  const { connection, failOver } = await openSlowConnection(2_000);
  const response = connection.call('/etcdserverpb.KV/Put', EMPTY, { timeoutMs: 60_000 }, false);
  await advanceWithIo(5_000);
  await response;
  expect(failOver).not.toHaveBeenCalled();
});

test.each([
  [1_000, 0, 0],
  [10_000, 0, 1],
  [10_000, 15_000, 0],
])(
  'a keep-alive that is retried after %i ms, where a lookup takes %i ms, causes %i failovers',
  async (retryAfterMs, lookupMs, count) => {
    const { connection } = await openSlowConnection(20_000, lookupMs);
    const failover = { getConnection: async () => connection, failOver: vi.fn() };
    const context = { pickSender: () => ({ call: async () => EMPTY }), failover, clock: systemClock };
    const { renew } = await grantLease(context as never, 10);
    const { signal } = new AbortController();
    void renew(signal);
    await advanceWithIo(retryAfterMs);
    void renew(signal);
    await advanceWithIo(0);
    expect(failover.failOver).toHaveBeenCalledTimes(count);
  },
);
