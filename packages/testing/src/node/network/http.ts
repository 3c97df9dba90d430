/** `node:http` and `node:https`: Node's own client and server on simulated connections. */
import * as http from 'node:http';
import type { Server as NetServer } from 'node:net';
import { urlToHttpOptions } from 'node:url';
import { nodeError } from '../errors.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { type Context, findCallback, findOptions } from './context.ts';
import { rejectUnsupportedOptions } from './error.ts';
import { createServerClass, matchInstancesOf } from './server.ts';
import { connectSocket, Socket } from './socket.ts';
import { connectTls, enableTls, type TlsOptions } from './tls.ts';

export type Scheme = 'http' | 'https';
type AgentClass = new (options?: http.AgentOptions) => http.Agent;
type OnResponse = (response: http.IncomingMessage) => void;

/** The exports of `node:http` that do no I/O themselves. */
const PURE_EXPORTS = Object.fromEntries(
  [
    ...['IncomingMessage', 'OutgoingMessage', 'ServerResponse', 'websocketMask', 'websocketUnmask'],
    ...['isValidHeaderName', 'isValidHeaderValue', 'validateHeaderName', 'validateHeaderValue'],
  ].map((name) => [name, Reflect.get(http, name)]),
);

/**
 * Creates an `Agent` class that opens simulated connections. It is a constructor function instead of a `class`, because
 * older packages inherit from it with `Agent.call(this)`.
 */
export function createAgentClass(context: Context, scheme: Scheme): AgentClass {
  function Agent(this: object | undefined, options: http.AgentOptions = {}): object {
    rejectUnsupportedOptions('an agent', options, { proxyEnv: 'the simulated network has no proxies' });
    const agent = this instanceof http.Agent ? this : Object.create(Agent.prototype);
    Reflect.apply(http.Agent, agent, [options]);
    return Object.assign(agent, scheme === 'https' && { defaultPort: 443, protocol: 'https:' });
  }
  Object.setPrototypeOf(Agent.prototype, http.Agent.prototype);
  Agent.prototype.createConnection = (options: TlsOptions): Socket =>
    scheme === 'https' ? connectTls(context, options) : connectSocket(new Socket(context, options), [options]);
  return (scheme === 'http' ? matchInstancesOf(Agent, http.Agent) : Agent) as unknown as AgentClass;
}

/** Returns the simulated `node:http` or `node:https`. */
export function createHttpModule(context: Context, scheme: Scheme): Exports {
  const Agent = createAgentClass(context, scheme);
  const parseRequestArguments = (args: readonly unknown[]): [http.RequestOptions, OnResponse | undefined] => {
    const [first, ...rest] = args;
    const isUrl = typeof first === 'string' || first instanceof URL;
    const options = isUrl
      ? { ...urlToHttpOptions(first instanceof URL ? first : new URL(first)), ...findOptions(rest) }
      : findOptions(args);
    // A program may have replaced the global agent.
    return [{ ...options, _defaultAgent: exports['globalAgent'] as http.Agent }, findCallback<OnResponse>(args)];
  };
  class ClientRequest extends http.ClientRequest {
    constructor(...args: readonly unknown[]) {
      super(...parseRequestArguments(args));
    }
  }
  const Server = createServerClass(http.Server, context, (server, args) => {
    const options = findOptions<http.ServerOptions & TlsOptions>(args);
    const ServerResponse = createResponseClass(options.ServerResponse ?? http.ServerResponse, context);
    Reflect.apply(http.Server, server, [{ ...options, ServerResponse }, findCallback(args)]);
    trackConnections(server, context);
    if (scheme === 'http') return;
    const listeners = enableTls(server, context, { ALPNProtocols: ['http/1.1'], ...options });
    for (const listener of listeners) server.on('secureConnection', listener);
    server.on('tlsClientError', (error, socket) => server.emit('clientError', error, socket) || socket.destroy());
  });
  const exports = withStubs(`node:${scheme}`, {
    ...(scheme === 'http' && PURE_EXPORTS),
    ...(scheme === 'http' && { ClientRequest: matchInstancesOf(ClientRequest, http.ClientRequest) }),
    Agent,
    Server,
    globalAgent: new Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5_000 }),
    createServer: (...args: readonly unknown[]) => new Server(...args),
    request: (...args: readonly unknown[]) => http.request(...parseRequestArguments(args)),
    get: (...args: readonly unknown[]) => http.request(...parseRequestArguments(args)).end(),
  });
  return exports;
}

let cachedDate = { second: Number.NaN, text: '' };

export function formatHttpDate({ host }: Context): string {
  const second = Math.floor(host.wallMs() / 1_000);
  if (second !== cachedDate.second) cachedDate = { second, text: new Date(1_000 * second).toUTCString() };
  return cachedDate.text;
}

interface ResponseInternals {
  sendDate: boolean;
  _header: string;
  _storeHeader(firstLine: string, headers: object | null): void;
}

/**
 * Creates a response class whose `Date` header uses the member's clock instead of the real time. The override is set on
 * each instance, because Express replaces the prototype of responses.
 */
export function createResponseClass(Base: new (...args: never[]) => object, context: Context): unknown {
  function storeHeader(this: ResponseInternals, firstLine: string, headers: object | null): void {
    const { sendDate } = this;
    const headerNames = Array.isArray(headers)
      ? headers.flat().filter((_, index) => index % 2 === 0)
      : Object.keys(headers ?? {});
    (Base.prototype as ResponseInternals)._storeHeader.call(this, firstLine, headers);
    if (!sendDate || headerNames.some((name) => /^date$/i.test(name))) return;
    this._header = this._header.replace(/\r\nDate: [^\r]*/, `\r\nDate: ${formatHttpDate(context)}`);
  }
  return function ServerResponse(...args: never[]): object {
    return Object.defineProperty(new Base(...args), '_storeHeader', { value: storeHeader });
  };
}

/** Node's HTTP parser for one connection. `incoming` is the latest request whose headers are complete. */
interface Parser {
  readonly socket: Socket;
  readonly incoming: http.IncomingMessage | null;
}

/** Reads one of Node's internal symbol-keyed fields, by the suffix of the symbol's description. */
export function getInternalField<Value>(owner: object, suffix: string): Value | undefined {
  const symbol = Object.getOwnPropertySymbols(owner).find(({ description }) => description?.endsWith(suffix));
  return symbol && Reflect.get(owner, symbol);
}

/** Node's native list of a server's connections. */
type ConnectionsList = Record<'all' | 'idle' | 'active', () => Parser[]>;

/** Makes Node's tracking of an HTTP/1 server's connections deterministic. */
export function trackConnections(server: NetServer, context: Context): void {
  orderConnections(server);
  enforceTimeouts(server, context);
}

/**
 * Lists connections in the order in which they were accepted. Node orders them by memory address or by real time, and
 * closes them in that order.
 */
function orderConnections(server: NetServer): void {
  const ranks = new WeakMap<object, number>();
  let acceptedCount = 0;
  const getRank = ({ socket }: Parser): number => ranks.get(socket) ?? 0;
  for (const event of ['connection', 'secureConnection'])
    server.on(event, (socket: Socket) => ranks.set(socket, ++acceptedCount));
  // Node creates the list in its own listener, which runs first.
  server.on('listening', () => {
    const list = getInternalField<ConnectionsList>(server, '.connections');
    if (list === undefined) return;
    const native: ConnectionsList = Object.getPrototypeOf(list);
    for (const name of ['all', 'idle', 'active'] as const)
      list[name] = () => native[name].call(list).sort((a, b) => getRank(a) - getRank(b));
  });
}

/**
 * Enforces `headersTimeout` and `requestTimeout` with a periodic check in virtual time. This replaces Node's own check,
 * which runs in real time and would keep the server in memory. A request is timed from the first check after its
 * arrival, so the timeout may fire one interval late.
 */
function enforceTimeouts(netServer: NetServer, { host }: Context): void {
  const server = netServer as http.Server & { readonly connectionsCheckingInterval?: number };
  let requestStarts = new Map<Socket, { readonly sinceUs: number; readonly bytesWritten: number }>();
  let cancelTimer = (): void => {};
  const check = (): void => {
    cancelTimer = host.setTimer(1_000 * (server.connectionsCheckingInterval ?? 30_000), check, () => false);
    const previousStarts = requestStarts;
    requestStarts = new Map();
    for (const { socket, incoming } of getInternalField<ConnectionsList>(server, '.connections')?.active() ?? []) {
      const previousStart = previousStarts.get(socket);
      const hasHeaders = incoming?.complete === false;
      // If the socket has written a response since the last check, this may be a new request.
      const isSameRequest = previousStart !== undefined && previousStart.bytesWritten === socket.bytesWritten;
      const sinceUs = isSameRequest ? previousStart.sinceUs : host.nowUs();
      requestStarts.set(socket, { sinceUs, bytesWritten: socket.bytesWritten });
      const limitMs = (!hasHeaders && server.headersTimeout) || server.requestTimeout;
      if (limitMs > 0 && host.nowUs() - sinceUs >= 1_000 * limitMs) {
        socket.emit('error', nodeError('ERR_HTTP_REQUEST_TIMEOUT', 'Request timeout'));
      }
    }
  };
  server.on('listening', () => {
    clearInterval(getInternalField<NodeJS.Timeout>(server, 'CheckingInterval'));
    cancelTimer();
    check();
  });
  server.on('close', () => cancelTimer());
}
