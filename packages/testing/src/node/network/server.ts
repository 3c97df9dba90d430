/**
 * Simulated servers are real Node servers. Only `listen` is replaced: it installs a simulated handle, so that Node's
 * `close`, `address`, `ref` and `getConnections` work unchanged.
 */
import * as net from 'node:net';
import { nodeError } from '../errors.ts';
import type { Connection } from './connection.ts';
import { type Context, createDispatcher, findCallback, type Handle, makeCallable } from './context.ts';
import { lookupError, rejectUnsupportedOptions, validatePort } from './error.ts';
import { type Endpoint, NO_PORT, toAddressInfo } from './host-names.ts';
import { type ConnectOptions, connectSocket, parseConnectArguments, Socket, type SocketOptions } from './socket.ts';

const UNSUPPORTED_OPTIONS = {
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

/** A `net.Server` with the internal fields that Node's own methods rely on. */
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

type ServerClass<ServerType> = new (...args: readonly unknown[]) => ServerType;

/** Creates the `listen` method for simulated servers. */
export function createListen(context: Context): (this: net.Server, ...args: readonly unknown[]) => net.Server {
  return function listen(...args) {
    const server = this as Server;
    const options = parseConnectArguments<ListenOptions>(args);
    rejectUnsupportedOptions('`listen`', options, UNSUPPORTED_OPTIONS);
    rejectUnsupportedOptions('a server', server, { blockList: 'the simulated network blocks no addresses' });
    if (server._handle) {
      throw nodeError('ERR_SERVER_ALREADY_LISTEN', 'Listen method has been called more than once without closing.');
    }
    const port = options.path ? NO_PORT : validatePort(options.port ?? 0, 'options.port');
    const onListening = findCallback(args);
    if (onListening !== undefined) server.once('listening', onListening);
    if (options.signal?.aborted) process.nextTick(() => server.close());
    options.signal?.addEventListener('abort', () => server.close(), { once: true });
    const id = ++server._listeningId;
    const bind = (): void => {
      if (id !== server._listeningId) return;
      try {
        const [address] = options.path ? [options.path] : context.network.lookup(options.host || '::');
        if (address === undefined) throw lookupError(options.host ?? '');
        startListening(server, context, { address, port }, options);
        process.nextTick(() => server._handle && server.emit('listening'));
      } catch (error) {
        process.nextTick(() => server.emit('error', error));
      }
    };
    // Node binds asynchronously whenever a host is given, even if it is an IP address.
    if (options.host) process.nextTick(bind);
    else bind();
    return server;
  };
}

function startListening(server: Server, context: Context, endpoint: Endpoint, options: ListenOptions): void {
  const { network, handles, onListening } = context;
  const dispatch = createDispatcher(context);
  // `context.onListening` is set only in `node:cluster` workers, which share their ports.
  const isClusterShared = onListening !== undefined && options.exclusive !== true;
  const listener = network.listen({
    ...endpoint,
    isShared: isClusterShared || options.reusePort === true,
    portGroup: isClusterShared ? `${endpoint.address} ${endpoint.port}` : undefined,
    accept: (connection) => dispatch(() => accept(server, context, connection)),
  });
  const handle: Handle = { keepsAlive: () => !server._unref, closeResource: () => network.unbind(listener) };
  handles.add(handle);
  if (endpoint.port === NO_PORT) server._pipeName = endpoint.address;
  const getsockname = (out: object): number => {
    Object.assign(out, toAddressInfo(listener));
    return 0;
  };
  server._handle = {
    ...(endpoint.port !== NO_PORT && { getsockname }),
    close: () => {
      handle.closeResource();
      handles.delete(handle);
    },
    ref: () => {},
    unref: () => {},
  };
  onListening?.(server, listener);
}

function accept(server: Server, context: Context, connection: Connection): void {
  const { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay: delaySeconds = 0 } = server;
  if (server._connections >= server.maxConnections) {
    const [local, remote] = [toAddressInfo(connection.local), toAddressInfo(connection.remote)];
    connection.close();
    return void server.emit('drop', {
      ...{ localAddress: local.address, localPort: local.port, localFamily: local.family },
      ...{ remoteAddress: remote.address, remotePort: remote.port, remoteFamily: remote.family },
    });
  }
  const options = { allowHalfOpen, highWaterMark, keepAlive, keepAliveInitialDelay: delaySeconds * 1_000 };
  const socket = Object.assign(new Socket(context, options), { server, _server: server });
  socket.attach(connection);
  if (server.pauseOnConnect) {
    socket.pause();
    connection.isReading = false;
  }
  server._connections++;
  // Node removes a socket from its server in `_destroy`, before the `close` event.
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
 * Creates a subclass of one of Node's server classes. Like the original, it supports calls without `new` and
 * `Server.call(this)`. `initialize` sets up each new server from the constructor's arguments.
 */
export function createServerClass<ServerType extends net.Server>(
  RealServer: new () => ServerType,
  context: Context,
  initialize = (server: ServerType, args: readonly unknown[]): void => void Reflect.apply(RealServer, server, args),
): ServerClass<ServerType> {
  function Server(this: ServerType | undefined, ...args: readonly unknown[]): ServerType {
    const server = Object.prototype.isPrototypeOf.call(Server.prototype, this as ServerType)
      ? (this as ServerType)
      : Object.create(Server.prototype);
    initialize(server, args);
    return server;
  }
  Object.setPrototypeOf(Server.prototype, RealServer.prototype);
  Server.prototype.listen = createListen(context);
  return Server as unknown as ServerClass<ServerType>;
}

/** Makes `instanceof Class` true for all instances of `Base`. Subclasses of `Class` are not affected. */
export function matchInstancesOf<Class extends object>(
  Class: Class,
  Base: abstract new (...args: never[]) => object,
): Class {
  const { prototype } = Class as { prototype?: object };
  function hasInstance(this: { prototype: object }, value: object): boolean {
    return this.prototype === prototype
      ? value instanceof Base
      : Object.prototype.isPrototypeOf.call(this.prototype, value);
  }
  return Object.defineProperty(Class, Symbol.hasInstance, { value: hasInstance });
}

/** Returns the simulated `node:net`. */
export function createNetModule(context: Context): Record<string, unknown> {
  const ProcessSocket = class extends Socket {
    constructor(options?: SocketOptions) {
      super(context, options);
    }
  };
  const CallableSocket = makeCallable(
    matchInstancesOf(Object.defineProperty(ProcessSocket, 'name', { value: 'Socket' }), Socket),
  );
  const Server = matchInstancesOf(createServerClass(net.Server, context), net.Server);
  const connect = (...args: readonly unknown[]): Socket =>
    connectSocket(new ProcessSocket(parseConnectArguments(args)), args);
  const { isIP, isIPv4, isIPv6, BlockList, SocketAddress } = net;
  return {
    ...{ isIP, isIPv4, isIPv6, BlockList, SocketAddress, Server, connect },
    Socket: CallableSocket,
    Stream: CallableSocket,
    createConnection: connect,
    createServer: (...args: readonly unknown[]) => new Server(...args),
    getDefaultAutoSelectFamily: () => true,
    getDefaultAutoSelectFamilyAttemptTimeout: () => 250,
  };
}
