import { compareWithNode } from './compare.ts';

const prelude = `
  import net from 'node:net';
  import util from 'node:util';
  import { once } from 'node:events';
  import { AsyncLocalStorage } from 'node:async_hooks';
  import { buffer, text } from 'node:stream/consumers';
  import { setTimeout as sleep } from 'node:timers/promises';
  const log = console.log;
  const listenOn = async (server, host = '127.0.0.1') => (await once(server.listen(0, host), 'listening'), server);
  const waitForClose = (socket) => new Promise((done) => socket.once('close', done));
  const waitForError = (emitter) => new Promise((done) => emitter.once('error', done));
  const logThrown = (action) => { try { action(); log('nothing thrown'); } catch (error) { log(error.name, error.code); } };
  /** A client and the socket that the server has accepted for it. */
  const connectPair = async (serverOptions = {}, clientOptions = {}) => {
    const server = await listenOn(net.createServer(serverOptions));
    const client = net.connect({ port: server.address().port, host: '127.0.0.1', ...clientOptions });
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    server.close();
    return [client, accepted];
  };
  const freePort = async () => {
    const server = await listenOn(net.createServer());
    const { port } = server.address();
    await once(server.close(), 'close');
    return port;
  };
`;

compareWithNode(
  {
    'onread fills the supplied buffer, and pauses when its callback returns false': `
      const callback = (length, bytes) => (log(bytes.toString('utf8', 0, length)), bytes[0] !== 101);
      const [client, accepted] = await connectPair({}, { onread: { buffer: Buffer.alloc(4), callback } });
      client.on('data', () => log('data')).on('end', () => log('end'));
      accepted.end('abcdefghij');
      await sleep(200);
      log('resume');
      client.resume();
      await waitForClose(client);`,
    'a socket emits its events in order': `
      const server = await listenOn(net.createServer((socket) => socket.end('hello')));
      const client = net.connect(server.address().port, '127.0.0.1');
      for (const name of ['connect', 'ready', 'data', 'end', 'finish', 'close']) client.on(name, (value) => log(name, String(value)));
      await waitForClose(client);
      server.close();`,
    'a client cannot bind to the port of a listening server': `
      const [server, other] = [await listenOn(net.createServer()), await listenOn(net.createServer())];
      const localEndpoint = { localAddress: '127.0.0.1', localPort: other.address().port };
      log((await waitForError(net.connect({ port: server.address().port, host: '127.0.0.1', ...localEndpoint }))).code);
      server.close();
      other.close();`,
    'a UDP socket has the buffer sizes that it was created with': `
      const socket = (await import('node:dgram')).createSocket({ type: 'udp4', recvBufferSize: 10000, sendBufferSize: 15000 });
      await once(socket.bind(0, '127.0.0.1'), 'listening');
      log(socket.getRecvBufferSize() >= 10000 && socket.getRecvBufferSize() <= 20000, socket.getSendBufferSize() <= 30000);
      socket.close();`,
    'a megabyte is echoed unchanged': `
      const [client, accepted] = await connectPair();
      accepted.pipe(accepted);
      const sent = Buffer.alloc(1_000_003, 'abcdefg');
      log((await buffer(client.end(sent))).equals(sent), client.bytesRead, client.bytesWritten);`,
    'a paused peer causes backpressure until it resumes reading': `
      const [client, accepted] = await connectPair();
      let isDone = false;
      log(client.write(Buffer.alloc(24_000_000), () => (isDone = true)));
      await sleep(20);
      log(isDone, client.writableNeedDrain);
      accepted.resume();
      await once(client, 'drain');
      await waitForClose(client.end());
      log(isDone, accepted.bytesRead);`,
    'no chunk is larger than 64 KiB': `
      const [client, accepted] = await connectPair();
      let largest = 0;
      accepted.on('data', (chunk) => (largest = Math.max(largest, chunk.length)));
      await waitForClose(client.end(Buffer.alloc(300_000)));
      log(largest <= 65_536);`,
    'traffic resets the idle timeout': `
      const [client, accepted] = await connectPair();
      accepted.resume();
      let timeouts = 0;
      client.setTimeout(10).on('timeout', () => (++timeouts < 3 ? client.write('ping') : client.destroy()));
      await waitForClose(client);
      log(timeouts, client.timeout);`,
    'the idle timeout fires once per idle period, and does not close the socket': `
      const [client] = await connectPair({}, { timeout: 5 });
      client.on('timeout', () => log('timeout', client.destroyed));
      await sleep(60);
      client.destroy();`,
    'a timeout of 0 disables the idle timeout': `
      const [client] = await connectPair();
      client.setTimeout(5, () => log('timeout')).setTimeout(0);
      await sleep(20);
      log(client.destroy().timeout);`,
    'both sides agree on addresses and ports': `
      const [client, accepted] = await connectPair();
      log(client.localPort === accepted.remotePort, client.remotePort === accepted.localPort, client.localPort === client.remotePort);
      log(client.localAddress, client.remoteAddress, accepted.remoteFamily, client.localFamily, Object.keys(client.address()));
      client.destroy();`,
    'each connection has a distinct local port': `
      const ports = new Set();
      const server = await listenOn(net.createServer((socket) => ports.add(socket.end().remotePort)));
      await Promise.all([1, 2, 3].map(() => waitForClose(net.connect(server.address().port, '127.0.0.1'))));
      log(ports.size);
      server.close();`,
    'a new socket has no addresses': `
      const socket = new net.Socket();
      log(socket.address(), socket.remoteAddress, socket.localPort, socket.pending, socket.connecting, socket.readyState, socket.timeout);`,
    'a socket reports its state': `
      const server = await listenOn(net.createServer({ allowHalfOpen: true }, (socket) => socket.resume().on('end', () => socket.end())));
      const client = net.connect(server.address().port, '127.0.0.1');
      const logState = () => log(client.readyState, client.pending, client.connecting, client.remoteAddress);
      logState();
      await once(client, 'connect');
      logState();
      client.end();
      logState();
      await waitForClose(client);
      logState();
      server.close();`,
    'a half-open socket can still write': `
      const [client, accepted] = await connectPair({ allowHalfOpen: true });
      accepted.resume().on('end', () => setTimeout(() => accepted.end(accepted.readyState), 5));
      log(await text(client.end('question')));`,
    'a write after the peer has ended fails with EPIPE': `
      const [client, accepted] = await connectPair();
      accepted.end();
      await waitForClose(client.on('error', () => {}));
      log(client.write('late', (error) => log(error.code, error.message)));`,
    'a write after end() fails': `
      const [client] = await connectPair();
      client.end().write('late');
      log((await waitForError(client)).code);`,
    'a write after destroy fails in its callback': `
      const [client] = await connectPair();
      client.destroy().write('late', (error) => log(error.code));`,
    'a write without a connection fails': `
      const socket = new net.Socket();
      socket.write('x');
      log((await waitForError(socket)).code);`,
    'writes made while connecting are delivered, and complete after connect': `
      const server = await listenOn(net.createServer(async (socket) => log(await text(socket))));
      const client = net.connect(server.address().port, '127.0.0.1', () => log('connect'));
      client.write('a', () => log('written'));
      log(client.bytesWritten);
      await waitForClose(client.end('b'));
      server.close();`,
    'a pending write fails if the connection is refused': `
      net.connect(await freePort(), '127.0.0.1').on('error', () => {}).write('x', (error) => log(error instanceof Error));`,
    'the error for a refused connection has the fields of a system error': `
      const port = await freePort();
      const client = net.connect(port, '127.0.0.1');
      const error = await waitForError(client);
      log(error.message.replace(port, 'PORT'), error.errno, error.code, error.syscall, error.address, error.port === port);
      log(await waitForClose(client));`,
    'a reset reaches the peer as ECONNRESET': `
      const [client, accepted] = await connectPair();
      accepted.resetAndDestroy();
      const { message, code, syscall, errno } = await waitForError(client);
      log(message, code, syscall, errno);`,
    'the peer sees destroy() as a graceful close': `
      const [client, accepted] = await connectPair();
      accepted.destroy();
      log(await waitForClose(client.on('end', () => log('end'))));`,
    'writing to a peer that is gone fails with EPIPE': `
      const [client, accepted] = await connectPair({}, { allowHalfOpen: true });
      accepted.destroy();
      await once(client.resume(), 'end');
      const writeTimer = setInterval(() => client.write('x'), 2);
      log((await waitForError(client)).message);
      clearInterval(writeTimer);`,
    'destroy(error) emits that error': `
      const [client] = await connectPair();
      client.on('error', ({ message }) => log(message)).destroy(new Error('mine'));
      log(await waitForClose(client));`,
    'destroySoon flushes pending writes first': `
      const [client, accepted] = await connectPair();
      client.write('last words');
      client.destroySoon();
      log(await text(accepted));`,
    'a signal aborts a socket': `
      const controller = new AbortController();
      const [client] = await connectPair({}, { signal: controller.signal });
      controller.abort();
      log((await waitForError(client)).name);`,
    'a closed socket can connect again': `
      const server = await listenOn(net.createServer((socket) => socket.end('hello')));
      const client = new net.Socket().setEncoding('utf8').on('data', log);
      for (const _ of [1, 2]) await waitForClose(client.connect(server.address().port, '127.0.0.1'));
      server.close();`,
    'a character that is split across chunks is decoded': `
      const [client, accepted] = await connectPair();
      accepted.setEncoding('utf8').on('data', log);
      client.write(Buffer.from('€').subarray(0, 1));
      await sleep(5);
      client.end(Buffer.from('€').subarray(1));`,
    'a paused socket keeps its data': `
      const [client, accepted] = await connectPair({ pauseOnConnect: true });
      client.end('kept');
      await sleep(10);
      log(accepted.isPaused(), accepted.bytesRead, await text(accepted));`,
    'a buffer may be reused after the write callback has run': `
      const [client, accepted] = await connectPair();
      const bytes = Buffer.from('before');
      client.write(bytes, () => client.end(bytes.fill('x')));
      log(await text(accepted));`,
    'invalid arguments throw': `
      logThrown(() => net.connect(70_000));
      logThrown(() => net.connect({}));
      logThrown(() => net.createServer().listen(-1));
      logThrown(() => new net.Socket().setTimeout(-1));
      logThrown(() => new net.Socket().setTimeout('1'));
      logThrown(() => net.createServer('x'));`,
    'a port may be a string': `
      const server = await listenOn(net.createServer((socket) => socket.end('hello')));
      log(await text(net.connect(String(server.address().port), '127.0.0.1')));
      server.close();`,
    'a connection uses a custom lookup function': `
      const lookup = (host, { all }, callback) => (log(host, all), callback(null, [{ address: '127.0.0.1', family: 4 }]));
      const [client] = await connectPair({}, { host: 'own.invalid', lookup });
      log(client.remoteAddress);
      client.destroy();`,
    'both addresses of a host name are tried': `
      const lookup = (host, options, callback) => callback(null, ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 })));
      const [client] = await connectPair({}, { host: 'own.invalid', lookup });
      log(client.remoteAddress);
      client.destroy();
      const error = await waitForError(net.connect({ port: await freePort(), host: 'own.invalid', lookup }));
      log(error.name, error.code, error.errors.length);`,
    'a server reports the address that it listens on': `
      for (const host of ['127.0.0.1', '127.0.0.2']) {
        const server = await listenOn(net.createServer(), host);
        log({ ...server.address(), port: typeof server.address().port }, server.listening);
        log(server.close().address(), server.listening);
      }`,
    'a server is reachable only at the address that it is bound to': `
      const server = await listenOn(net.createServer());
      log((await waitForError(net.connect(server.address().port, '127.0.0.2'))).code);
      server.close();`,
    'address() is null immediately after listen(port, host)': `
      const server = net.createServer().listen(0, '127.0.0.1', () => server.close());
      log(server.address());`,
    'listening on a port that is in use fails': `
      const first = await listenOn(net.createServer());
      const { port } = first.address();
      const error = await waitForError(net.createServer().listen(port, '127.0.0.1'));
      log(error.message.replace(port, 'PORT'), error.code, error.syscall, error.errno);
      first.close();`,
    'a server cannot listen twice, but can listen again after close': `
      const server = await listenOn(net.createServer());
      logThrown(() => server.listen(0));
      await once(server.close(), 'close');
      log((await listenOn(server)).listening);
      server.close();`,
    'closing a server that is not listening is an error': `
      net.createServer().close((error) => log(error.code));`,
    'a server closes after its last connection has closed': `
      const server = await listenOn(net.createServer());
      const client = net.connect(server.address().port, '127.0.0.1');
      await once(server, 'connection');
      server.close(() => log('closed'));
      await sleep(10);
      log(await util.promisify(server.getConnections).call(server));
      client.end();`,
    'a server drops connections beyond its limit': `
      const server = await listenOn(Object.assign(net.createServer(), { maxConnections: 1 }));
      const clients = [1, 2].map(() => net.connect(server.address().port, '127.0.0.1'));
      log(Object.keys((await once(server, 'drop'))[0]).sort());
      for (const client of clients) client.destroy();
      server.close();`,
    'a signal closes a server': `
      const controller = new AbortController();
      const server = net.createServer().listen({ port: 0, host: '127.0.0.1', signal: controller.signal }, () => controller.abort());
      await once(server, 'close');
      log(server.listening);`,
    'a server supports Symbol.asyncDispose': `
      const server = await listenOn(net.createServer());
      await server[Symbol.asyncDispose]();
      log(server.listening);`,
    'Unix sockets connect by a path': `
      const server = net.createServer((socket) => socket.end(String(socket.remoteAddress))).listen('own.sock');
      log(server.address(), await text(net.connect('own.sock')));
      log((await waitForError(net.connect('none.sock'))).message);
      server.close();`,
    'sockets and servers are instances of the expected classes': `
      const [client, accepted] = await connectPair();
      class Mine extends net.Socket {}
      log(client instanceof net.Socket, accepted instanceof net.Socket, accepted instanceof Mine, new Mine() instanceof Mine);
      log(client.constructor.name, net.Socket() instanceof net.Socket, net.Server() instanceof net.Server, accepted.server.constructor.name);
      client.destroy();`,
    'Server can be subclassed with util.inherits and with extends': `
      function Old() { net.Server.call(this, (socket) => socket.end('old')); }
      util.inherits(Old, net.Server);
      class New extends net.Server { listen(...args) { log('listen'); return super.listen(...args); } }
      for (const server of [new Old(), new New((socket) => socket.end('new'))]) {
        log(await text(net.connect((await listenOn(server)).address().port, '127.0.0.1')));
        server.close();
      }`,
    'socket events keep the async context of the connect call': `
      const storage = new AsyncLocalStorage();
      const server = await storage.run('server', () => listenOn(net.createServer((socket) => socket.end('x'))));
      const client = storage.run('client', () => net.connect(server.address().port, '127.0.0.1'));
      for (const name of ['connect', 'data', 'close']) client.on(name, () => log(name, storage.getStore()));
      await waitForClose(client);
      server.close();`,
    'isIP and BlockList classify addresses': `
      const list = new net.BlockList();
      list.addSubnet('10.0.0.0', 8);
      log(net.isIP('::1'), net.isIPv4('1.2.3'), list.check('10.1.2.3'), list.check('11.0.0.1'));`,
  },
  { prelude },
);
