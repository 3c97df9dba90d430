/** Compares `service().fetch` with the global `fetch`, and tests retries after redirects, on a loopback server. */
import { createServer, request as httpRequest, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { bulkhead, hedge, isTransient, retry, service } from '@polder/resilience';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

type FetchLike = (input?: unknown, init?: unknown) => Promise<Response>;
/** One way to call `fetch`. It may mutate its arguments after the call. */
type CallStyle = (call: FetchLike, url: string) => Promise<Response>;

let server: Server;
let origin = '';
let closedOrigin = '';
let receivedRequests: unknown[] = [];
/** What the server does with the first request of a test. */
let firstRequestAction: 'answer' | 'fail' | 'hang' = 'answer';

async function listen(httpServer: Server): Promise<string> {
  await new Promise<void>((resolve) => httpServer.listen(0, '127.0.0.1', resolve));
  return `http://127.0.0.1:${(httpServer.address() as AddressInfo).port}`;
}

async function describeRequest(request: IncomingMessage): Promise<unknown> {
  const { method, url, headers } = request;
  const json = JSON.stringify({ method, url, headers, body: (await buffer(request)).toString('latin1') });
  const boundary = /boundary=([\w-]+)/.exec(json)?.[1];
  return JSON.parse(boundary === undefined ? json : json.replaceAll(boundary, 'BOUNDARY'));
}

beforeAll(async () => {
  server = createServer((request, response) => {
    const respond = (description: unknown): void => {
      const action = receivedRequests.push(description) === 1 ? firstRequestAction : 'answer';
      const query = new URL(request.url ?? '', origin).searchParams;
      if (action === 'hang') return;
      response.statusCode = action === 'fail' ? 503 : Number(query.get('status') ?? 200);
      response
        .setHeader('location', query.get('to') ?? '/')
        .setHeader('retry-after', '0')
        .end('done');
    };
    describeRequest(request).then(respond, () => {});
  });
  origin = await listen(server);
  const closedServer = createServer();
  closedOrigin = await listen(closedServer);
  closedServer.close();
});

afterAll(() => server.close().closeAllConnections());

/** Passes the value to `use`, and then mutates the value. The mutation must not affect the request that is sent. */
function mutateAfterUse<T>(
  value: T,
  use: (value: T) => Promise<Response>,
  mutate: (value: T) => unknown,
): Promise<Response> {
  const response = use(value);
  mutate(value);
  return response;
}

const withBody =
  <T>(make: () => T, mutate: (body: T) => unknown = () => {}): CallStyle =>
  (call, url) =>
    mutateAfterUse(make(), (body) => call(url, { method: 'PUT', body, duplex: 'half' }), mutate);
const withHeaders =
  <T>(make: () => T, mutate: (headers: T) => unknown = () => {}): CallStyle =>
  (call, url) =>
    mutateAfterUse(make(), (headers) => call(url, { headers }), mutate);
const withInit =
  (init: unknown): CallStyle =>
  (call, url) =>
    call(url, init);

class InitWithGetters {
  get method(): string {
    return 'DELETE';
  }

  get headers(): object {
    return { authorization: 'token' };
  }
}

function createFormData(): FormData {
  const data = new FormData();
  data.append('name', 'ann');
  data.append('photo', new Blob(['x'], { type: 'image/png' }), 'ann.png');
  return data;
}

const createStringable = (text: string) => ({
  text,
  method: 'POST',
  toString(): string {
    return this.text;
  },
});
const overwrite = (value: { text: string }): string => (value.text = 'changed');
const DELETE = { method: 'DELETE', headers: { authorization: 'token' } };
const POST = { method: 'POST', body: 'x' };

const REPLAYABLE: Record<string, CallStyle> = {
  'a string': (call, url) => call(url),
  'a URL': (call, url) => mutateAfterUse(new URL(url), call, (each) => each.searchParams.set('page', '2')),
  'an object with toString': (call, url) => mutateAfterUse(createStringable(url), call, overwrite),
  'a Request': (call, url) => mutateAfterUse(new Request(url, DELETE), call, (each) => each.headers.set('late', '1')),
  'a Request with a referrer': (call, url) => call(new Request(url, { referrer: `${url}/from` })),
  'a Request and headers': (call, url) => call(new Request(url, DELETE), { headers: { other: '1' } }),
  'a Request whose body is replaced': (call, url) => call(new Request(url, POST), { body: 'y' }),
  'a Request whose signal is removed': (call, url) =>
    call(new Request(url, { signal: AbortSignal.abort() }), { signal: null }),
  'a Request as init': (call, url) => call(url, new Request(`${url}/other`, DELETE)),
  'an init with getters': withInit(new InitWithGetters()),
  'an init that inherits': withInit(Object.create(DELETE)),
  'a null init': withInit(null),
  'an init with undefined properties': withInit({ method: undefined, headers: undefined, body: undefined }),
  'an init that changes': (call, url) =>
    mutateAfterUse(
      { ...DELETE },
      (init) => call(url, init),
      (init) => (init.method = 'PUT'),
    ),
  'a method with toString': (call, url) =>
    mutateAfterUse(createStringable('delete'), (method) => call(url, { method }), overwrite),
  Headers: withHeaders(
    () => new Headers({ a: '1' }),
    (headers) => headers.set('a', '2'),
  ),
  'headers as pairs': withHeaders(
    () => [
      ['a', '1'],
      ['a', '2'],
    ],
    (pairs) => pairs[0]?.fill('b'),
  ),
  'headers as a Map': withHeaders(
    () => new Map([['a', '1']]),
    (map) => map.clear(),
  ),
  'headers as an iterator': withHeaders(() => new Map([['a', '1']]).entries()),
  'headers as an object': withHeaders(
    () => ({ a: 1, b: ['x'] }),
    (headers) => headers.b.push('y'),
  ),
  'a string body': withBody(() => 'grüße'),
  'a number body': withBody(() => 7),
  'a body with toString': withBody(() => createStringable('x'), overwrite),
  'a Buffer': withBody(
    () => Buffer.from('abc'),
    (bytes) => bytes.fill(0),
  ),
  'a part of a Uint16Array': withBody(
    () => new Uint16Array([1, 2, 3]).subarray(1),
    (words) => words.fill(0),
  ),
  'a DataView': withBody(
    () => new DataView(new ArrayBuffer(4), 1, 2),
    (view) => view.setUint8(0, 9),
  ),
  'an ArrayBuffer': withBody(
    () => new ArrayBuffer(2),
    (bytes) => new Uint8Array(bytes).fill(9),
  ),
  'a Blob': withBody(() => new Blob(['x'], { type: 'text/csv' })),
  URLSearchParams: withBody(
    () => new URLSearchParams('a=1'),
    (query) => query.set('a', '2'),
  ),
  FormData: withBody(createFormData, (data) => data.delete('name')),
};

const STREAMED: Record<string, CallStyle> = {
  'a web stream': withBody(() => new Blob(['x']).stream()),
  'a Node stream': withBody(() => Readable.from([Buffer.from('x')])),
  'the body of a Request': (call, url) =>
    mutateAfterUse(new Request(url, POST), call, (each) => each.text().catch(() => {})),
  'the body of a Request, with a null body in init': (call, url) => call(new Request(url, POST), { body: null }),
  'the body of a Request as init': (call, url) => call(url, new Request(url, POST)),
};

const REJECTED: Record<string, CallStyle> = {
  'no arguments': (call) => call(),
  null: (call) => call(null),
  'a symbol': (call) => call(Symbol('url')),
  'a relative URL': (call) => call('/users'),
  'an unknown scheme': (call, url) => call(url.replace('http', 'unknown')),
  'a string as init': withInit('POST'),
  'a getter that throws': withInit(Object.defineProperty({}, 'method', { get: () => JSON.parse('{') })),
  'an invalid method': withInit({ method: 'G T' }),
  'a GET with a body': withInit({ body: 'x' }),
  'an invalid header': withInit({ headers: { 'a b': '1' } }),
  'a header that cannot be sent': withInit({ headers: { 'transfer-encoding': 'gzip' } }),
  'strings as header pairs': withInit({ headers: ['ab'] }),
  'null headers': withInit({ headers: null }),
  'an invalid signal': withInit({ signal: {} }),
  'an aborted signal': withInit({ signal: AbortSignal.abort() }),
  'an aborted Request': (call, url) => call(new Request(url, { signal: AbortSignal.abort() })),
  'an aborted Request as init': (call, url) => call(url, new Request(url, { signal: AbortSignal.abort() })),
  'a used Request': (call, url) => {
    const request = new Request(url, POST);
    void request.text();
    return call(request);
  },
};

async function observe(callStyle: CallStyle, call: FetchLike, action: typeof firstRequestAction = 'answer') {
  [receivedRequests, firstRequestAction] = [[], action];
  const result = await callStyle(call, `${origin}/users`).then(
    async (response) => `${response.status} ${await response.text()}`,
    (error: Error) => error.name,
  );
  return { result, requests: receivedRequests };
}

/**
 * Wraps `call` so that `init.idempotent` is true. Uses a proxy instead of a copy, so that `init` keeps its getters and
 * prototype.
 */
function markIdempotent(call: unknown): FetchLike {
  return (input, init) => {
    const target = (init ?? {}) as object;
    return (call as FetchLike)(
      input,
      new Proxy(target, { get: (_, name) => name === 'idempotent' || Reflect.get(target, name) }),
    );
  };
}

const quickRetry = () => retry({ baseDelay: 0 });
const LONG_TIMEOUT = { timeout: '60s' } as const;

describe('service().fetch sends what the global fetch sends', () => {
  test.each(Object.entries({ ...REPLAYABLE, ...STREAMED }))('after waiting in a bulkhead: %s', async (_, callStyle) => {
    const expected = await observe(callStyle, fetch as FetchLike);
    expect(expected.result).toBe('200 done');
    const users = service('users', { ...LONG_TIMEOUT, limit: bulkhead({ limit: 1, queue: 1 }) });
    const slot = users.tryAcquire();
    const observation = observe(callStyle, users.fetch as FetchLike);
    slot[Symbol.dispose]();
    expect(await observation).toEqual(expected);
  });

  test.each(Object.entries(REPLAYABLE))('in retries and hedges: %s', async (_, callStyle) => {
    const { result, requests } = await observe(callStyle, fetch as FetchLike);
    const sentTwice = { result, requests: [...requests, ...requests] };
    const retryingService = service('users', { ...LONG_TIMEOUT, retry: quickRetry() });
    expect(await observe(callStyle, markIdempotent(retryingService.fetch), 'fail')).toEqual(sentTwice);
    const hedgingService = service('users', { ...LONG_TIMEOUT, perAttempt: [hedge({ after: 1, idempotent: true })] });
    expect(await observe(callStyle, markIdempotent(hedgingService.fetch), 'hang')).toEqual(sentTwice);
  });

  test.each(Object.entries(STREAMED))('a streamed body is sent only once: %s', async (_, callStyle) => {
    const { requests } = await observe(callStyle, fetch as FetchLike);
    const users = service('users', { ...LONG_TIMEOUT, retry: quickRetry() });
    expect(await observe(callStyle, markIdempotent(users.fetch), 'fail')).toEqual({ result: '503 done', requests });
  });

  test.each(Object.entries(REJECTED))(
    'an invalid call is rejected without being sent or retried: %s',
    async (_, callStyle) => {
      const expected = await observe(callStyle, fetch as FetchLike);
      expect(expected).toEqual({ result: expect.stringMatching(/Error$/), requests: [] });
      const users = service('users', LONG_TIMEOUT);
      expect(await observe(callStyle, users.fetch as FetchLike)).toEqual(expected);
      expect(users.counters().retries).toBe(0);
    },
  );

  test('uses a dispatcher set on the init object, on its prototype or on a Request', async () => {
    let dispatchCount = 0;
    const dispatcher = {
      dispatch: () => {
        dispatchCount++;
        throw new Error('no route');
      },
    };
    const users = service('users', { ...LONG_TIMEOUT, retry: quickRetry() });
    const dispatcherInRequest: CallStyle = (call, url) => call(new Request(url, { dispatcher } as object));
    for (const callStyle of [withInit({ dispatcher }), withInit(Object.create({ dispatcher })), dispatcherInRequest]) {
      expect(await observe(callStyle, users.fetch as FetchLike)).toEqual(await observe(callStyle, fetch as FetchLike));
    }
    // For each of the three call styles, the service makes four attempts and the global `fetch` makes one.
    expect(dispatchCount).toBe(3 * (4 + 1));
  });
});

describe('retries after a redirect', () => {
  const fetchOrThrow = async (url: string, method: string): Promise<Response> => {
    const response = await fetch(url, { method });
    if (response.ok) return response;
    throw Object.assign(new Error(`HTTP ${response.status}`), { headers: response.headers });
  };
  /**
   * Imitates the `got` library: follows redirects with a GET, and records the method of the last request on each error.
   */
  const viaNodeHttp = (url: string, method: string): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const fail = (error: Error): void => reject(Object.assign(error, { options: { method } }));
      const follow = (response: IncomingMessage): void => {
        const { statusCode = 0, headers } = response.resume();
        if (statusCode >= 400) fail(Object.assign(new Error(`HTTP ${statusCode}`), { headers }));
        else resolve(viaNodeHttp(headers.location ?? '', 'GET'));
      };
      httpRequest(url, { method }, follow).on('error', fail).end();
    });
  const CLIENTS: Record<string, (url: string, method: string) => Promise<unknown>> = {
    'service().fetch': (url, method) => service('a', { ...LONG_TIMEOUT, retry: quickRetry() }).fetch(url, { method }),
    'fetch that throws': (url, method) => quickRetry().run(() => fetchOrThrow(url, method)),
    'fetch with isTransient': (url, method) =>
      retry({ baseDelay: 0, on: isTransient }).run(() => fetch(url, { method })),
    'node:http': (url, method) => quickRetry().run(() => viaNodeHttp(url, method)),
  };

  test.each(Object.entries(CLIENTS))('a POST reaches its server once, and a GET is retried: %s', async (_, send) => {
    for (const status of [302, 303, 307]) {
      for (const target of [closedOrigin, `${origin}/?status=429`, `${origin}/?status=503`]) {
        for (const [method, count] of [
          ['POST', 1],
          ['GET', 4],
        ] as const) {
          [receivedRequests, firstRequestAction] = [[], 'answer'];
          await send(`${origin}/charges?status=${status}&to=${encodeURIComponent(target)}`, method).catch(() => {});
          const charges = receivedRequests.filter((each) => (each as { url: string }).url.startsWith('/charges'));
          expect(charges, `${method}, ${status}, ${target}`).toHaveLength(count);
        }
      }
    }
  });

  test.each(['POST', 'GET'])("a service's run sends a redirected %s once", async (method) => {
    [receivedRequests, firstRequestAction] = [[], 'answer'];
    const url = `${origin}/charges?status=302&to=${encodeURIComponent(closedOrigin)}`;
    await service('a', { ...LONG_TIMEOUT, retry: quickRetry() }).tryRun(() => fetch(url, { method }));
    expect(receivedRequests).toHaveLength(1);
  });

  test('a POST is still retried if its connection is refused before any redirect', async () => {
    let attempts = 0;
    await quickRetry().tryRun(() => (attempts++, fetch(closedOrigin, POST)));
    expect(attempts).toBe(4);
  });
});
