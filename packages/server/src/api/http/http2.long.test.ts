import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as requestHttp1 } from 'node:http';
import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from 'node:http2';
import { connect as connectTls } from 'node:tls';
import { utf8 } from '@polder/core/internal';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { Certificates } from '../../transport/tls/certificates.ts';
import { type ClientListener, type ClientListenerOptions, startClientListener } from './listener.ts';

const MAX_CONNECTIONS = 3;
const JSON_TYPE = { 'content-type': 'application/json' };
const base64 = (text: string): string => Buffer.from(text).toString('base64');

let directory: string;
let authority: TestAuthority;
let store: MemoryStore;
let listener: ClientListener;
let internalErrors: unknown[];
const sessions: ClientHttp2Session[] = [];

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
});

beforeEach(async () => {
  internalErrors = [];
  store = new MemoryStore();
  await start();
});

afterEach(async () => {
  await stop();
  expect(internalErrors).toEqual([]);
});

async function start(options: Partial<ClientListenerOptions> = {}): Promise<void> {
  const onBug = (error: unknown): void => void internalErrors.push(error);
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug, ...options });
}

async function stop(): Promise<void> {
  for (const session of sessions.splice(0)) session.destroy();
  await listener.close();
}

interface TestRequest {
  readonly method: string;
  readonly path: string;
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

interface TestResponse {
  readonly status: unknown;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

async function openSession(): Promise<ClientHttp2Session> {
  const session = connect(`http://127.0.0.1:${listener.port}`);
  sessions.push(session);
  session.on('error', () => undefined);
  await once(session, 'remoteSettings');
  return session;
}

function startRequest(session: ClientHttp2Session, { method, path, headers = {} }: TestRequest): ClientHttp2Stream {
  const stream = session.request({ ':method': method, ':path': path, ...headers }, { endStream: false });
  stream.on('error', () => undefined);
  return stream;
}

async function sendOverHttp2(session: ClientHttp2Session, testRequest: TestRequest): Promise<TestResponse> {
  const stream = startRequest(session, testRequest);
  stream.end(testRequest.body);
  const [headers] = (await once(stream, 'response')) as [IncomingHttpHeaders];
  return { status: headers[':status'], headers, body: await readText(stream) };
}

async function sendOverHttp1({ method, path, headers = {}, body }: TestRequest): Promise<TestResponse> {
  const request = requestHttp1({ host: '127.0.0.1', port: listener.port, method, path, headers, agent: false });
  request.end(body);
  const [response] = await once(request, 'response');
  return { status: response.statusCode, headers: response.headers, body: await readText(response) };
}

async function readText(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  return Buffer.concat(parts).toString();
}

const post = (path: string, body: unknown, headers = {}): TestRequest => ({
  method: 'POST',
  path,
  headers: { ...JSON_TYPE, ...headers },
  body: typeof body === 'string' ? body : JSON.stringify(body),
});
const get = (path: string, headers = {}): TestRequest => ({ method: 'GET', path, headers });

const REQUESTS: readonly TestRequest[] = [
  get('/health'),
  get('/livez?verbose'),
  get('/readyz'),
  get('/readyz/linearizable_read'),
  get('/version'),
  { method: 'HEAD', path: '/version' },
  get('/polder/status'),
  { method: 'HEAD', path: '/polder/snapshot' },
  get('/nowhere'),
  { method: 'DELETE', path: '/health' },
  post('/v3/kv/range', { key: base64('key') }),
  post('/v3/kv/range', { key: base64('many'), range_end: base64('manz') }),
  post('/v3/kv/range', {}),
  post('/v3/kv/range', 'this is not JSON'),
  post('/v3/kv/put', { key: base64('k'), value: 'A'.repeat(5_000_000) }),
  post('/v3/nothing', {}),
  post('/polder/links', '[]'),
  post('/polder/members', '[]', { 'content-type': 'text/plain' }),
  post('/polder/members', ' '.repeat(100_000)),
  post('/polder/registers/read', { key: 'a' }),
  // Cross-origin requests: from a foreign origin, from an allowed one, and a preflight.
  get('/health', { origin: 'https://stranger.example' }),
  post('/v3/kv/range', { key: base64('key') }, { origin: 'https://friend.example' }),
  { method: 'OPTIONS', path: '/v3/kv/range', headers: { origin: 'https://friend.example' } },
  // A host name that is not allowed.
  get('/health', { host: 'rebound.example' }),
];

test('every path behaves the same over HTTP/2 and HTTP/1.1, including limits and rejections', async () => {
  await stop();
  const origins = new Set(['https://friend.example']);
  await start({ corsRules: { origins, hosts: new Set(['127.0.0.1']) } });
  await store.propose({ type: 'put', key: utf8('key'), value: utf8('value') });
  for (let i = 0; i < 300; i++) {
    await store.propose({ type: 'put', key: utf8(`many ${i}`), value: new Uint8Array(10_000) });
  }
  const session = await openSession();
  const normalize = ({ status, headers, body }: TestResponse): object => {
    const { date, connection: _, 'keep-alive': __, 'transfer-encoding': ___, ':status': ____, ...rest } = headers;
    expect(Date.parse(String(date))).toBeGreaterThan(0);
    return { status, body, headers: Object.fromEntries(Object.entries(rest)) };
  };
  for (const testRequest of REQUESTS) {
    const { host, ...headers } = testRequest.headers ?? {};
    const http2Request =
      host === undefined ? testRequest : { ...testRequest, headers: { ...headers, ':authority': host } };
    const label = `${testRequest.method} ${testRequest.path} ${JSON.stringify(testRequest.headers)}`;
    expect([label, normalize(await sendOverHttp2(session, http2Request))]).toEqual([
      label,
      normalize(await sendOverHttp1(testRequest)),
    ]);
  }
  expect((await sendOverHttp2(session, get('/metrics'))).body).toContain('\netcd_server_has_leader 1\n');
});

describe('over HTTP/2', () => {
  const WATCH = { create_request: { key: base64('key') } };
  const countWatchStreams = async (): Promise<string | undefined> => {
    const { body } = await sendOverHttp1(get('/metrics'));
    return /^etcd_debugging_mvcc_watch_stream_total (\d+)$/m.exec(body)?.[1];
  };

  test('a JSON watch streams its events, and ends when its client disconnects', async () => {
    const stream = startRequest(await openSession(), post('/v3/watch', ''));
    const responses = stream[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    stream.write(JSON.stringify(WATCH));
    expect(String((await responses.next()).value)).toContain('"created":true');
    await store.propose({ type: 'put', key: utf8('key'), value: utf8('value') });
    expect(String((await responses.next()).value)).toContain(`"value":"${base64('value')}"`);
    // The client can keep sending.
    stream.write(JSON.stringify({ cancel_request: { watch_id: 0 } }));
    expect(String((await responses.next()).value)).toContain('"canceled":true');
    expect(await countWatchStreams()).toBe('1');
    stream.close();
    while ((await countWatchStreams()) !== '0');
  });

  test('a client that stops reading one response loses only that stream', async () => {
    await stop();
    await start({ stallTimeoutMs: 100 });
    for (let i = 0; i < 16; i++) {
      await store.propose({ type: 'put', key: utf8(`${i}`), value: new Uint8Array(1024 * 1024) });
    }
    const session = await openSession();
    const backup = startRequest(session, get('/polder/snapshot'));
    backup.end();
    const closed = once(backup, 'close');
    await once(backup, 'response');
    await expect.poll(() => store.openSnapshotCount).toBe(0);
    backup.resume();
    await closed;
    expect(backup.rstCode, 'the client knows that the backup is not complete').not.toBe(0);
    expect((await sendOverHttp2(session, get('/livez'))).status).toBe(200);
  });

  test('a backup arrives in full', async () => {
    for (let i = 0; i < 8; i++) {
      await store.propose({ type: 'put', key: utf8(`${i}`), value: new Uint8Array(1024 * 1024) });
    }
    const { body } = await sendOverHttp2(await openSession(), get('/polder/snapshot'));
    expect(body).toHaveLength((await sendOverHttp1(get('/polder/snapshot'))).body.length);
    expect(store.openSnapshotCount).toBe(0);
  });

  test('a client that sends Expect: 100-continue gets 100 Continue', async () => {
    const session = await openSession();
    const stream = startRequest(session, post('/v3/kv/range', '', { expect: '100-continue' }));
    await once(stream, 'continue');
    stream.end(JSON.stringify({ key: base64('key') }));
    const [headers] = await once(stream, 'response');
    stream.resume();
    expect(headers[':status']).toBe(200);
  });

  test('a client beyond the connection limit is told why, and health checks are still served', async () => {
    await stop();
    await start({ maxConnections: MAX_CONNECTIONS });
    for (let i = 0; i < MAX_CONNECTIONS; i++) await openSession();
    const rejected = await sendOverHttp2(await openSession(), get('/polder/snapshot'));
    expect([rejected.status, rejected.body]).toEqual([503, expect.stringContaining('has reached its maximum')]);
    const session = await openSession();
    expect((await sendOverHttp2(session, get('/livez'))).status).toBe(200);
    // A connection beyond the limit closes after one request.
    if (!session.closed) await once(session, 'close');
  });
});

test('with TLS, ALPN prefers HTTP/2, and a client without ALPN gets HTTP/1.1', async () => {
  await stop();
  const logger = { debug: () => undefined, info: () => undefined, warn: () => undefined };
  await start({ certificates: new Certificates(await authority.issue('server'), logger) });
  const ca = readFileSync(authority.caFile);
  const negotiate = async (ALPNProtocols?: string[]): Promise<unknown> => {
    const offer = ALPNProtocols === undefined ? {} : { ALPNProtocols };
    const socket = connectTls({ host: '127.0.0.1', port: listener.port, ca, ...offer });
    await once(socket, 'secureConnect');
    socket.destroy();
    return socket.alpnProtocol;
  };
  expect(await negotiate(['http/1.1', 'h2'])).toBe('h2');
  expect(await negotiate(['http/1.1'])).toBe('http/1.1');
  expect(await negotiate()).toBe(false);
  const session = connect(`https://127.0.0.1:${listener.port}`, { ca });
  sessions.push(session);
  expect((await sendOverHttp2(session, get('/version'))).body).toContain('etcdserver');
});
