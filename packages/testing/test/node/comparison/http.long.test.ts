import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { compareWithNode } from './compare.ts';

const prelude = `
  import http from 'node:http';
  import net from 'node:net';
  import util from 'node:util';
  import { createHash } from 'node:crypto';
  import { once } from 'node:events';
  import { AsyncLocalStorage } from 'node:async_hooks';
  import { buffer, text } from 'node:stream/consumers';
  import { setTimeout as sleep } from 'node:timers/promises';
  const log = console.log;
  /** Runs a client against a server, and closes the server. */
  const withServer = async (handler, client, options = {}) => {
    const server = typeof handler === 'function' ? http.createServer(options, handler) : handler;
    await once(server.listen(0, '127.0.0.1'), 'listening');
    try {
      await client('http://127.0.0.1:' + server.address().port, server);
    } finally {
      server.close().closeAllConnections?.();
    }
  };
  const waitForResponse = async (request) => (await once(request, 'response'))[0];
  const waitForError = (emitter) => new Promise((done) => emitter.once('error', done));
  const sendRaw = (url, bytes) => { const socket = net.connect(new URL(url).port, '127.0.0.1'); socket.write(bytes); return text(socket); };
  const stripDate = (head) => head.replace(/Date: .*GMT/g, 'Date');
  const logError = (error) => log(error.name, error.message, error.cause?.code ?? error.cause?.message);
  const echo = async (request, response) => response.end([request.method, request.url, await text(request)].join(' '));
  const hello = (_, response) => response.end('hello');
  const redirectHandler = (status) => (request, response) =>
    request.url === '/' ? response.writeHead(status, { location: '/there' }).end('moved') : echo(request, response);
  const encodedHandler = (coding, hex) => (_, response) => response.writeHead(200, { 'content-encoding': coding }).end(Buffer.from(hex, 'hex'));
  const createWebSocketServer = (onOpen) => http.createServer().on('upgrade', ({ headers }, socket) => {
    const accept = createHash('sha1').update(headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11').digest('base64');
    socket.write('HTTP/1.1 101 OK\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\nSec-WebSocket-Accept: ' + accept + '\\r\\n\\r\\n');
    onOpen(socket);
  });
  const unmask = (frame) => Buffer.from(frame.subarray(6).map((byte, i) => byte ^ frame[2 + (i % 4)]));
`;

const createDecompressionProgram = (coding: string, bytes: Buffer): string => `
  await withServer(encodedHandler('${coding}', '${bytes.toString('hex')}'), async (url) => {
    const response = await fetch(url);
    log(response.headers.get('content-encoding'), await response.text().catch(({ name }) => name));
  });`;

const createRedirectProgram = (status: number): string => `
  await withServer(redirectHandler(${status}), async (url) => {
    const response = await fetch(url, { method: 'POST', body: 'content' });
    log(response.status, response.redirected, response.url.replace(url, ''), await response.text());
  });`;

compareWithNode(
  {
    'a fully received fetch body can be read exactly once, by any method': `await withServer(
      (request, response) => response.setHeader('content-type', 'application/x-www-form-urlencoded').end('\\ufeff[1]'),
      async (url) => {
        for (const method of ['text', 'json', 'bytes', 'arrayBuffer', 'blob', 'formData']) {
          const response = await fetch(url);
          const copy = method === 'bytes' && response.clone();
          log(response.bodyUsed, await response[method](), response.bodyUsed, response.body.locked, copy && (await copy.json()));
          await response.text().catch(logError);
          log(response instanceof Response, response.constructor.name, response.url === url + '/', response.ok);
        }
      });`,
    'textStream yields the body of a response or a request once': `await withServer(
      async ({ url }, response) => {
        if (url === '/empty') return response.writeHead(204).end();
        const bytes = Buffer.from('\\ufeffπ😀');
        if (url === '/split') await sleep(10, response.write(bytes.subarray(0, 4)));
        response.end(bytes.subarray(url === '/split' ? 4 : 0));
      },
      async (url) => {
        const read = async (message) => (await Array.fromAsync(message.textStream())).join('');
        const messages = [new Request(url, { method: 'POST', body: 'π' }), new Response('π')];
        for (const path of ['/', '/split', '/empty']) messages.push(await fetch(url + path));
        for (const message of messages) {
          log(await read(message.clone()), await read(message), message.bodyUsed);
          await read(message).catch(logError);
        }
        const response = await fetch(url);
        await response.text();
        await read(response).catch(logError);
      });`,
    'a server sends the same raw response as in Node': `
      await withServer(hello, async (url) => log(stripDate(await sendRaw(url, 'GET / HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n'))));`,
    'the automatic Date header is not listed by getHeaderNames': `
      await withServer((_, response) => response.setHeader('a', '1').end(response.getHeaderNames() + ' ' + response.sendDate), async (url) => {
        const response = await waitForResponse(http.get(url));
        log(await text(response), Object.keys(response.headers), Math.abs(Date.parse(response.headers.date) - Date.now()) < 60_000);
      });`,
    'a program can set or omit the Date header': `
      const handler = ({ url }, response) => (url === '/' ? response.writeHead(200, ['Date', 'mine']) : Object.assign(response, { sendDate: false })).end();
      await withServer(handler, async (url) => log((await fetch(url)).headers.get('date'), (await fetch(url + '/none')).headers.get('date')));`,
    'a client sends the same raw request as in Node': `
      const server = net.createServer((socket) => socket.once('data', (head) => (log(String(head).replace(/:\\d+/, '')), socket.destroy())));
      await withServer(server, (url) => waitForError(http.request(url + '/a?b', { method: 'PUT', auth: 'a:b', headers: { X: '1' } }).end('body')));`,
    'pipelined requests are answered in order': `
      await withServer(async ({ url }, response) => response.end(await sleep(url === '/a' ? 10 : 0, url)), async (url) => {
        log(stripDate(await sendRaw(url, 'GET /a HTTP/1.1\\r\\nHost: x\\r\\n\\r\\nGET /b HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n')));
      });`,
    'a malformed request gets 400': `await withServer(hello, async (url) => log(await sendRaw(url, 'nonsense\\r\\n\\r\\n')));`,
    'oversized headers get 431': `
      await withServer(hello, async (url) => log((await fetch(url, { headers: { a: 'x'.repeat(2_000) } })).status), { maxHeaderSize: 1_000 });`,
    'incomplete headers get 408': `
      const limits = { headersTimeout: 500, requestTimeout: 5_000, connectionsCheckingInterval: 10 };
      await withServer(hello, async (url) => log(await sendRaw(url, 'GET / HTTP/1.1\\r\\n')), limits);`,
    'a body that never ends gets 408': `
      const limits = { headersTimeout: 20, requestTimeout: 30, connectionsCheckingInterval: 10 };
      await withServer(() => {}, async (url) => log(await sendRaw(url, 'PUT / HTTP/1.1\\r\\nHost: x\\r\\nContent-Length: 5\\r\\n\\r\\nab')), limits);`,
    'an agent reuses its connection': `
      await withServer(hello, async (url) => {
        for (const _ of [1, 2]) {
          const request = http.get(url);
          log(await text(await waitForResponse(request)), request.reusedSocket);
          await sleep(1);
        }
      });`,
    'an agent queues requests beyond its limit': `
      const agent = new http.Agent({ maxSockets: 1, keepAlive: true });
      const ports = new Set();
      await withServer(({ socket }, response) => response.end(String(ports.add(socket.remotePort).size)), async (url) => {
        log(await Promise.all([1, 2, 3].map(async () => text(await waitForResponse(http.get(url, { agent }))))));
      });
      agent.destroy();`,
    'a request without an agent closes its connection': `
      await withServer(({ headers }, response) => response.end(headers.connection), async (url) => log(await text(await waitForResponse(http.get(url, { agent: false })))));`,
    'Agent can be subclassed with util.inherits and with extends': `
      function Old() { http.Agent.call(this, {}); }
      util.inherits(Old, http.Agent);
      class New extends http.Agent { createConnection(...args) { log('mine'); return super.createConnection(...args); } }
      await withServer(hello, async (url) => {
        for (const agent of [new Old(), new New()]) log(await text(await waitForResponse(http.get(url, { agent }))), agent instanceof New);
      });`,
    'servers and requests are instances of the expected classes': `
      await withServer(http.Server(hello), async (url, server) => {
        const request = new http.ClientRequest(url).end();
        log(server instanceof http.Server, server instanceof net.Server, server.constructor.name, server.listenerCount('request'));
        log(await text(await waitForResponse(request)), http.get(url).on('error', () => {}).destroy() instanceof http.ClientRequest);
      });`,
    'a server uses a custom ServerResponse class': `
      class Mine extends http.ServerResponse { greet() { this.end(this.constructor.name); } }
      await withServer((_, response) => response.greet(), async (url) => log(await (await fetch(url)).text()), { ServerResponse: Mine });`,
    'the module exports its constants and validators': `
      log(http.STATUS_CODES[418], http.METHODS.length, http.maxHeaderSize, http.globalAgent.keepAlive);
      try { http.validateHeaderName('a b'); } catch ({ code }) { log(code); }
      try { http.request('https://127.0.0.1'); } catch ({ code }) { log(code); }`,
    'a server that hangs up causes ECONNRESET': `
      await withServer(({ socket }) => socket.destroy(), async (url) => {
        const { code, message } = await waitForError(http.get(url));
        log(code, message);
      });`,
    'a truncated response is aborted': `
      await withServer(({ socket }, response) => response.write('part', () => socket.destroy()), async (url) => {
        const response = await waitForResponse(http.get(url));
        await text(response).catch(({ code, message }) => log(code, message, response.complete));
      });`,
    'a server detects a client disconnect': `
      await withServer(() => {}, async (url, server) => {
        const request = http.get(url).on('error', () => {});
        const [, response] = await once(server, 'request');
        request.destroy();
        await once(response, 'close');
        log(response.writableFinished, response.destroyed);
      });`,
    'a request timeout emits an event without destroying the request': `
      await withServer(() => {}, async (url) => {
        const request = http.get(url, { timeout: 10 });
        await once(request, 'timeout');
        log(request.destroyed, (await waitForError(request.destroy())).code);
      });`,
    'a server timeout closes the connection': `
      await withServer(http.createServer(() => {}).setTimeout(10), async (url) => log((await waitForError(http.get(url))).code));`,
    'a signal aborts a request': `
      await withServer(() => {}, async (url) => log((await waitForError(http.get(url, { signal: AbortSignal.timeout(10) }))).name));`,
    'a client waits for 100 Continue': `
      await withServer(echo, async (url) => {
        const request = http.request(url, { method: 'PUT', headers: { expect: '100-continue' } });
        log(await text(await waitForResponse(request.on('continue', () => request.end('now')))));
      });`,
    'trailers follow the body': `
      await withServer((_, response) => (response.write('a'), response.addTrailers({ sum: '1' }), response.end()), async (url) => {
        const response = await waitForResponse(http.get(url));
        log(await text(response), { ...response.trailers });
      });`,
    'an upgraded connection carries non-HTTP data': `
      const server = http.createServer().on('upgrade', (_, socket) => socket.end('HTTP/1.1 101 OK\\r\\nUpgrade: x\\r\\nConnection: Upgrade\\r\\n\\r\\nown'));
      await withServer(server, async (url) => {
        const [, socket, head] = await once(http.get(url, { headers: { connection: 'upgrade', upgrade: 'x' } }), 'upgrade');
        log(head + (await text(socket)));
      });`,
    'close ends idle connections, and waits for busy ones': `
      await withServer((_, response) => setTimeout(() => response.setHeader('connection', 'close').end('late'), 10), async (url, server) => {
        const pendingBody = fetch(url).then((response) => response.text());
        await once(server, 'request');
        log(await Promise.all([pendingBody, util.promisify(server.close).call(server)]));
      });`,
    'a large body is echoed intact': `
      await withServer((request, response) => request.pipe(response), async (url) => {
        const body = Buffer.alloc(1_500_000, 'abc');
        log(body.equals(await buffer(await waitForResponse(http.request(url, { method: 'POST' }).end(body)))));
      });`,
    'HTTP works over a Unix socket': `
      const server = http.createServer(hello).listen('http.sock');
      log(await text(await waitForResponse(http.get({ socketPath: 'http.sock', agent: false }))));
      server.close();`,
    'each response keeps the async context of its request': `
      const storage = new AsyncLocalStorage();
      await withServer(hello, async (url) => {
        for (const name of ['first', 'second']) {
          await storage.run(name, () => new Promise((done) => http.get(url, (response) => (log(storage.getStore()), response.resume().on('end', done)))));
          await sleep(1);
        }
      });`,

    'fetch sends the same headers as in Node': `
      await withServer(({ rawHeaders }, response) => response.end(rawHeaders.join(' ').replace(/:\\d+/, '')), async (url) => {
        for (const init of [{}, { method: 'POST' }, { method: 'PUT', body: 'é', headers: { 'X-Mine': '1', Accept: 'a/b' } }]) {
          log(await (await fetch(url, init)).text());
        }
      });`,
    'fetch rejects connection-level headers': `
      await withServer(hello, async (url) => {
        for (const name of ['Transfer-Encoding', 'keep-alive', 'upgrade', 'expect']) await fetch(url, { headers: { [name]: 'a' } }).catch(logError);
      });`,
    'fetch exposes the status, URL and headers of the response': `
      await withServer((_, response) => response.writeHead(404, 'Gone', { 'set-cookie': ['a=1', 'b=2'] }).end('{"a":1}'), async (url) => {
        const response = await fetch(url + '/x#y');
        const { ok, status, statusText, type, redirected } = response;
        log(ok, status, statusText, type, redirected, response.clone().url.replace(url, ''), response.headers.getSetCookie());
        log(await response.json(), response.bodyUsed, response instanceof Response);
      });`,
    'fetch returns a null body for HEAD requests and 204 responses': `
      await withServer(({ url }, response) => response.writeHead(url === '/' ? 200 : 204).end(), async (url) => {
        log((await fetch(url, { method: 'HEAD' })).body, (await fetch(url + '/empty')).body);
      });`,
    'fetch accepts a Request with a URLSearchParams body': `
      await withServer(echo, async (url) => log(await (await fetch(new Request(url + '/a?b', { method: 'POST', body: new URLSearchParams({ c: 'd e' }) }))).text()));`,
    'fetch sends a form': `
      const parse = async (request, response) => {
        const form = await new Response(await buffer(request), { headers: request.headers }).formData();
        response.end(form.get('a') + (await form.get('file').text()));
      };
      const body = new FormData();
      body.append('a', 'b');
      body.append('file', new Blob(['content']), 'name');
      await withServer(parse, async (url) => log(await (await fetch(url, { method: 'POST', body })).text()));`,
    'fetch streams the request body': `
      await withServer((request, response) => request.once('data', (part) => response.end(request.headers['transfer-encoding'] + part)), async (url) => {
        const body = new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from(' a')) });
        log(await (await fetch(url, { method: 'POST', body, duplex: 'half' })).text());
      });`,
    'fetch sends what a generator yields': `
      async function* parts() { yield Buffer.from('a'); await sleep(2); yield Buffer.from('b'); }
      await withServer(echo, async (url) => log(await (await fetch(url, { method: 'POST', body: parts(), duplex: 'half' })).text()));`,
    'fetch streams the response body': `
      await withServer((_, response) => response.write('event'), async (url) => {
        for await (const part of (await fetch(url)).body) { log(part.constructor.name, Buffer.from(part).toString()); break; }
      });`,
    'fetch reads a large response': `
      await withServer((_, response) => response.end(Buffer.alloc(1_000_000)), async (url) => log((await (await fetch(url)).bytes()).length));`,
    'fetch follows a 302 redirect with a GET request': createRedirectProgram(302),
    'fetch follows a 303 redirect with a GET request': createRedirectProgram(303),
    'fetch resends the body after a 307 redirect': createRedirectProgram(307),
    'fetch honours the redirect modes manual and error': `
      await withServer(redirectHandler(301), async (url) => {
        const response = await fetch(url, { redirect: 'manual' });
        log(response.status, response.headers.get('location'), await response.text());
        await fetch(url, { redirect: 'error' }).catch(logError);
      });`,
    'fetch fails after 20 redirects': `
      let requests = 0;
      await withServer((_, response) => response.writeHead(302, { location: '/' + ++requests }).end(), (url) => fetch(url).catch(logError));
      log(requests);`,
    'fetch drops credentials on a cross-origin redirect': `
      await withServer(({ headers }, response) => response.end(headers.authorization + ' ' + headers.other), (targetUrl) =>
        withServer((_, response) => response.writeHead(302, { location: targetUrl }).end(), async (url) => {
          log(await (await fetch(url, { headers: { authorization: 'secret', other: 'kept' } })).text());
        }));`,
    'fetch decompresses gzip': createDecompressionProgram('gzip', gzipSync('content')),
    'fetch decompresses deflate': createDecompressionProgram('deflate', deflateSync('content')),
    'fetch decompresses raw deflate': createDecompressionProgram('deflate', deflateRawSync('content')),
    'fetch decodes two stacked content encodings': createDecompressionProgram(
      'gzip, br',
      brotliCompressSync(gzipSync('content')),
    ),
    'fetch passes an unknown content encoding through': createDecompressionProgram('other', Buffer.from('content')),
    'fetch fails on damaged gzip': createDecompressionProgram('gzip', Buffer.from('no gzip at all')),
    'fetch fails if the connection is refused': `
      let closedUrl;
      await withServer(hello, (url) => void (closedUrl = url));
      await fetch(closedUrl).catch(logError);`,
    'fetch fails if the server hangs up': `await withServer(({ socket }) => socket.destroy(), (url) => fetch(url).catch(logError));`,
    'fetch fails if the response is truncated': `
      await withServer(({ socket }, response) => response.write('part', () => setTimeout(() => socket.destroy(), 5)), async (url) => {
        await (await fetch(url)).text().catch(logError);
      });`,
    'fetch can be aborted before and during the response': `
      await withServer(({ url }, response) => url === '/' || response.write('part'), async (url) => {
        await fetch(url, { signal: AbortSignal.timeout(10) }).catch(logError);
        const controller = new AbortController();
        const response = await fetch(url + '/part', { signal: controller.signal });
        const read = response.text().catch(logError);
        controller.abort();
        await read;
      });`,
    'fetch rejects invalid arguments': `
      for (const args of [['nonsense'], ['ftp://127.0.0.1/'], ['http://127.0.0.1/', { body: 'x' }]]) await fetch(...args).catch(logError);`,

    'a WebSocket exchanges messages and closes': `
      const server = createWebSocketServer((socket) => socket.on('data', (frame) => {
        socket[frame[0] === 136 ? 'end' : 'write'](Buffer.from([frame[0], frame.length - 6, ...unmask(frame)]));
      }));
      await withServer(server, async (url) => {
        const socket = Object.assign(new WebSocket(url.replace('http', 'ws')), { binaryType: 'arraybuffer' });
        socket.onopen = () => log('open', socket.readyState === WebSocket.OPEN);
        await once(socket, 'open');
        for (const message of ['text', new Uint8Array([1, 2])]) {
          socket.send(message);
          log((await once(socket, 'message'))[0].data);
        }
        socket.close(3_000, 'done');
        const [{ code, reason, wasClean }] = await once(socket, 'close');
        log(code, reason, wasClean, socket.readyState);
      });`,
    'a WebSocket joins fragments, answers pings, and detects a dropped connection': `
      const server = createWebSocketServer((socket) => {
        socket.write(Buffer.from([1, 1, 97, 128, 1, 98, 137, 1, 112]));
        socket.once('data', (frame) => (log(frame[0], String(unmask(frame))), socket.destroy()));
      });
      await withServer(server, async (url) => {
        const socket = new WebSocket(url);
        socket.onmessage = ({ data }) => log(data);
        const { code, wasClean } = await new Promise((done) => (socket.onclose = done));
        log(code, wasClean);
      });`,
    'a WebSocket fails against a plain HTTP server': `
      await withServer(hello, async (url) => {
        const socket = new WebSocket(url);
        try { socket.send('early'); } catch ({ name }) { log(name); }
        log((await new Promise((done) => (socket.onerror = done))).type);
      });`,
  },
  { prelude },
);
