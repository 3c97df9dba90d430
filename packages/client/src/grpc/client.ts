import type { ClientHttp2Session, IncomingHttpHeaders } from 'node:http2';
import { connect, constants } from 'node:http2';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { AnswerReader } from './answer-reader.ts';
import { type StreamOptions, streamCall } from './client-stream.ts';
import { DETAILS_TRAILER, decodeDetails } from './details.ts';
import { frameMessage } from './frame.ts';
import { clientTiming, KeepAlive, onTooManyPings } from './keep-alive.ts';
import { ASKS_FOR_CERTIFICATE, MAY_DISTRUST, whyNotTrusted } from './reasons.ts';
import { decodeGrpcMessage, formatGrpcTimeout, GrpcCode, GrpcError } from './status.ts';

/** Turns of the event loop that it takes to read a short answer. */
const READING_TURNS = 3;
const CLOSED = 'the connection was closed';
/** With this text servers end a connection that has pinged them too often. */
const TOO_MANY_PINGS = 'too_many_pings';
/** Its answers may be long. */
const RANGE = '/etcdserverpb.KV/Range';
/** Bytes that a server may send before the client confirms that it has read them: per stream, and per connection. */
const STREAM_WINDOW_BYTES = 1024 * 1024;
const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024;
/**
 * Part of an answer that is read in one turn of the event loop. Decoding it takes a few milliseconds if the pairs are
 * small. Node would read up to 2 MB, and the program's other calls would wait.
 */
const TURN_BYTES = 128 * 1024;
/** In MB. By default node:http2 refuses answers while 10 MB of others are unread. */
const MAX_SESSION_MEMORY = 2 ** 32 - 1;

/** The server closed the connection during the handshake, and gave no reason. */
class ClosedByServer extends Error {}

export interface CallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  /** gRPC metadata, such as `traceparent`. */
  readonly metadata?: Readonly<Record<string, string>>;
}

/**
 * In PEM format. `ca` verifies the server's certificate. `cert` and `key` are the client's certificate, if the server
 * requires one.
 */
export interface ClientCredentials {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/**
 * Makes gRPC calls over one HTTP/2 connection. It does not reconnect; its owner decides that. While calls wait, it
 * pings the server every 6 s, or less often if the server has asked for that. Without an answer within 3 s, the
 * connection is closed and the calls fail.
 */
export class GrpcClient {
  readonly #session: ClientHttp2Session;
  readonly #keepAlive: KeepAlive;

  readonly #maxCalls: number;

  private constructor(session: ClientHttp2Session, server: string) {
    this.#session = session;
    this.#maxCalls = session.remoteSettings.maxConcurrentStreams ?? Number.POSITIVE_INFINITY;
    const timing = clientTiming(server);
    this.#keepAlive = new KeepAlive(session, timing);
    session.on('goaway', (code, _, reason) => {
      if (code === constants.NGHTTP2_ENHANCE_YOUR_CALM && String(reason) === TOO_MANY_PINGS)
        session.destroy(onTooManyPings(server, timing));
    });
  }

  /**
   * Connects to a server. Throws a GrpcError (`unavailable`, `neverSent`) if no trusted server answers within
   * `timeoutMs`. `tls` undefined: without TLS; `{}` trusts Node's CAs.
   */
  static connect(host: string, port: number, timeoutMs: number, tls?: ClientCredentials): Promise<GrpcClient> {
    return new Promise((resolve, reject) => {
      const socket = dial(host, port, tls);
      const authority = `${host.includes(':') ? `[${host}]` : host}:${port}`;
      const session = connect(`${tls === undefined ? 'http' : 'https'}://${authority}`, {
        createConnection: () => socket,
        settings: { initialWindowSize: STREAM_WINDOW_BYTES, enablePush: false },
        maxSessionMemory: MAX_SESSION_MEMORY,
      });
      const refuse = (cause: Error): void => {
        clearTimeout(timer);
        session.destroy();
        const text = `cannot connect to ${host}:${port}: ${whyRefused(cause, tls)}`;
        const mayBeUntrusted = cause instanceof ClosedByServer && tls?.cert !== undefined;
        reject(new GrpcError(GrpcCode.unavailable, text, { neverSent: true, mayBeUntrusted, cause }));
      };
      const timer = setTimeout(() => refuse(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
      session.on('error', refuse);
      // The session gets no event if the server ends the connection after the client's part of the handshake.
      socket.on('error', refuse);
      // Only the server's settings prove that it speaks HTTP/2. Even a paused process accepts connections.
      session.once('remoteSettings', () => {
        clearTimeout(timer);
        session.setMaxListeners(0);
        session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
        resolve(new GrpcClient(session, authority));
      });
      session.once('close', () => refuse(new ClosedByServer(CLOSED)));
    });
  }

  get closed(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  /** Number of calls and streams in progress. */
  get callsInProgress(): number {
    return this.#keepAlive.holders;
  }

  /** Whether the server accepts no more calls on this connection until one ends. */
  get isFull(): boolean {
    return this.#keepAlive.holders >= this.#maxCalls;
  }

  get bytesReceived(): number {
    return this.closed ? 0 : this.#session.socket.bytesRead;
  }

  /** The connection then no longer keeps the process alive. */
  unref(): void {
    this.#session.unref();
  }

  /** `listener` gets the reason, if there is one. */
  onClosed(listener: (reason: Error | null) => void): void {
    let reason: Error | null = null;
    this.#session.on('error', (error: Error) => {
      reason = error;
    });
    this.#session.once('close', () => listener(reason));
  }

  /** Calls a method, such as `/etcdserverpb.KV/Put`. Throws a GrpcError with the server's code and text. */
  call(method: string, message: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    if (this.closed) {
      const text = 'the connection is closed';
      return Promise.reject(new GrpcError(GrpcCode.unavailable, text, { neverSent: true }));
    }
    if (options.signal?.aborted === true) {
      return Promise.reject(new GrpcError(GrpcCode.cancelled, 'cancelled by the caller', { neverSent: true }));
    }
    return new Promise((resolve, reject) => {
      try {
        this.#start(method, message, options, resolve, reject);
      } catch (cause) {
        // The server has announced that it closes the connection, so nothing was sent.
        reject(new GrpcError(GrpcCode.unavailable, 'the connection is closing', { neverSent: true, cause }));
      }
    });
  }

  /**
   * Sends one message and yields the server's messages as fast as they are read. Throws a GrpcError if the stream ends
   * with an error.
   */
  stream(method: string, message: Uint8Array, options: StreamOptions = {}): AsyncGenerator<Uint8Array, void, void> {
    return streamCall(this.#session, this.#keepAlive, method, message, options);
  }

  /** Ends calls in flight. Their outcome is unknown. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#session.destroyed) {
        resolve();
        return;
      }
      this.#session.once('close', () => resolve());
      this.#session.destroy();
    });
  }

  #start(
    method: string,
    message: Uint8Array,
    { timeoutMs, signal, metadata }: CallOptions,
    resolve: (answer: Uint8Array) => void,
    reject: (error: GrpcError) => void,
  ): void {
    const stream = this.#session.request({
      ...metadata,
      ':method': 'POST',
      ':path': method,
      'content-type': 'application/grpc',
      te: 'trailers',
      'grpc-timeout': formatGrpcTimeout(timeoutMs),
    });
    const reader = new AnswerReader(method === RANGE);
    let status: IncomingHttpHeaders | null = null;
    const release = this.#keepAlive.hold();
    const settle = (outcome: Uint8Array | GrpcError): void => {
      release();
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      if (outcome instanceof GrpcError) reject(outcome);
      else resolve(outcome);
    };
    // Settle before closing the stream, because a stopped server may never react to that.
    const breakOff = (error: GrpcError): void => {
      settle(error);
      stream.close(constants.NGHTTP2_CANCEL);
    };
    const onAbort = (): void => breakOff(new GrpcError(GrpcCode.cancelled, 'cancelled by the caller'));
    const onLate = (): void =>
      breakOff(new GrpcError(GrpcCode.deadlineExceeded, `no answer within ${Math.round(timeoutMs)} ms`));
    const timer = setTimeout(() => afterReading(onLate), timeoutMs);
    signal?.addEventListener('abort', onAbort, { once: true });
    stream.on('response', (headers) => {
      if (headers['grpc-status'] !== undefined) status = headers;
      else if (headers[':status'] !== 200) {
        breakOff(new GrpcError(GrpcCode.unavailable, `not a gRPC server: HTTP status ${headers[':status']}`));
      }
    });
    stream.on('trailers', (headers) => {
      status = headers;
    });
    let turnBytes = 0;
    stream.on('data', (chunk: Uint8Array) => {
      this.#keepAlive.onHeard();
      try {
        reader.push(chunk);
      } catch (cause) {
        // Do not pass on the reader's error code: it would say that the request was refused, but it was executed.
        breakOff(new GrpcError(GrpcCode.internal, 'the answer is malformed or too large', { cause }));
      }
      turnBytes += chunk.length;
      if (turnBytes < TURN_BYTES) return;
      turnBytes = 0;
      stream.pause();
      setImmediate(() => stream.resume());
    });
    let lost: GrpcError | null = null;
    stream.on('error', (error) => {
      if (error instanceof GrpcError) lost = error;
    });
    stream.once('close', () => {
      // A closing server marks the requests that it has not processed (RFC 9113 §8.7).
      const isRefused = stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
      settle(isRefused ? refused() : (lost ?? outcomeOf(status, reader.answer)));
    });
    stream.end(frameMessage(message));
  }
}

/** If this process was busy, it first reads what has arrived meanwhile. */
export function afterReading(act: () => void, turns = READING_TURNS): void {
  if (turns === 0) act();
  else setImmediate(() => afterReading(act, turns - 1));
}

function whyRefused(cause: Error, tls: ClientCredentials | undefined): string {
  const hasCertificate = tls?.cert !== undefined;
  const reason = whyNotTrusted(cause);
  // Go's servers answer so if they ask for a certificate and get none.
  if (!hasCertificate && /ALERT_BAD_CERTIFICATE/.test(Object(cause).code)) return ASKS_FOR_CERTIFICATE;
  if (reason !== null) return reason;
  if (/ERR_HTTP2/.test(Object(cause).code)) return 'it does not speak gRPC: perhaps it is another server';
  if (!(cause instanceof ClosedByServer)) return cause.message;
  // A server that rejects a certificate, or the lack of TLS, may close the connection without saying why.
  if (tls === undefined) return `${CLOSED}: perhaps it expects TLS (https://)`;
  return hasCertificate ? `${CLOSED}: ${MAY_DISTRUST}` : CLOSED;
}

function dial(host: string, port: number, tls: ClientCredentials | undefined): Socket {
  if (tls === undefined) return connectTcp({ host, port });
  // The server name in TLS cannot be an IP address (RFC 6066 §3).
  const name = isIP(host) === 0 ? { servername: host } : {};
  return connectTls({ ...tls, ...name, host, port, ALPNProtocols: ['h2'] });
}

function refused(): GrpcError {
  return new GrpcError(GrpcCode.unavailable, 'the server is closing, and did nothing', { neverSent: true });
}

function outcomeOf(status: IncomingHttpHeaders | null, answer: Uint8Array | null): Uint8Array | GrpcError {
  if (status === null) return new GrpcError(GrpcCode.unavailable, 'the connection was lost before an answer came');
  const code = Number(status['grpc-status']);
  const text = decodeGrpcMessage(String(status['grpc-message'] ?? ''));
  if (!Number.isInteger(code)) return new GrpcError(GrpcCode.unknown, 'the answer carries no gRPC status');
  if (code !== GrpcCode.ok) {
    return new GrpcError(code, text, { details: decodeDetails(String(status[DETAILS_TRAILER] ?? '')) });
  }
  return answer ?? new GrpcError(GrpcCode.internal, 'the answer carries no message');
}
