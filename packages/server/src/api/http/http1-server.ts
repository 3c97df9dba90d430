/** Serves the HTTP/1.1 connections of one port. */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { send } from './bodies.ts';
import type { HttpRequest, HttpResponse } from './exchange.ts';

/** An `import` would load all exports of node:http, including an HTTP client. That costs each member 15 ms and 4 MB. */
const { createServer } = process.getBuiltinModule('node:http');

/**
 * The keep-alive timeout. It is long because proxies keep idle connections open, some for ten minutes. If the server
 * closed such a connection first, the proxy's next request could be lost.
 */
const KEEP_ALIVE_MS = 24 * 3_600_000;
/** Maximum number of pipelined requests on one connection. */
const MAX_PIPELINED_REQUESTS = 1_000;
const PIPELINE_LIMIT_MESSAGE = 'Too many pipelined requests on one connection. Wait for some responses first.\n';
const MAX_NEW_CONNECTIONS_PER_TURN = 16;

/** Returns a server that does not listen on a port. Pass sockets to it through `createHttp1Acceptor`. */
export function createHttp1Server(
  serve: (request: HttpRequest, response: HttpResponse) => void,
  stallTimeoutMs: number,
): Server {
  /** Pipelined requests by connection. Without these queues, node:http would run them all concurrently. */
  const queues = new WeakMap<Socket, (() => void)[]>();
  const runNext = (socket: Socket, queue: (() => void)[]): void => {
    const next = socket.destroyed ? undefined : queue.shift();
    if (next === undefined) queues.delete(socket);
    // Yield to other connections before the next request.
    else setImmediate(next);
  };
  const server = createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
    toOriginForm(request);
    const { socket } = request;
    const handleRequest = (): void => {
      // An idle stream is fine. Abort only if the client leaves output unread.
      response.setTimeout(stallTimeoutMs, () => {
        if (response.writableLength > 0) response.destroy();
      });
      serve(request, response);
    };
    const queue = queues.get(socket) ?? [];
    if (queue.length >= MAX_PIPELINED_REQUESTS) return send(response, 429, 'text/plain', PIPELINE_LIMIT_MESSAGE);
    response.once('close', () => runNext(socket, queue));
    if (queues.has(socket)) return void queue.push(handleRequest);
    queues.set(socket, queue);
    handleRequest();
  });
  // node:http starts enforcing its header and request timeouts only on this event, so emit it manually.
  server.emit('listening');
  return server;
}

/**
 * Returns a function that passes a paused socket to `server`. HTTP/1.1 clients open a connection for each concurrent
 * request. Parsing thousands of them in one iteration would keep the member from its peers for seconds.
 */
export function createHttp1Acceptor(server: Pick<Server, 'emit'>): (socket: Socket) => void {
  const waiting: Socket[] = [];
  let freeCount = MAX_NEW_CONNECTIONS_PER_TURN;
  const accept = (socket: Socket): void => {
    if (socket.destroyed) return;
    freeCount--;
    server.emit('connection', socket);
    process.nextTick(() => socket.resume());
  };
  const takeTurn = (): void => {
    for (freeCount = MAX_NEW_CONNECTIONS_PER_TURN; freeCount > 0 && waiting.length > 0;)
      accept(waiting.shift() as Socket);
    if (waiting.length > 0) setImmediate(takeTurn);
  };
  return (socket) => {
    if (freeCount > 0) accept(socket);
    else if (waiting.push(socket) === 1) setImmediate(takeTurn);
  };
}

/**
 * Rewrites an absolute-form target such as `http://host/path` to `/path`. The target's host overrides the Host header
 * (RFC 9112 §3.2.2).
 */
function toOriginForm(request: IncomingMessage): void {
  const [, host, rest = ''] = /^https?:\/\/(?:[^/?#]*@)?([^/?#@]+)([/?].*)?$/i.exec(request.url ?? '') ?? [];
  if (host === undefined) return;
  request.url = rest.startsWith('/') ? rest : `/${rest}`;
  request.headers.host = host;
}
