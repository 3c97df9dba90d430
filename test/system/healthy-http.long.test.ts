/** With a healthy server, the caller of each recommended combination of policies gets what the bare client gets. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Readable } from 'node:stream';
import { balancer } from '@polder/client/balancer';
import {
  adaptiveLimit,
  breaker,
  bulkhead,
  coalesce,
  fallback,
  hedge,
  isTransient,
  pipeline,
  rateLimit,
  retry,
  service,
  staleCache,
  throttle,
  timeout,
} from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';
import axios from 'axios';
import nodeFetch from 'node-fetch';
import { describe, expect, test, vi } from 'vitest';

const LARGE = Buffer.alloc(5_000_000, 'polder');
const REPLIES = {
  empty: (response) => response.writeHead(204).end(),
  small: (response) => response.end('small'),
  large: (response) => response.end(LARGE),
  slow: (response) => response.write('a', () => setTimeout(() => response.end('b'), 1_200)),
  endless: (response) => response.write('a'),
  cyrillic: (response) => response.writeHead(200, Buffer.from('Хорошо').toString('latin1')).end('small'),
  missing: (response) => response.writeHead(404).end('missing'),
  // It counts as a server error, so it comes last.
  unusual: (response) => response.writeHead(999, 'Denied').end('denied'),
};

const CLIENTS = {
  fetch,
  'node-fetch': nodeFetch,
  axios: (url, { signal } = {}) => {
    const responseType = String(url).endsWith('endless') ? 'stream' : 'arraybuffer';
    return axios.get(String(url), { signal, responseType, proxy: false, validateStatus: null });
  },
};

const on = isTransient;
const inService = (options) => (send) =>
  service('api', { timeout: '5m', fetch: send, fetchAddsUser: false, ...options() }).fetch;
const inPipeline = (policies) => (send) => {
  const api = pipeline('api', ...policies());
  return (url, init) => api.run(({ signal }) => send(url, { signal }), init);
};
const COMBINATIONS = {
  'a service': inService(() => ({})),
  'a service with a breaker': inService(() => ({ retry: null, perAttempt: [breaker({ consecutiveFailures: 5 })] })),
  'a service with a cache': inService(() => ({ perCall: [staleCache()] })),
  'a service that shares calls': inService(() => ({ perCall: [staleCache(), coalesce()] })),
  'a service over a balancer': (send, origin) =>
    inService(() => ({ retry: null }))(balancer([origin], { fetch: send }).fetch),
  'timeout, retry and breaker': inPipeline(() => [
    timeout('5m'),
    retry({ idempotent: true, on }),
    breaker({ failureRate: 0.5, on }),
  ]),
  limits: inPipeline(() => [
    rateLimit({ permits: 1_000 }),
    retry({ idempotent: true }),
    throttle({ on }),
    bulkhead({ limit: 50, queue: 100 }),
    adaptiveLimit({ min: 2, max: 50 }),
  ]),
  'a pipeline that shares calls': inPipeline(() => [
    fallback(() => 'none'),
    staleCache(),
    coalesce(),
    hedge({ after: '50ms', idempotent: true }),
  ]),
};

async function startServer(onTestFinished) {
  const state = { origin: '', failsNext: false, openCount: 0 };
  const server = createServer(({ url }, response) => {
    state.openCount++;
    response.on('close', () => state.openCount--);
    if (state.failsNext) response.writeHead(503).end();
    else REPLIES[url.slice(1)](response);
    state.failsNext = false;
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  state.origin = `http://127.0.0.1:${server.address().port}`;
  return state;
}

/** Reads the whole body, or the first chunk of an endless one. */
async function observe(response, reply) {
  const { status, statusText, ok, url } = response;
  const data = 'body' in response ? undefined : response.data;
  const hash = createHash('sha1');
  if (reply !== 'endless') hash.update(data ?? Buffer.from(await response.arrayBuffer()));
  else {
    for await (const chunk of data ?? response.body) {
      hash.update(chunk);
      break;
    }
  }
  return { reply, status, statusText, ok, url, body: hash.digest('hex') };
}

describe.each(Object.entries(CLIENTS))('%s', (client, send) => {
  test.concurrent.for(Object.entries(COMBINATIONS))(
    'gives the same responses through %s',
    async ([name, wrap], { onTestFinished }) => {
      const server = await startServer(onTestFinished);
      const call = wrap(send, server.origin);
      for (const reply of Object.keys(REPLIES)) {
        // The manual asks to consume such a stream inside the work.
        if (client === 'axios' && reply === 'endless' && name.includes('shares')) continue;
        const ask = async (through) => observe(await through(`${server.origin}/${reply}`, { key: reply }), reply);
        const [expected, ...first] = await Promise.all([send, call, call].map(ask));
        expect([...first, await ask(call)]).toEqual([expected, expected, expected]);
      }
      await vi.waitFor(() => expect(server.openCount).toBe(0), 60_000);
    },
  );

  test.for(Object.entries(COMBINATIONS))(
    'loses only the 5 percent of its streams that fail, through %s',
    async ([, wrap], { onTestFinished }) => {
      const server = await startServer(onTestFinished);
      const call = wrap(send, server.origin);
      const statuses = [];
      for (let count = 1; count <= 120; count++) {
        server.failsNext = count % 20 === 0;
        const response = await call(`${server.origin}/endless`, { key: String(count) });
        response.text?.().catch(() => '');
        statuses.push(response.status);
      }
      expect(statuses.filter((status) => status === 200).length).toBeGreaterThanOrEqual(114);
    },
  );
});

test.for(['fetch', 'node-fetch'])(
  'only the target counts against a breaker, not a cancelled call or upload: %s',
  async (client, { onTestFinished }) => {
    let onRequest;
    const server = createServer((request) => onRequest(request));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const url = `http://127.0.0.1:${server.address().port}/`;
    const circuit = breaker({ consecutiveFailures: 1 });
    const api = service('api', { timeout: '5m', perAttempt: [circuit], fetch: CLIENTS[client] });
    const upload = (interrupt) => {
      const body = new Readable({ read() {} });
      body.push('a');
      onRequest = (request) => interrupt(body, request);
      return expect(api.fetch(url, { method: 'POST', body, duplex: 'half' })).rejects.toThrow();
    };
    await expect(api.run(() => CLIENTS.axios(url, { signal: AbortSignal.abort() }))).rejects.toThrow();
    if (client === 'fetch')
      await upload((body) => body.destroy(Object.assign(new Error('aborted'), { code: 'ECONNRESET' })));
    expect(circuit.state.state).toBe('closed');
    await upload((_, request) => request.destroy());
    expect(circuit.state.state).toBe('open');
  },
);

const repeat = (count, createCall) => Array.from({ length: count }, (_, index) => createCall(index));
const withBrokenRoute = (status) =>
  repeat(1_500, (index) => (index % 10 === 0 ? [20 * index, 1, status] : [20 * index, 500, 200]));

/** Each call has its start, the server's delay, and its status. The status 0 resets the connection. */
test.for([
  ['a route answers 500 at once', withBrokenRoute(500)],
  ['a route answers 504 at once', withBrokenRoute(504)],
  ['a route resets its connections', withBrokenRoute(0)],
  ['500 calls of a second come at once', repeat(500, () => [0, 1_000, 200])],
  ['their times vary', repeat(500, (index) => [0, 600 + ((index * 337) % 800), 200])],
  ['quick calls came before them', repeat(700, (index) => (index < 200 ? [index * 10, 5, 200] : [5_000, 1_000, 200]))],
])('a default service gives the statuses of the bare client if %s', async ([, calls]) => {
  const clock = new VirtualPlatform();
  const sleep = (ms) => new Promise((resolve) => clock.schedule(ms, resolve));
  const bare = async (_, { delayMs, status }) => {
    await sleep(delayMs);
    if (status === 0) throw Object.assign(new Error('reset'), { code: 'ECONNRESET' });
    return new Response(null, { status });
  };
  const run = (send) =>
    Promise.all(
      calls.map(([atMs, delayMs, status]) =>
        sleep(atMs)
          .then(() => send('http://api/', { delayMs, status }))
          .then(
            (response) => response.status,
            () => 0,
          ),
      ),
    );
  const runs = Promise.all([service('api', { runtime: clock.runtime, fetch: bare }).fetch, bare].map(run));
  await clock.advance(60_000);
  const [actual, expected] = await runs;
  expect(actual).toEqual(expected);
});

test.for([
  [100, 800, 300],
  [100, 950, 200],
  [200, 500, 600],
])(
  'a default service fails no call to a server that runs %i at once for %i ms, and queues the rest of %i',
  async ([workers, delayMs, callers]) => {
    const clock = new VirtualPlatform();
    const freeAtMs = Array(workers).fill(0);
    const bare = async () => {
      const endMs = Math.max(clock.runtime.now(), freeAtMs.shift()) + delayMs;
      freeAtMs.push(endMs);
      await new Promise((resolve) => clock.schedule(endMs - clock.runtime.now(), resolve));
      return new Response();
    };
    const api = service('api', { runtime: clock.runtime, fetch: bare });
    const calls = repeat(callers, async () => {
      for (let count = 0; count < 3; count++) await api.fetch('http://api/');
    });
    const outcomes = Promise.allSettled(calls);
    await clock.advance(60_000);
    expect((await outcomes).filter(({ status }) => status === 'rejected')).toEqual([]);
  },
);

test('a cached response has a stream as its body, even if its class keeps bytes as they are, as in node-fetch 2', async () => {
  class PlainResponse {
    bodyUsed = false;
    [Symbol.toStringTag] = 'Response';
    constructor(body, { status }) {
      Object.assign(this, { body, status, ok: status === 200, headers: new Headers() });
    }
    clone() {}
    arrayBuffer() {}
  }
  const statuses = [200, 200, 503];
  const send = async () => new PlainResponse(Readable.from([Buffer.from('a')]), { status: statuses.shift() });
  const api = service('api', { fetch: send, fetchAddsUser: false, retry: null, perCall: [staleCache()] });
  while (statuses.length > 0) {
    const { status, body } = await api.fetch('http://api/', { key: 'a' });
    expect([status, await body.toArray()]).toEqual([200, [Buffer.from('a')]]);
  }
});
