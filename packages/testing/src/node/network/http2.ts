import * as http from 'node:http';
import * as http2 from 'node:http2';
import { setImmediate } from 'node:timers/promises';
import { type Context, createDispatcher, findCallback, findOptions } from './context.ts';
import { reportGrpcCall } from './grpc-reports.ts';
import { createResponseClass, formatHttpDate, getInternalField, trackConnections } from './http.ts';
import { createListen } from './server.ts';
import { connectSocket, Socket } from './socket.ts';
import { connectTls, enableTls, TLSSocket, type TlsOptions } from './tls.ts';

/** Returns the simulated `node:http2`: Node's own client and server on simulated connections. */
export function createHttp2Module(context: Context): Record<string, unknown> {
  const connect = (authority: string | URL, ...args: readonly unknown[]): http2.ClientHttp2Session => {
    context.network.hasHttp2 = true;
    const { protocol, hostname, port } = typeof authority === 'string' ? new URL(authority) : authority;
    const userOptions = findOptions<TlsOptions>(args);
    const target = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: port || (protocol === 'http:' ? 80 : 443),
      ...userOptions,
    };
    const createConnection = (): Socket =>
      protocol === 'http:'
        ? connectSocket(new Socket(context, target), [target])
        : connectTls(context, { servername: hostname, ...target, ALPNProtocols: ['h2'] });
    const options = { createConnection, ...userOptions } as http2.ClientSessionOptions;
    const session = http2.connect(authority, options, findCallback(args));
    const request = session.request.bind(session);
    const { hostNames } = context.network;
    const isQuiet = hostNames.findMembers(hostname).some((member) => hostNames.isQuiet(member));
    session.request = (...requestArgs) => {
      const stream = withVirtualTimeout(request(...requestArgs), context);
      const path = String(stream.sentHeaders[':path']);
      const report = isQuiet && !context.network.isHiddenCall(path) ? context.host.createCallSiteReporter() : null;
      if (report !== null) reportGrpcCall(stream, hostname, path, report);
      return stream;
    };
    return adaptSession(session, context);
  };
  const adaptServer = <Server extends http2.Http2Server | http2.Http2SecureServer>(server: Server): Server => {
    context.network.hasHttp2 = true;
    (server as http2.Http2Server).prependListener('stream', (stream: http2.ServerHttp2Stream) =>
      addDateHeader(withVirtualTimeout(stream, context), context),
    );
    (server as http2.Http2Server).prependListener('session', (session) => adaptSession(session, context));
    return Object.assign(server, { listen: createListen(context) });
  };
  const createSecureServer = (...args: readonly unknown[]): http2.Http2SecureServer => {
    const options = findOptions<http2.SecureServerOptions>(args);
    // Withhold the keys and certificates from Node, because in the simulator they may not be valid.
    const optionsWithoutKeys = Object.entries(options).filter(
      ([name]) => !/^(?:ca|cert|crl|dhparam|key|passphrase|pfx)$/.test(name),
    );
    const ServerResponse = createResponseClass(http.ServerResponse, context);
    const responseOptions = { Http1ServerResponse: ServerResponse, http1Options: { ServerResponse } };
    const server = http2.createSecureServer(
      { ...responseOptions, ...Object.fromEntries(optionsWithoutKeys) } as object,
      findCallback<() => void>(args),
    );
    enableTls(server, context, {
      ...options,
      ALPNProtocols: options.allowHTTP1 ? ['h2', 'http/1.1'] : ['h2'],
    } as TlsOptions);
    if (options.allowHTTP1) trackConnections(server, context);
    return adaptServer(server);
  };
  const { Http2ServerRequest, Http2ServerResponse, getDefaultSettings, getPackedSettings, getUnpackedSettings } = http2;
  return {
    ...{ Http2ServerRequest, Http2ServerResponse, getDefaultSettings, getPackedSettings, getUnpackedSettings },
    connect,
    createSecureServer,
    createServer: (...args: readonly unknown[]) =>
      adaptServer(Reflect.apply(http2.createServer, null, args) as http2.Http2Server),
  };
}

/** Node closes a session in several steps, each in an event-loop iteration of its own. */
const CLOSE_ITERATIONS = 8;
const SOCKET_PROPERTIES = ['localAddress', 'localPort', 'remoteAddress', 'remoteFamily', 'remotePort', 'servername'];
const SESSION_PROPERTIES = ['alpnProtocol', 'encrypted'];

/**
 * Makes a session use the simulated socket's addresses and idle timeout. Node wraps a custom socket in an object
 * without addresses, and would measure idle time with the real clock.
 */
function adaptSession<Session extends http2.Http2Session>(session: Session, { host }: Context): Session {
  host.afterRun(() => releaseSession(session));
  const wrapper = getInternalField<{ readonly stream?: unknown }>(session, 'socket');
  const socket = wrapper?.stream;
  if (!(socket instanceof Socket)) return session;
  const forward = (target: object | undefined, name: string): unknown =>
    Object.defineProperty(target, name, { get: () => Reflect.get(socket, name), set: () => {}, configurable: true });
  for (const name of [...SOCKET_PROPERTIES, ...SESSION_PROPERTIES]) forward(wrapper, name);
  if (socket instanceof TLSSocket) for (const name of SESSION_PROPERTIES) forward(session, name);
  Object.assign(wrapper as object, { ref: () => socket.ref(), unref: () => socket.unref() });
  // On the server side, the session may already have a timeout on the real clock. Move it to the simulated socket.
  const { timeout = 0 } = session as { readonly timeout?: number };
  if (timeout > 0) session.setTimeout(0);
  socket.setTimeout(timeout).on('timeout', () => session.emit('timeout'));
  session.setTimeout = (ms, onTimeout) => {
    if (onTimeout !== undefined) session[ms === 0 ? 'off' : 'once']('timeout', onTimeout);
    socket.setTimeout(ms);
    return session;
  };
  return session;
}

/**
 * Lets the garbage collector take a session, and the simulation that it refers to. Node's native code holds each stream
 * until it is destroyed, and for ever holds a session whose settings were not acknowledged.
 */
async function releaseSession(session: http2.Http2Session): Promise<void> {
  session.destroy();
  for (let i = 0; i < CLOSE_ITERATIONS; i++) await setImmediate();
  for (const key of Reflect.ownKeys(session)) Reflect.deleteProperty(session, key);
}

/** Makes a stream's `setTimeout` use the member's clock. Reads and writes restart the timer. */
function withVirtualTimeout<Stream extends http2.Http2Stream>(stream: Stream, context: Context): Stream {
  let idleMs: number | null = null;
  let cancelTimer = (): void => {};
  const restartTimer = (): void => {
    cancelTimer();
    if (!idleMs || stream.destroyed) return;
    const dispatch = createDispatcher(context);
    cancelTimer = context.host.setTimer(
      1_000 * Math.ceil(idleMs),
      () => dispatch(() => stream.emit('timeout')),
      () => false,
    );
  };
  stream.setTimeout = (ms, onTimeout) => {
    if (onTimeout !== undefined) stream[ms === 0 ? 'off' : 'once']('timeout', onTimeout);
    for (const name of idleMs === null ? (['push', 'write'] as const) : []) {
      const original = stream[name];
      stream[name] = (...args: readonly unknown[]): boolean => {
        restartTimer();
        return Reflect.apply(original, stream, args);
      };
    }
    if (idleMs === null) stream.once('close', restartTimer);
    idleMs = ms;
    restartTimer();
    return stream;
  };
  return stream;
}

/** Sets a response's `Date` header from the member's clock; Node would use the real time. */
function addDateHeader(stream: http2.ServerHttp2Stream, context: Context): void {
  const respond = stream.respond.bind(stream);
  stream.respond = (headers = {}, options: http2.ServerStreamResponseOptions & { sendDate?: boolean } = {}) => {
    const isList = Array.isArray(headers);
    const names = isList ? headers.filter((_, index) => index % 2 === 0) : Object.keys(headers);
    if (options.sendDate === false || names.some((name) => /^date$/i.test(name))) return respond(headers, options);
    const headersWithDate = isList
      ? [...headers, 'date', formatHttpDate(context)]
      : { ...(headers as object), date: formatHttpDate(context) };
    respond(headersWithDate as http2.OutgoingHttpHeaders, options);
  };
}
