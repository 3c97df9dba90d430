import { generate } from 'selfsigned';
import { compareWithNode } from './compare.ts';

const { cert, private: key } = await generate([{ name: 'commonName', value: 'localhost' }], {
  keyType: 'ec',
  algorithm: 'sha256',
  extensions: [
    {
      name: 'subjectAltName',
      altNames: [
        { type: 2, value: 'localhost' },
        { type: 7, ip: '127.0.0.1' },
      ],
    },
  ],
});

const prelude = `
  import dgram from 'node:dgram';
  import dns from 'node:dns';
  import http from 'node:http';
  import http2 from 'node:http2';
  import https from 'node:https';
  import net from 'node:net';
  import os from 'node:os';
  import tls from 'node:tls';
  import util from 'node:util';
  import { once } from 'node:events';
  import { buffer, text } from 'node:stream/consumers';
  const log = console.log;
  const host = '127.0.0.1';
  const keys = ${JSON.stringify({ cert, key })};
  const trust = { host, ca: keys.cert };
  const withServer = async (server, client) => {
    await once(server.listen(0, host), 'listening');
    try { await client(server.address().port, server); } finally { server.close(); server.closeAllConnections?.(); }
  };
  const waitForError = (emitter) => new Promise((done) => emitter.once('error', done));
  const logThrown = (action) => { try { action(); log('nothing thrown'); } catch (error) { log(error.name, error.code); } };
  const bindUdp = async (options = 'udp4') => { const socket = dgram.createSocket(options); await once(socket.bind(0, host), 'listening'); return socket; };
`;

compareWithNode(
  {
    'lookup finds localhost': `
      dns.lookup('localhost', 4, (...found) => log(...found));
      log('asked');`,
    'lookup returns an IP address unchanged': `dns.lookup('127.0.0.9', { all: true }, (...found) => log(...found));`,
    'lookup works through dns.promises and promisify': `
      log(await dns.promises.lookup('localhost', { family: 4 }), await util.promisify(dns.lookup)('::1'));
      log((await import('node:dns/promises')).lookup === dns.promises.lookup);`,
    'lookup checks its arguments': `
      logThrown(() => dns.lookup('localhost'));
      logThrown(() => dns.lookup(5, () => {}));
      log(dns.NOTFOUND, dns.promises.NODATA, typeof dns.ADDRCONFIG);`,
    'the system has a loopback interface': `log(os.networkInterfaces().lo.find(({ family }) => family === 'IPv4'));`,

    'a datagram arrives with the address of its sender': `
      const [sender, receiver] = [await bindUdp(), await bindUdp()];
      sender.send('hello', receiver.address().port, host, (...sent) => log(...sent));
      const [message, from] = await once(receiver, 'message');
      log(message, { ...from, port: from.port === sender.address().port });
      sender.close(), receiver.close();`,
    'datagrams keep their boundaries, even if they are empty': `
      const socket = await bindUdp();
      const { port } = socket.address();
      for (const args of [[['a', Buffer.from('b')]], [''], [Buffer.from('abcdef'), 2, 3]]) {
        socket.send(...args, port, host);
        log(JSON.stringify(String((await once(socket, 'message'))[0])));
      }
      socket.close();`,
    'an unbound sender binds implicitly, and can receive replies': `
      const server = await bindUdp();
      server.on('message', (message, { port, address }) => server.send(message, port, address));
      const client = dgram.createSocket('udp4', (message) => (log(String(message)), client.close(), server.close()));
      client.send('echo', server.address().port);`,
    'a connected datagram socket needs no address': `
      const [server, client] = [await bindUdp(), dgram.createSocket('udp4')];
      logThrown(() => client.remoteAddress());
      await new Promise((done) => client.connect(server.address().port, host, done));
      client.send('hello');
      log(String((await once(server, 'message'))[0]), client.remoteAddress().address);
      logThrown(() => client.send('x', 0, 1, 9, host));
      client.close(), server.close();`,
    'an oversized datagram fails': `
      const socket = await bindUdp();
      socket.send(Buffer.alloc(70_000), 9, host, ({ code, syscall }) => (log(code, syscall), socket.close()));`,
    'binding a UDP port that is in use fails': `
      const first = await bindUdp();
      const second = dgram.createSocket('udp4').bind(first.address().port, host);
      const { code, syscall } = await waitForError(second);
      log(code, syscall);
      first.close(), second.close();`,
    'datagram sockets share a port if both set reuseAddr': `
      const options = { type: 'udp4', reuseAddr: true };
      const first = await bindUdp(options);
      const second = dgram.createSocket(options).bind(first.address().port, host);
      await once(second, 'listening');
      log(first.address().port === second.address().port);
      first.close(), second.close();`,
    'a datagram socket checks its state and arguments': `
      logThrown(() => dgram.createSocket('tcp'));
      const socket = await bindUdp();
      logThrown(() => socket.bind(0));
      logThrown(() => socket.send('x', 0, host));
      logThrown(() => socket.send(5, 9, host));
      await once(socket.close(), 'close');
      logThrown(() => socket.close());
      logThrown(() => socket.send('x', 9, host));`,

    'TLS carries bytes in both directions': `
      await withServer(tls.createServer(keys, (socket) => socket.pipe(socket)), async (port) => {
        const client = tls.connect({ ...trust, port });
        for (const name of ['connect', 'secureConnect']) client.on(name, () => log(name, client.authorized));
        log((await buffer(client.end(Buffer.alloc(400_000)))).length, client.encrypted, client instanceof net.Socket, client instanceof tls.TLSSocket);
      });`,
    'TLS negotiates ALPN and passes the server name': `
      const server = tls.createServer({ ...keys, ALPNProtocols: ['b', 'a'] }, (socket) => socket.end(socket.alpnProtocol + socket.servername));
      await withServer(server, async (port) => {
        const client = tls.connect(port, host, { ...trust, servername: 'localhost', ALPNProtocols: ['a', 'b'] });
        log(await text(client), client.alpnProtocol);
      });`,
    'TLS fails without a common protocol': `
      await withServer(tls.createServer({ ...keys, ALPNProtocols: ['a'] }), async (port) => {
        log((await waitForError(tls.connect({ ...trust, port, ALPNProtocols: ['b'] }))).code);
      });`,
    'TLS fails against a plain HTTP server': `
      await withServer(http.createServer(), async (port) => log((await waitForError(tls.connect({ ...trust, port }))).code.startsWith('ERR_SSL_')));`,
    'plain HTTP fails against an HTTPS server': `
      await withServer(https.createServer(keys), async (port, server) => {
        const [[serverError], clientError] = await Promise.all([once(server, 'tlsClientError'), waitForError(http.get({ host, port }))]);
        log(serverError.code, clientError.code);
      });`,
    'a server reports a handshake timeout': `
      await withServer(tls.createServer({ ...keys, handshakeTimeout: 10 }), async (port, server) => {
        const client = net.connect(port, host);
        const [{ code }, socket] = await once(server, 'tlsClientError');
        log(code);
        client.destroy(), socket.destroy();
      });`,
    'a server can require a client certificate': `
      const server = tls.createServer({ ...keys, ca: keys.cert, requestCert: true }, (socket) => socket.end(String(socket.authorized)));
      await withServer(server, async (port) => {
        log(await text(tls.connect({ ...trust, ...keys, port })));
        log((await waitForError(tls.connect({ ...trust, port }).resume())).code);
      });`,
    'a plain connection can be upgraded to TLS': `
      const server = net.createServer((plain) => plain.once('data', () => {
        plain.write('S');
        const secure = new tls.TLSSocket(plain, { ...keys, isServer: true });
        secure.once('data', (data) => secure.end('got ' + data));
      }));
      await withServer(server, async (port) => {
        const socket = net.connect(port, host);
        socket.write('start');
        await once(socket, 'data');
        const secure = tls.connect({ ...trust, socket });
        secure.write('secret');
        log(await text(secure));
      });`,
    'HTTPS responds, and reuses its connection': `
      await withServer(https.createServer(keys, ({ socket }, response) => response.end(String(socket.encrypted))), async (port, server) => {
        for (const _ of [1, 2]) {
          const request = https.get('https://127.0.0.1:' + port, trust);
          log(await text((await once(request, 'response'))[0]), request.reusedSocket, request.protocol);
          await new Promise(setImmediate);
        }
        log(server instanceof https.Server, https.globalAgent instanceof http.Agent, https.globalAgent.defaultPort);
      });`,
    'HTTP/2 responses have a Date header': `
      await withServer(http2.createServer((_, response) => response.end('hello')), async (port) => {
        const session = http2.connect('http://127.0.0.1:' + port);
        const stream = session.request();
        const [headers] = await once(stream, 'response');
        log(Object.keys(headers), Math.abs(Date.parse(headers.date) - Date.now()) < 60_000, await text(stream));
        session.close();
      });`,
    'an HTTP/2 socket reports the address of its peer': `
      await withServer(http2.createServer(({ socket }, response) => response.end(socket.remoteAddress)), async (port) => {
        const session = http2.connect('http://127.0.0.1:' + port);
        log(await text(session.request()), session.socket.remotePort === port, session.encrypted);
        session.close();
      });`,
    'HTTP/2 streams, sessions and servers support idle timeouts': `
      await withServer(http2.createServer(() => {}), async (port) => {
        const session = http2.connect('http://127.0.0.1:' + port);
        const stream = session.request();
        await new Promise((done) => stream.setTimeout(10, done));
        await new Promise((done) => session.setTimeout(10, done));
        log('both', stream.destroyed);
        session.destroy();
      });
      await withServer(http2.createServer().setTimeout(10), async (port) => {
        await once(http2.connect('http://127.0.0.1:' + port), 'close');
        log('closed');
      });`,
    'HTTP/2 carries a large body': `
      await withServer(http2.createServer((request, response) => request.pipe(response)), async (port) => {
        const session = http2.connect('http://127.0.0.1:' + port);
        log((await buffer(session.request({ ':method': 'POST' }).end(Buffer.alloc(500_000)))).length);
        session.close();
      });`,
    'HTTP/2 over TLS also serves HTTP/1': `
      await withServer(http2.createSecureServer({ ...keys, allowHTTP1: true }, ({ httpVersion }, response) => response.end(httpVersion)), async (port) => {
        const session = http2.connect('https://127.0.0.1:' + port, trust);
        log(await text(session.request()), session.encrypted, session.alpnProtocol);
        session.close();
        log(await text((await once(https.get({ ...trust, port, agent: false }), 'response'))[0]));
      });`,
  },
  { prelude },
);
