/** Reports whole HTTP/1 messages. Programs use Node's own HTTP, which publishes them on diagnostics channels. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { EventEmitter } from 'node:events';
import type { ClientRequest, IncomingMessage, OutgoingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { CallSite, Task, Tracer } from './tracer.ts';

/** A request that a member has started, and its response so far. */
interface Exchange {
  /** The client's end of the connection, once it is open. A socket forgets that when the client gives up. */
  from: { readonly address: string | undefined; readonly port: number | undefined } | null;
  readonly callSite: CallSite;
  readonly line: string;
  readonly asked: Message;
  answer: Message | null;
}

/** A request or response that is being written. */
interface Message {
  readonly body: () => Uint8Array;
  /** Reports the message unless it was reported before, and returns the number of that action. */
  readonly report: () => number;
}

/** Returns a function that stops watching. */
export function watchHttp(tracer: Tracer): () => void {
  /** The requests that no server has received yet. */
  const underway: Exchange[] = [];
  const listeners = {
    'http.client.request.created': (message: unknown) => {
      const callSite = tracer.callSite();
      if (callSite !== null)
        underway.push(onSending(tracer, callSite, (message as { request: ClientRequest }).request));
    },
    'http.server.request.start': (message: unknown) => {
      const { request, response } = message as { request: IncomingMessage; response: ServerResponse };
      const callSite = tracer.callSite();
      if (callSite !== null) onReceived(tracer, callSite, request, response, take(underway, request, callSite));
    },
  };
  for (const [name, listener] of Object.entries(listeners)) subscribe(name, listener);
  return () => {
    for (const [name, listener] of Object.entries(listeners)) unsubscribe(name, listener);
  };
}

function onSending(tracer: Tracer, callSite: CallSite, request: ClientRequest): Exchange {
  const line = `${request.method} ${request.path}`;
  const peer = String(request.getHeader('host') ?? request.host);
  const asked = written(request, (data) =>
    tracer.report(callSite, { type: 'request', action: 'send', peer, line, data }, { isFollowed: true }),
  );
  const exchange: Exchange = { from: null, callSite, line, asked, answer: null };
  const received = { type: 'response', action: 'receive', peer, line } as const;
  let isOver = false;
  const onError = ({ code, name }: { readonly code?: unknown; readonly name?: unknown }): void => {
    if (isOver) return;
    isOver = true;
    asked.report();
    tracer.report(callSite, {
      ...received,
      status: 0,
      data: '',
      error: String(typeof code === 'string' ? code : name),
    });
  };
  const onResponse = ({ statusCode: status = 0 }: IncomingMessage, data: Uint8Array | string): void => {
    // If the server is not Node's own, only its answer shows that the request has arrived.
    tracer.report(callSite, { ...received, status, data }, { sent: (exchange.answer ?? asked).report() });
  };
  // The event `error` comes only after the program has gone on.
  before(request, 'destroy', (error) => error && onError(error));
  around(request, (event, value, emit) => {
    const [socket, response] = [value as Socket, value as IncomingMessage];
    const onOpen = (): void => {
      exchange.from = { address: socket.localAddress, port: socket.localPort };
    };
    if (event === 'socket' && socket.connecting) socket.once('connect', onOpen);
    else if (event === 'socket') onOpen();
    else if (event === 'error') onError(Object(value));
    else if (event === 'upgrade') onResponse(response, '');
    else if (event === 'response') onArrival(response, callSite.task, (data) => onResponse(response, data));
    isOver ||= event === 'upgrade' || event === 'response';
    return tracer.tasks.run(callSite.task, emit);
  });
  return exchange;
}

function onReceived(
  tracer: Tracer,
  { incarnation }: CallSite,
  request: IncomingMessage,
  response: ServerResponse,
  exchange: Exchange | undefined,
): void {
  const line = `${request.method} ${request.url}`;
  const from = exchange?.callSite;
  const peer =
    from?.task.byClient === true ? 'the client' : (from?.incarnation.name ?? String(request.socket.remoteAddress));
  const task = tracer.newTask(from?.task.operation);
  onArrival(request, task, (body) => {
    const deed = { type: 'request', action: 'receive', peer, line, data: exchange?.asked.body() ?? body } as const;
    tracer.report({ incarnation, task, lines: [] }, deed, { sent: exchange?.asked.report() });
  });
  // Node calls the program's handler next, and the listeners for the body later.
  tracer.tasks.enterWith(task);
  around(request, (_event, _value, emit) => tracer.tasks.run(task, emit));
  const answer = written(response, (body) => {
    // The program may respond from another task's context.
    const { lines = [] } = tracer.callSite() ?? {};
    const status = response.statusCode;
    return tracer.report(
      { incarnation, task, lines },
      { type: 'response', action: 'send', peer, line, status, data: body },
      { isFollowed: exchange !== undefined },
    );
  });
  if (exchange !== undefined) exchange.answer = answer;
}

/** Finds the request that has arrived, by the port from which it came. */
function take(
  underway: Exchange[],
  { method, url, socket }: IncomingMessage,
  { incarnation }: CallSite,
): Exchange | undefined {
  const isLocal = /^(?:::ffff:)?127\.|^::1$/.test(socket.remoteAddress ?? '');
  const at = underway.findLastIndex(({ line, from, callSite }) => {
    const isFromThere = isLocal
      ? callSite.incarnation === incarnation
      : socket.remoteAddress?.endsWith(String(from?.address));
    return line === `${method} ${url}` && from?.port === socket.remotePort && isFromThere === true;
  });
  return at < 0 ? undefined : underway.splice(at, 1)[0];
}

/** Calls `report` once: when the whole message has arrived, or before the task does anything else. */
function onArrival(message: IncomingMessage, task: Task, report: (body: Uint8Array) => void): void {
  const chunks: Uint8Array[] = [];
  let isTold = false;
  const tellOnce = (rest = '…'): void => {
    if (isTold) return;
    isTold = true;
    report(Buffer.concat([...chunks, Buffer.from(rest)]));
  };
  const { 'content-length': length, 'transfer-encoding': encoding } = message.headers;
  const isEmptyRequest = Boolean(message.method) && encoding === undefined && Number(length ?? 0) === 0;
  if (isEmptyRequest) return tellOnce('');
  task.arriving.push(tellOnce);
  before(message, 'push', (chunk) => {
    if (chunk === null) tellOnce('');
    else if (!isTold) chunks.push(Uint8Array.from(chunk as Uint8Array));
  });
}

/** Collects the body of a message, and reports the message when it ends. */
function written(message: OutgoingMessage, report: (body: Uint8Array) => number): Message {
  const chunks: Uint8Array[] = [];
  let number: number | null = null;
  const told: Message = { body: () => Buffer.concat(chunks), report: () => (number ??= report(told.body())) };
  const collect = (chunk: unknown, encoding: unknown): void => {
    const known = Buffer.isEncoding(String(encoding)) ? (encoding as BufferEncoding) : 'utf8';
    if (chunk instanceof Uint8Array) chunks.push(Uint8Array.from(chunk));
    else if (typeof chunk === 'string') chunks.push(Buffer.from(chunk, known));
  };
  before(message, 'write', collect);
  before(message, 'end', (chunk, encoding) => {
    collect(chunk, encoding);
    told.report();
  });
  return told;
}

/**
 * Passes the arguments of each call of a method to `look`. The method is looked up late, because Express replaces
 * prototypes.
 */
function before(target: object, name: string, look: (...args: unknown[]) => unknown): void {
  const value = (...args: unknown[]): unknown => {
    look(...args);
    return Reflect.apply(Object.getPrototypeOf(target)[name], target, args);
  };
  Object.defineProperty(target, name, { value, configurable: true, writable: true });
}

/** Lets `wrap` see each event of an emitter. `wrap` must call `emit`, and return its result. */
function around(emitter: EventEmitter, wrap: (event: unknown, value: unknown, emit: () => boolean) => boolean): void {
  const value = (...args: unknown[]): boolean =>
    wrap(args[0], args[1], () => Reflect.apply(Object.getPrototypeOf(emitter).emit, emitter, args));
  Object.defineProperty(emitter, 'emit', { value, configurable: true, writable: true });
}
