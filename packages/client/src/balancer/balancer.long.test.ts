import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { service } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import { afterEach, describe, expect, test } from 'vitest';
import type { Entry } from '../store/types.ts';
import { balancer } from './index.ts';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

interface Backend {
  readonly address: string;
  readonly requests: string[];
}

async function startBackend(
  respond: (request: IncomingMessage, response: ServerResponse, body: string) => void = (_, response) =>
    response.end('ok'),
): Promise<Backend> {
  const requests: string[] = [];
  const listener: RequestListener = (request, response) => {
    requests.push(`${request.method} ${request.url}`);
    let body = '';
    request.on('data', (part) => void (body += String(part))).on('end', () => respond(request, response, body));
  };
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => {
    server.closeAllConnections();
    server.close();
  });
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

/** Returns an address on which nothing listens. */
async function closedAddress(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  return `127.0.0.1:${port}`;
}

const respondWithStatus = (code: number) => (_: IncomingMessage, response: ServerResponse) =>
  void response.writeHead(code).end();
const dropConnection = (request: IncomingMessage) => void request.socket.destroy();
const allRequests = (backends: readonly Backend[]) => backends.flatMap(({ requests }) => requests);

describe('fetch', () => {
  test('accepts a path, a URL or a request, and sends method, headers, query and body', async () => {
    const { address, requests } = await startBackend((request, response, body) => {
      response.setHeader('x-seen', String(request.headers['x-mine']));
      response.end(body);
    });
    const api = balancer([address]);
    const post = { method: 'POST', headers: { 'x-mine': '7' }, body: 'text' };
    for (const input of ['/a?b=1', 'http://api/a?b=1', new URL('http://api/a?b=1')]) {
      const response = await api.fetch(input, post);
      expect([response.headers.get('x-seen'), await response.text()]).toEqual(['7', 'text']);
    }
    expect(await (await api.fetch(new Request('http://api/a?b=1', post))).text()).toBe('text');
    expect(requests).toEqual(new Array(4).fill('POST /a?b=1'));
  });

  test('copies its arguments at call time, even if the second argument is a Request', async () => {
    const { address, requests } = await startBackend((request, response, body) =>
      response.end(`${request.headers['x-mine']} ${body}`),
    );
    const api = balancer([address]);
    const deleteRequest = new Request('http://api/', { method: 'DELETE', headers: { 'x-mine': '7' } });
    expect(await (await api.fetch('/a', deleteRequest)).text()).toBe('7 ');
    const [headers, body] = [{ 'x-mine': '8' }, Buffer.from('old')];
    const pendingResponse = api.fetch('/b', { method: 'PUT', headers, body });
    headers['x-mine'] = '9';
    body.write('new');
    expect(await (await pendingResponse).text()).toBe('8 old');
    const abortedRequest = new Request('http://api/c', { signal: AbortSignal.abort() });
    expect((await api.fetch(abortedRequest, { signal: null })).ok).toBe(true);
    expect(requests).toEqual(['DELETE /a', 'PUT /b', 'GET /c']);
  });

  test('does not resend a POST whose redirect leads to a closed port', async () => {
    const location = `http://${await closedAddress()}/`;
    const redirect = (_: IncomingMessage, response: ServerResponse) => void response.writeHead(303, { location }).end();
    const backends = [await startBackend(redirect), await startBackend(redirect)];
    const api = balancer(backends.map(({ address }) => address));
    await expect(api.fetch('/orders', { method: 'POST', body: '1' })).rejects.toThrow('fetch failed');
    expect(allRequests(backends)).toEqual(['POST /orders']);
  });

  test('appends the request path to the base path of the backend', async () => {
    const { address, requests } = await startBackend();
    await balancer([`http://${address}/v1/`]).fetch('/users');
    expect(requests).toEqual(['GET /v1/users']);
  });

  test('never sends an https request to a backend without TLS', async () => {
    const { address, requests } = await startBackend();
    await expect(balancer([`http://${address}`]).fetch('https://api/')).rejects.toMatchObject({ code: 'Misused' });
    expect(requests).toEqual([]);
  });

  test('retries a failed GET once on each remaining backend', async () => {
    const backends = await Promise.all([
      startBackend(respondWithStatus(503)),
      startBackend(dropConnection),
      startBackend(respondWithStatus(500)),
    ]);
    const api = balancer(backends.map(({ address }) => address));
    await api.fetch('/').catch(() => {});
    expect(backends.map(({ requests }) => requests.length)).toEqual([1, 1, 1]);
  });

  test('returns the last response unread when no other backend is left', async () => {
    const { address, requests } = await startBackend((_, response) => void response.writeHead(503).end('busy'));
    const response = await balancer([address]).fetch('/');
    expect([response.status, await response.text(), requests.length]).toEqual([503, 'busy', 1]);
  });

  test.each([
    ['a response that leaves the outcome unknown', respondWithStatus(503)],
    ['a lost connection', dropConnection],
  ])('does not retry a POST after %s, unless the caller allows it', async (_, respond) => {
    const backends = await Promise.all([startBackend(respond), startBackend(respond), startBackend(respond)]);
    const api = balancer(backends.map(({ address }) => address));
    await api.fetch('/', { method: 'POST', body: 'x' }).catch(() => {});
    expect(allRequests(backends)).toHaveLength(1);
    await api.fetch('/', { method: 'POST', body: 'x', idempotent: true }).catch(() => {});
    expect(allRequests(backends)).toHaveLength(4);
  });

  test.each([
    ['was rejected', async () => (await startBackend(respondWithStatus(429))).address],
    ['was never sent', closedAddress],
  ])('retries a POST that %s', async (_, startBadBackend) => {
    const goodBackend = await startBackend();
    const api = balancer([await startBadBackend(), await startBadBackend(), goodBackend.address]);
    for (let call = 0; call < 10; call++) {
      expect((await api.fetch('/', { method: 'POST', body: 'x' })).status).toBe(200);
    }
    expect(goodBackend.requests).toHaveLength(10);
  });

  test('sends a GET once if the caller of a service around it says that it is not idempotent', async () => {
    const backends = await Promise.all([startBackend(respondWithStatus(503)), startBackend(respondWithStatus(503))]);
    const users = service('users', { timeout: '60s', fetch: balancer(backends.map(({ address }) => address)).fetch });
    await users.fetch('/', { idempotent: false });
    expect(allRequests(backends)).toHaveLength(1);
  });

  test('never retries a request whose body is a stream', async () => {
    const backends = await Promise.all([startBackend(respondWithStatus(429)), startBackend(respondWithStatus(429))]);
    const api = balancer(backends.map(({ address }) => address));
    const init = { method: 'POST', body: new Blob(['x']).stream(), duplex: 'half', idempotent: true } as const;
    expect((await api.fetch('/', init)).status).toBe(429);
    expect(allRequests(backends)).toHaveLength(1);
  });

  test("aborts on the caller's signal, before or after the headers, without counting a backend failure", async () => {
    const { address } = await startBackend((request, response) => {
      if (request.url === '/body') response.write('begin');
    });
    const api = balancer([address]);
    const headersController = new AbortController();
    const call = api.fetch('/', { signal: headersController.signal });
    headersController.abort(new Error('enough'));
    await expect(call).rejects.toThrow('enough');
    const bodyController = new AbortController();
    const response = await api.fetch('/body', { signal: bodyController.signal });
    bodyController.abort(new Error('enough'));
    await expect(response.text()).rejects.toThrow();
    expect(api.status()).toMatchObject([{ calls: 0, isEjected: false }]);
  });

  test('times out while waiting for headers, but not while reading the body', async () => {
    const platform = new VirtualPlatform();
    const send: typeof fetch = async (input, init) => {
      const signal = init?.signal as AbortSignal;
      if ((input as URL).host === 'silent:1') {
        return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
      }
      const start = (body: ReadableStreamDefaultController) => {
        signal.addEventListener('abort', () => body.error(signal.reason));
        platform.schedule(500, () => body.close());
      };
      return new Response(new ReadableStream({ start }));
    };
    const api = balancer(['silent:1', 'slow:1'], { timeout: '100ms', fetch: send, runtime: platform.runtime });
    const bodies = Array.from({ length: 9 }, async () => (await api.fetch('/')).text());
    await platform.advance(5_000);
    expect(await Promise.all(bodies)).toEqual(new Array(9).fill(''));
    expect(platform.pending).toBe(0);
  });

  test('fails when there is no backend', async () => {
    await expect(balancer([]).fetch('/')).rejects.toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
  });
});

describe('registered services', () => {
  const entry = (value: unknown) => ({ key: 'services/api/1', json: () => value }) as Entry;

  /** Creates a fake `store.follow` stream, which yields the values passed to `push`. */
  function createServiceStream() {
    const stream = new TransformStream<ReadonlyMap<string, Entry>>(
      undefined,
      { highWaterMark: 9 },
      { highWaterMark: 9 },
    );
    const writer = stream.writable.getWriter();
    const push = (...values: unknown[]) =>
      writer.write(new Map(values.map((value, index) => [`${index}`, entry(value)])));
    return { push, fail: (error: Error) => writer.abort(error), source: stream.readable.values() };
  }

  test('calls wait for the first backend list, and then track its changes', async () => {
    const [first, second] = [await startBackend(), await startBackend()];
    const { push, source } = createServiceStream();
    using api = balancer(source);
    const call = api.fetch('/');
    await push({ address: first.address });
    expect((await call).status).toBe(200);
    const nextChange = new Promise<void>((resolve) => void api.subscribe(resolve));
    await push({ address: second.address });
    await nextChange;
    await api.fetch('/');
    expect([first.requests.length, second.requests.length]).toEqual([1, 1]);
  });

  test('a service without a valid address is skipped and reported, and does not affect the others', async () => {
    const { push, source } = createServiceStream();
    const reportedErrors: unknown[] = [];
    using api = balancer(source, { onInvalid: (error) => reportedErrors.push(error) });
    await push({ address: 'a:1' }, { port: 7 }, null, { address: 'ftp://b' });
    await api.ready();
    expect(api.addresses).toEqual(['a:1']);
    expect(reportedErrors).toHaveLength(3);
  });

  test.each([
    [{ address: '10.0.0.1', family: 'IPv4', port: 8123 }, 'http://10.0.0.1:8123/orders'],
    [{ address: '::1', family: 'IPv6', port: 8123 }, 'http://[::1]:8123/orders'],
    [{ address: '[::1]', port: '8123' }, 'http://[::1]:8123/orders'],
    [{ address: 'https://api/v1', port: 8443 }, 'https://api:8443/v1/orders'],
    [{ address: 'api:80', port: 9090 }, 'http://api/orders'],
    [{ address: 'api', port: null }, 'http://api/orders'],
  ])('a service that is registered as %j is called at %s', async (value, expectedUrl) => {
    const { push, source } = createServiceStream();
    using api = balancer(source, { fetch: async (url) => new Response((url as URL).href) });
    await push(value);
    expect(await (await api.fetch('/orders')).text()).toBe(expectedUrl);
  });

  test.each([
    [{ address: '::1:8123' }, '"::1:8123" is not a valid backend address'],
    [{ host: 'api', port: 8123 }, 'has no "address"'],
    [{ address: 'api', port: 'http' }, '"api:http" is not a valid backend address'],
    [{ address: 'api', port: '' }, 'has an empty "port"'],
    [{ address: '::', port: 8123 }, '"::" with port 8123 names no machine'],
  ])('if only %j is registered, a call names that entry until it is gone', async (value, reason) => {
    const { push, source } = createServiceStream();
    using api = balancer(source);
    await push(value);
    await expect(api.fetch('/')).rejects.toThrow(new RegExp(`The service \\S+ was skipped: .*${reason}`));
    const nextChange = new Promise<void>((resolve) => void api.subscribe(resolve));
    await push();
    await nextChange;
    await expect(api.fetch('/')).rejects.toThrow('There is no backend. Start one');
  });

  test('if the source fails, the last list stays in use and the `lost` signal aborts', async () => {
    const { push, fail, source } = createServiceStream();
    using api = balancer(source);
    await push({ address: 'a:1' });
    await api.ready();
    const lostSignalAbort = new Promise((resolve) => api.lost.addEventListener('abort', resolve));
    void fail(new Error('no permission')).catch(() => {});
    await lostSignalAbort;
    expect([api.addresses, (api.lost.reason as Error).message]).toEqual([['a:1'], 'no permission']);
  });
});
