import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { RangeRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { frameMessage } from '@polder/client/internal/grpc/frame';
import { utf8 } from '@polder/core/internal';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { type ClientListener, startClientListener } from './listener.ts';

const CALL_OPTIONS = { timeoutMs: 30_000 };
const STATUS = '/etcdserverpb.Maintenance/Status';
const EMPTY = new Uint8Array(0);
/** An encoded WatchRequest that watches all keys. */
const WATCH_ALL = Uint8Array.of(0x0a, 6, 0x0a, 1, 0, 0x12, 1, 0);
const MAX_CONNECTIONS = 4;
const STALL_MS = 100;

let store: MemoryStore;
let listener: ClientListener;
let warnings: string[];
const sessions: ClientHttp2Session[] = [];
const sockets: Socket[] = [];

beforeEach(async () => {
  store = new MemoryStore();
  warnings = [];
  listener = await startClientListener({
    host: '127.0.0.1',
    port: 0,
    store,
    faults: null,
    maxConnections: MAX_CONNECTIONS,
    stallTimeoutMs: STALL_MS,
    onLimitReached: (message) => warnings.push(message),
    onBug: (error) => console.error('a bug in the server', error),
  });
});

afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy();
  for (const socket of sockets.splice(0)) socket.destroy();
  await listener.close();
});

async function openSession(): Promise<ClientHttp2Session> {
  const session = connect(`http://127.0.0.1:${listener.port}`, {
    maxSessionMemory: 1_000,
    maxSendHeaderBlockLength: 2 ** 20,
  });
  sessions.push(session);
  session.on('error', () => undefined);
  session.setMaxListeners(0);
  await once(session, 'remoteSettings');
  return session;
}

function request(session: ClientHttp2Session, path: string, message: Uint8Array, headers = {}) {
  const stream = session.request({ ...headers, ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
  stream.on('error', () => undefined);
  stream.write(frameMessage(message));
  return stream;
}

/** Makes a Status call, and returns its `grpc-status` or its reset code. */
async function callStatus(session: ClientHttp2Session, authority: string): Promise<unknown> {
  const stream = request(session, STATUS, EMPTY, { ':authority': authority });
  stream.end();
  stream.resume();
  const trailers = once(stream, 'trailers').then(([headers]) => headers['grpc-status'] as string);
  return Promise.race([trailers, once(stream, 'close').then(() => `reset with ${stream.rstCode}`)]);
}

describe('one connection', () => {
  test('carries more than a thousand watches, alongside other calls', async () => {
    const client = await GrpcClient.connect('127.0.0.1', listener.port, 60_000);
    const watches = Array.from({ length: 1_100 }, () => client.stream('/etcdserverpb.Watch/Watch', WATCH_ALL));
    const creationResponses = await Promise.all(watches.map((watch) => watch.next()));
    expect(creationResponses.every(({ done }) => done === false)).toBe(true);
    await client.call(STATUS, EMPTY, CALL_OPTIONS);
    await client.close();
  });

  test('has receive windows larger than HTTP/2’s initial 64 KiB', async () => {
    const session = await openSession();
    await callStatus(session, '127.0.0.1');
    expect(session.state.remoteWindowSize).toBeGreaterThan(8 * 1024 * 1024);
    expect(session.remoteSettings.initialWindowSize).toBe(1024 * 1024);
  });

  test('survives the cancellation of thousands of calls', async () => {
    const session = await openSession();
    const watch = request(session, '/etcdserverpb.Watch/Watch', WATCH_ALL);
    await once(watch, 'data');
    store.isStuck = true;
    for (let round = 0; round < 30; round++) {
      const calls = Array.from({ length: 100 }, () => {
        const call = request(session, '/etcdserverpb.KV/Put', utf8('\n\x01k'));
        call.end();
        return call;
      });
      // A response proves that the earlier frames have arrived.
      expect(await callStatus(session, '127.0.0.1')).toBe('0');
      for (const call of calls) call.close(constants.NGHTTP2_CANCEL);
    }
    expect(await callStatus(session, '127.0.0.1')).toBe('0');
    expect(watch.closed).toBe(false);
  });

  test('delivers all responses to a slow client, whose further calls wait instead of failing', async () => {
    const value = new Uint8Array(1024 * 1024);
    const { signal } = new AbortController();
    await store.propose({ type: 'put', key: utf8('k'), value }, { signal });
    const session = await openSession();
    const message = RangeRequest.encode({ ...RangeRequest.decode(EMPTY), key: utf8('k') }).finish();
    const calls = Array.from({ length: 100 }, () => {
      const call = request(session, '/etcdserverpb.KV/Range', message);
      call.end();
      return call;
    });
    // Wait for only the first 50 responses. The server may hold back the rest until the client has read these.
    await Promise.all(calls.slice(0, 50).map((call) => once(call, 'response')));
    const lateCall = request(session, STATUS, EMPTY);
    lateCall.end();
    const lateResponse = once(lateCall, 'response');
    const sizes = calls.map(async (call) => {
      let size = 0;
      for await (const chunk of call as AsyncIterable<Uint8Array>) size += chunk.length;
      return size;
    });
    for (const size of await Promise.all(sizes)) expect(size).toBeGreaterThan(value.length);
    await lateResponse;
  });

  test('survives a call with too much metadata, and allows many small headers', async () => {
    const session = await openSession();
    const watch = request(session, '/etcdserverpb.Watch/Watch', WATCH_ALL);
    await once(watch, 'data');
    const oversizedCall = request(session, STATUS, EMPTY, { large: 'x'.repeat(66_000) });
    await new Promise((resolve) => oversizedCall.once('close', resolve));
    expect(oversizedCall.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    const headers = Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`name-${i}`, 'value']));
    const manyHeadersCall = request(session, STATUS, EMPTY, headers);
    manyHeadersCall.end();
    await once(manyHeadersCall, 'response');
    // gRPC clients respect this advertised limit.
    expect([session.remoteSettings.maxHeaderListSize, watch.closed]).toEqual([64 * 1024, false]);
  });

  test('works if a client sends a scheme in the authority, as etcdctl 3.4 does', async () => {
    const session = connect(`http://127.0.0.1:${listener.port}`);
    sessions.push(session);
    session.on('error', () => undefined);
    // Some clients send the call immediately, others only after the server's settings.
    expect(await callStatus(session, 'http://127.0.0.1:2379')).toBe('0');
    expect(await callStatus(await openSession(), 'http://127.0.0.1:2379')).toBe('0');
  });
});

test('an HTTP/1.1 watch stays open while idle, but ends if its client stops reading events', async () => {
  for (const key of ['idle', 'busy']) {
    const body = JSON.stringify({ create_request: { key: Buffer.from(key).toString('base64') } });
    const head = `POST /v3/watch HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: ${body.length}`;
    const socket = connectTcp(listener.port, '127.0.0.1', () => socket.write(`${head}\r\n\r\n${body}`));
    sockets.push(socket);
    await once(socket, 'data');
    socket.pause();
  }
  const streamsMetric = 'etcd_debugging_mvcc_watch_stream_total';
  expect(await fetchMetrics()).toContain(`${streamsMetric} 2\n`);
  // The client is not reading, so write enough data to fill the OS's socket buffers.
  const value = new Uint8Array(1024 * 1024);
  for (let i = 0; i < 20; i++) await store.propose({ type: 'put', key: utf8('busy'), value });
  while (!(await fetchMetrics()).includes(`${streamsMetric} 1\n`));
});

test('a port at its connection limit logs a warning, serves health checks, and rejects other clients', async () => {
  const admittedSessions = await Promise.all(Array.from({ length: MAX_CONNECTIONS }, () => openSession()));
  const watch = request(admittedSessions[0] as ClientHttp2Session, '/etcdserverpb.Watch/Watch', WATCH_ALL);
  await once(watch, 'data');
  expect(warnings).toEqual([]);
  for (let i = 0; i < 3; i++) {
    const rejectedClient = await GrpcClient.connect('127.0.0.1', listener.port, 60_000);
    await expect(rejectedClient.call(STATUS, EMPTY, CALL_OPTIONS)).rejects.toMatchObject({
      code: 14,
      message: `This member has reached its maximum of ${MAX_CONNECTIONS} client connections. Use another member, or close some connections.`,
    });
    await rejectedClient.close();
    const probe = await GrpcClient.connect('127.0.0.1', listener.port, 60_000);
    await probe.call('/grpc.health.v1.Health/Check', EMPTY, CALL_OPTIONS);
    await probe.close();
  }
  expect(warnings).toEqual([expect.stringContaining(`${MAX_CONNECTIONS} client connections`)]);
  const livez = await fetch(`http://127.0.0.1:${listener.port}/livez?verbose`);
  expect([livez.status, livez.headers.get('connection')]).toEqual([200, 'close']);
  const snapshot = await fetch(`http://127.0.0.1:${listener.port}/polder/snapshot`);
  expect([snapshot.status, await snapshot.text()]).toEqual([503, expect.stringContaining('has reached its maximum')]);
  expect(await fetchMetrics()).toMatch(/polder_client_connections_refused_total [1-9]/);
  expect(watch.closed).toBe(false);
  admittedSessions[1]?.destroy();
  await expect.poll(async () => callStatus(await openSession(), '127.0.0.1')).toBe('0');
});

test('idle connections beyond the connection limit do not block health checks', async () => {
  for (let i = 0; i < MAX_CONNECTIONS + 100; i++) {
    const socket = connectTcp(listener.port, '127.0.0.1');
    sockets.push(socket);
    socket.on('error', () => undefined);
    await once(socket, 'connect');
  }
  expect((await fetch(`http://127.0.0.1:${listener.port}/livez`)).status).toBe(200);
  // The first connections are within the limit, and stay open.
  expect(sockets.slice(0, MAX_CONNECTIONS).every((socket) => !socket.closed)).toBe(true);
  const [, openCount] = /^polder_client_connections (\d+)$/m.exec(await fetchMetrics()) ?? [];
  expect(Number(openCount)).toBeLessThanOrEqual(MAX_CONNECTIONS + 64);
});

/** Fetches the metrics with retries, because the server aborts a response if this process stalls for STALL_MS. */
async function fetchMetrics(): Promise<string> {
  for (;;) {
    const response = fetch(`http://127.0.0.1:${listener.port}/metrics`);
    const page = await response.then((received) => received.text()).catch(() => null);
    if (page !== null) return page;
  }
}
