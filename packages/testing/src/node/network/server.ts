/**
 * Servers are Node's own objects. Only `listen` is replaced: it gives the server a simulated handle, on which Node's
 * `close`, `address`, `ref` and `getConnections` work.
 */
import * as net from 'node:net';
import { nodeError } from '../errors.ts';
import type { Connection } from './connection.ts';
import { type Context, callable, callbackIn, type Handle, wakeOf } from './context.ts';
import { checkedPort, lookupError, rejectOptions } from './error.ts';
import { described, type Endpoint, NO_PORT } from './host-names.ts';
import { type ConnectOptions, connected, Socket, type SocketOptions, targetIn } from './socket.ts';

const UNSUPPORTED = {
  fd: 'simulated sockets have no file descriptors',
  handle: 'simulated sockets have no handles',
  _handle: 'simulated sockets have no handles',
  ipv6Only: 'members reach each other only by IPv4',
};

interface ListenOptions extends ConnectOptions {
  readonly exclusive?: boolean;
  readonly reusePort?: boolean;
  readonly signal?: AbortSignal;
}

/** The fields of `net.Server` that its own methods use. */
type Server = net.Server &
  SocketOptions & {
    _handle: object | null;
    _connections: number;
    _listeningId: number;
    _pipeName?: string;
    _unref: boolean;
    _emitCloseIfDrained(): void;
    readonly pauseOnConnect: boolean;
    readonly highWaterMark: number;
  };

type ServerClass<Kind> = new (...args: readonly unknown[]) => Kind;

/** Returns the `listen` of simulated servers. */
export function listenOf(context: Context): (this: net.Server, ...args: readonly unknown[]) => net.Server {
  return function listen(...args) {
    const server = this as Server;
    const options = targetIn<ListenOptions>(args);
    rejectOptions('`listen`', options, UNSUPPORTED);
    rejectOptions('a server', server, { blockList: 'the simulated network blocks no addresses' });
    if (server._handle) {
      throw nodeError('ERR_SERVER_ALREADY_LISTEN', 'Listen method has been called more than once without closing.');
    }
    const port = options.path ? NO_PORT : checkedPort(options.port ?? 0, 'options.port');
    const onListening = callbackIn(args);
    if (onListening !== undefined) server.once('listening', onListening);
    if (options.signal?.aborted) process.nextTick(() => server.close());
    options.signal?.addEventListener('abort', () => server.close(), { once: true });
    const id = ++server._listeningId;
    const bind = (): void => {
      if (id !== server._listeningId) return;
      try {
        const [address] = options.path ? [options.path] : context.network.lookup(options.host || '::');
        if (address === undefined) throw lookupError(options.host ?? '');
        open(server, context, { address, port }, options);
        process.nextTick(() => server._handle && server.emit('listening'));
      } catch (error) {
        process.nextTick(() => server.emit('error', error));
      }
    };
    // Node looks up a host first, also if it is an address.
    if (options.host) process.nextTick(bind);
    else bind();
    return server;
  };
}

function open(server: Server, context: Context, wanted: Endpoint, options: ListenOptions): void {
  const { network, handles, onListening } = context;
  const wake = wakeOf(context);
  const isOfCluster = onListening !== undefined && options.exclusive !== true;
  const listener = network.listen({
    ...wanted,
    isShared: isOfCluster || options.reusePort === true,
    group: isOfCluster ? `${wanted.address} ${wanted.port}` : undefined,
    accept: (connection) => wake(() => accept(server, context, connection)),
  });
  const handle: Handle = { keepsAlive: () => !server._unref, release: () => network.unbind(listener) };
  handles.add(handle);
  if (wanted.port === NO_PORT) server._pipeName = wanted.address;
  const getsockname = (out: object): number => {
    Object.assign(out, described(listener));
    return 0;
  };
  server._handle = {
    ...(wanted.port !== NO_PORT && { getsockname }),
    close: () => {
      handle.release();
      handles.delete(handle);
    },
    ref: () => {},
    unref: () => {},
  };
  onListening?.(server, listener);
}

function accept(server: Server, context: Context, connection: Connection): void {
  const { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay: seconds = 0 } = server;
  if (server._connections >= server.maxConnections) {
    const [local, remote] = [described(connection.local), described(connection.remote)];
    connection.close();
    return void server.emit('drop', {
      ...{ localAddress: local.address, localPort: local.port, localFamily: local.family },
      ...{ remoteAddress: remote.address, remotePort: remote.port, remoteFamily: remote.family },
    });
  }
  const options = { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay: seconds * 1_000 };
  const socket = Object.assign(new Socket(context, options), { server, _server: server });
  socket.use(connection);
  if (server.pauseOnConnect) {
    socket.pause();
    connection.isReading = false;
  }
  server._connections++;
  // Node's sockets leave their server when they are destroyed, which is before `close`.
  const destroy = socket._destroy.bind(socket);
  socket._destroy = (error, done) => {
    socket._destroy = destroy;
    destroy(error, done);
    server._connections--;
    server._emitCloseIfDrained();
  };
  server.emit('connection', socket);
}

/**
 * Returns a class of servers that inherits from one of Node's. Like Node's, it can be called without `new`, and on the
 * object of an older subclass. `prepare` gets each new server and the arguments.
 */
export function serverClassOf<Kind extends net.Server>(
  Real: new () => Kind,
  context: Context,
  prepare = (server: Kind, args: readonly unknown[]): void => void Reflect.apply(Real, server, args),
): ServerClass<Kind> {
  function Server(this: Kind | undefined, ...args: readonly unknown[]): Kind {
    const server = Object.prototype.isPrototypeOf.call(Server.prototype, this as Kind)
      ? (this as Kind)
      : Object.create(Server.prototype);
    prepare(server, args);
    return server;
  }
  Object.setPrototypeOf(Server.prototype, Real.prototype);
  Server.prototype.listen = listenOf(context);
  return Server as unknown as ServerClass<Kind>;
}

/** Lets `instanceof Class` hold for all objects of `Base`. Subclasses of `Class` are not affected. */
export function standsFor<Class extends object>(Class: Class, Base: abstract new (...args: never[]) => object): Class {
  const { prototype } = Class as { prototype?: object };
  function hasInstance(this: { prototype: object }, value: object): boolean {
    return this.prototype === prototype
      ? value instanceof Base
      : Object.prototype.isPrototypeOf.call(this.prototype, value);
  }
  return Object.defineProperty(Class, Symbol.hasInstance, { value: hasInstance });
}

/** Returns the simulated `node:net`. */
export function netOf(context: Context): Record<string, unknown> {
  const Own = class extends Socket {
    constructor(options?: SocketOptions) {
      super(context, options);
    }
  };
  const OwnSocket = callable(standsFor(Object.defineProperty(Own, 'name', { value: 'Socket' }), Socket));
  const Server = standsFor(serverClassOf(net.Server, context), net.Server);
  const connect = (...args: readonly unknown[]): Socket => connected(new Own(targetIn(args)), args);
  const { isIP, isIPv4, isIPv6, BlockList, SocketAddress } = net;
  return {
    ...{ isIP, isIPv4, isIPv6, BlockList, SocketAddress, Server, connect },
    Socket: OwnSocket,
    Stream: OwnSocket,
    createConnection: connect,
    createServer: (...args: readonly unknown[]) => new Server(...args),
    getDefaultAutoSelectFamily: () => true,
    getDefaultAutoSelectFamilyAttemptTimeout: () => 250,
  };
}
