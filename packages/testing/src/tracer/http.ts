/** Reports complete HTTP/1 messages to the tracer, by subscribing to the diagnostics channels of `node:http`. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { EventEmitter } from 'node:events';
import type { ClientRequest, IncomingMessage, OutgoingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { CallSite, Task, Tracer } from './tracer.ts';

/** A request that a member has started, and its response so far. */
interface Exchange {
  /**
   * The client's address and port, once connected. They are saved here because an aborted socket no longer has them.
   */
  clientAddress: { readonly address: string | undefined; readonly port: number | undefined } | null;
  readonly callSite: CallSite;
  /** The request's method and path. */
  readonly requestLine: string;
  readonly request: TrackedMessage;
  response: TrackedMessage | null;
}

/** A request or response that is being written. */
interface TrackedMessage {
  readonly body: () => Uint8Array;
  /** Reports the message if it has not been reported yet, and returns the number of its action in the trace. */
  readonly report: () => number;
}

/** Subscribes to HTTP messages. Returns a function that unsubscribes. */
export function watchHttp(tracer: Tracer): () => void {
  /** The requests that no server has received yet. */
  const inFlight: Exchange[] = [];
  const listeners = {
    'http.client.request.created': (message: unknown) => {
      const callSite = tracer.captureCallSite();
      if (callSite !== null)
        inFlight.push(traceClientRequest(tracer, callSite, (message as { request: ClientRequest }).request));
    },
    'http.server.request.start': (message: unknown) => {
      const { request, response } = message as { request: IncomingMessage; response: ServerResponse };
      const callSite = tracer.captureCallSite();
      if (callSite !== null)
        traceServerRequest(tracer, callSite, request, response, takeMatchingRequest(inFlight, request, callSite));
    },
  };
  for (const [name, listener] of Object.entries(listeners)) subscribe(name, listener);
  return () => {
    for (const [name, listener] of Object.entries(listeners)) unsubscribe(name, listener);
  };
}

function traceClientRequest(tracer: Tracer, callSite: CallSite, request: ClientRequest): Exchange {
  const requestLine = `${request.method} ${request.path}`;
  const peer = String(request.getHeader('host') ?? request.host);
  const outgoingRequest = trackOutgoing(request, (data) =>
    tracer.report(callSite, { type: 'request', action: 'send', peer, line: requestLine, data }, { isFollowed: true }),
  );
  const exchange: Exchange = { clientAddress: null, callSite, requestLine, request: outgoingRequest, response: null };
  const receiveAction = { type: 'response', action: 'receive', peer, line: requestLine } as const;
  let isFinished = false;
  const onError = ({ code, name }: { readonly code?: unknown; readonly name?: unknown }): void => {
    if (isFinished) return;
    isFinished = true;
    outgoingRequest.report();
    tracer.report(callSite, {
      ...receiveAction,
      status: 0,
      data: '',
      error: String(typeof code === 'string' ? code : name),
    });
  };
  const onResponse = ({ statusCode: status = 0 }: IncomingMessage, data: Uint8Array | string): void => {
    // A server that does not use `node:http` reports nothing. The response is then linked to the request instead,
    // which shows that the request arrived.
    tracer.report(
      callSite,
      { ...receiveAction, status, data },
      { sent: (exchange.response ?? outgoingRequest).report() },
    );
  };
  // Report the error in `destroy`. The `error` event comes too late, after the program's next actions.
  interceptMethod(request, 'destroy', (error) => error && onError(error));
  interceptEvents(request, (event, value, emit) => {
    const [socket, response] = [value as Socket, value as IncomingMessage];
    const onOpen = (): void => {
      exchange.clientAddress = { address: socket.localAddress, port: socket.localPort };
    };
    if (event === 'socket' && socket.connecting) socket.once('connect', onOpen);
    else if (event === 'socket') onOpen();
    else if (event === 'error') onError(Object(value));
    else if (event === 'upgrade') onResponse(response, '');
    else if (event === 'response') reportOnArrival(response, callSite.task, (data) => onResponse(response, data));
    isFinished ||= event === 'upgrade' || event === 'response';
    return tracer.tasks.run(callSite.task, emit);
  });
  return exchange;
}

function traceServerRequest(
  tracer: Tracer,
  { incarnation }: CallSite,
  request: IncomingMessage,
  response: ServerResponse,
  exchange: Exchange | undefined,
): void {
  const line = `${request.method} ${request.url}`;
  const senderSite = exchange?.callSite;
  const peer =
    senderSite?.task.isClientCode === true
      ? 'the client'
      : (senderSite?.incarnation.name ?? String(request.socket.remoteAddress));
  const task = tracer.newTask(senderSite?.task.operation);
  reportOnArrival(request, task, (body) => {
    const action = { type: 'request', action: 'receive', peer, line, data: exchange?.request.body() ?? body } as const;
    tracer.report({ incarnation, task, lines: [] }, action, { sent: exchange?.request.report() });
  });
  // After this function returns, Node calls the program's request handler, and later its body listeners. All of them
  // must run in this task.
  tracer.tasks.enterWith(task);
  interceptEvents(request, (_event, _value, emit) => tracer.tasks.run(task, emit));
  const outgoingResponse = trackOutgoing(response, (body) => {
    // The program may respond from another task's context.
    const { lines = [] } = tracer.captureCallSite() ?? {};
    const status = response.statusCode;
    return tracer.report(
      { incarnation, task, lines },
      { type: 'response', action: 'send', peer, line, status, data: body },
      { isFollowed: exchange !== undefined },
    );
  });
  if (exchange !== undefined) exchange.response = outgoingResponse;
}

/** Removes and returns the in-flight exchange whose source port matches the incoming request. */
function takeMatchingRequest(
  inFlight: Exchange[],
  { method, url, socket }: IncomingMessage,
  { incarnation }: CallSite,
): Exchange | undefined {
  const isLocal = /^(?:::ffff:)?127\.|^::1$/.test(socket.remoteAddress ?? '');
  const index = inFlight.findLastIndex(({ requestLine, clientAddress, callSite }) => {
    const isSameSource = isLocal
      ? callSite.incarnation === incarnation
      : socket.remoteAddress?.endsWith(String(clientAddress?.address));
    return requestLine === `${method} ${url}` && clientAddress?.port === socket.remotePort && isSameSource === true;
  });
  return index < 0 ? undefined : inFlight.splice(index, 1)[0];
}

/**
 * Calls `report` exactly once: when the whole message has arrived, or just before the task's next action, whichever
 * comes first.
 */
function reportOnArrival(message: IncomingMessage, task: Task, report: (body: Uint8Array) => void): void {
  const chunks: Uint8Array[] = [];
  let isReported = false;
  const reportOnce = (suffix = '…'): void => {
    if (isReported) return;
    isReported = true;
    report(Buffer.concat([...chunks, Buffer.from(suffix)]));
  };
  const { 'content-length': length, 'transfer-encoding': encoding } = message.headers;
  const isEmptyRequest = Boolean(message.method) && encoding === undefined && Number(length ?? 0) === 0;
  if (isEmptyRequest) return reportOnce('');
  task.pendingArrivalReports.push(reportOnce);
  interceptMethod(message, 'push', (chunk) => {
    if (chunk === null) reportOnce('');
    else if (!isReported) chunks.push(Uint8Array.from(chunk as Uint8Array));
  });
}

/** Collects the body of a message, and reports the message when it ends. */
function trackOutgoing(message: OutgoingMessage, report: (body: Uint8Array) => number): TrackedMessage {
  const chunks: Uint8Array[] = [];
  let actionNumber: number | null = null;
  const trackedMessage: TrackedMessage = {
    body: () => Buffer.concat(chunks),
    report: () => (actionNumber ??= report(trackedMessage.body())),
  };
  const collect = (chunk: unknown, encoding: unknown): void => {
    const validEncoding = Buffer.isEncoding(String(encoding)) ? (encoding as BufferEncoding) : 'utf8';
    if (chunk instanceof Uint8Array) chunks.push(Uint8Array.from(chunk));
    else if (typeof chunk === 'string') chunks.push(Buffer.from(chunk, validEncoding));
  };
  interceptMethod(message, 'write', collect);
  interceptMethod(message, 'end', (chunk, encoding) => {
    collect(chunk, encoding);
    trackedMessage.report();
  });
  return trackedMessage;
}

/**
 * Before each call of a method, passes its arguments to `observe`. The original method is looked up at call time,
 * because Express replaces prototypes.
 */
function interceptMethod(target: object, name: string, observe: (...args: unknown[]) => unknown): void {
  const value = (...args: unknown[]): unknown => {
    observe(...args);
    return Reflect.apply(Object.getPrototypeOf(target)[name], target, args);
  };
  Object.defineProperty(target, name, { value, configurable: true, writable: true });
}

/** Routes each event of an emitter through `wrap`, which must call `emit` and return its result. */
function interceptEvents(
  emitter: EventEmitter,
  wrap: (event: unknown, value: unknown, emit: () => boolean) => boolean,
): void {
  const value = (...args: unknown[]): boolean =>
    wrap(args[0], args[1], () => Reflect.apply(Object.getPrototypeOf(emitter).emit, emitter, args));
  Object.defineProperty(emitter, 'emit', { value, configurable: true, writable: true });
}
