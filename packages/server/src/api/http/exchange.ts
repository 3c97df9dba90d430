/**
 * Interfaces for a non-gRPC HTTP request and its response. node:http implements them for HTTP/1.1, and the classes in
 * this file implement them for HTTP/2, so that routes are independent of the protocol.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { Readable, Writable } from 'node:stream';
import { ErrorCode } from '../grpc/http2/frames.ts';
import { encodeHeaders } from '../grpc/http2/hpack.ts';
import type { ServerStream } from '../grpc/http2/stream.ts';

export interface HttpRequest extends Readable {
  readonly headers: IncomingHttpHeaders;
  readonly method?: string | undefined;
  readonly url?: string | undefined;
  readonly socket: Socket;
}

export interface HttpResponse extends Writable {
  /** If false, the connection closes after this response. */
  shouldKeepAlive: boolean;
  readonly headersSent: boolean;
  setHeader(name: string, value: string | number): unknown;
  writeHead(status: number, headers: Record<string, string | number>): unknown;
}

/** Returns the path without the query. */
export function requestPath({ url = '/' }: HttpRequest): string {
  return url.split('?', 1)[0] as string;
}

export function requestQuery({ url = '/' }: HttpRequest): URLSearchParams {
  return new URLSearchParams(url.split('?')[1]);
}

/** Long responses are written in chunks of this size, so that a stalled client is noticed. */
const CHUNK_BYTES = 64 * 1024;
const CONTINUE = encodeHeaders({ ':status': 100 });

/**
 * Wraps an HTTP/2 stream as a request and a response. The response is aborted if the client reads nothing for
 * `stallTimeoutMs`.
 */
export function adaptHttp2Stream(stream: ServerStream, stallTimeoutMs: number): [HttpRequest, HttpResponse] {
  const request = new Http2Request(stream);
  const response = new Http2Response(stream, stallTimeoutMs);
  if (request.headers.expect === '100-continue') stream.connection.sendHeaders(stream.id, CONTINUE, false);
  stream.pause();
  stream.read({
    onData: (bytes) => request.onData(bytes),
    onEnd: () => void request.push(null),
    onDrain: () => response.onDrain(),
    onClose: () => {
      request.onClose();
      response.onClose();
    },
  });
  return [request, response];
}

class Http2Request extends Readable implements HttpRequest {
  readonly headers: IncomingHttpHeaders;
  readonly method: string;
  readonly url: string;
  readonly socket: Socket;
  readonly #stream: ServerStream;

  constructor(stream: ServerStream) {
    super();
    const { ':method': method, ':path': url, ':authority': host, ':scheme': _, ...headers } = stream.headers;
    this.headers = host === undefined ? headers : { ...headers, host: String(host) };
    this.method = String(method);
    this.url = String(url);
    this.socket = stream.connection.socket;
    this.#stream = stream;
    // Prevent an unhandled `error` event: there may be no other listener when the client disconnects.
    this.on('error', () => undefined);
  }

  onData(bytes: Uint8Array): void {
    if (!this.destroyed && !this.push(bytes)) this.#stream.pause();
  }

  onClose(): void {
    if (!this.readableEnded) this.destroy(new Error('the client is gone'));
  }

  override _read(): void {
    this.#stream.resume();
  }

  /** Discards the rest of the request, which the client may keep sending. */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#stream.resume();
    done(error);
  }
}

class Http2Response extends Writable implements HttpResponse {
  shouldKeepAlive = true;
  readonly #stream: ServerStream;
  readonly #hasBody: boolean;
  readonly #headers: Record<string, string | number> = {};
  readonly #stallTimer: NodeJS.Timeout;
  /** Resumes writing when the stream has drained. */
  #resumeWriting: () => void = () => undefined;

  constructor(stream: ServerStream, stallTimeoutMs: number) {
    super();
    this.#stream = stream;
    this.#hasBody = stream.headers[':method'] !== 'HEAD';
    // An idle stream is fine. Only unread output counts as a stall.
    this.#stallTimer = setTimeout(() => this.writableLength > 0 && this.destroy(), stallTimeoutMs).unref();
  }

  get headersSent(): boolean {
    return this.#stream.hasResponded;
  }

  setHeader(name: string, value: string | number): void {
    this.#headers[name] = value;
  }

  writeHead(status: number, headers: Record<string, string | number>): void {
    const date = new Date().toUTCString();
    this.#stream.respond(encodeHeaders({ ':status': status, date, ...this.#headers, ...headers }));
  }

  onDrain(): void {
    this.#resumeWriting();
  }

  onClose(): void {
    this.destroy();
  }

  override _write(bytes: Uint8Array, _: string, done: () => void): void {
    if (!this.headersSent) this.writeHead(200, {});
    if (this.#hasBody) this.#send(bytes, done);
    else done();
  }

  #send(bytes: Uint8Array, done: () => void): void {
    this.#stallTimer.refresh();
    for (let offset = 0; offset < bytes.length; offset += CHUNK_BYTES) {
      if (this.#stream.write(bytes.subarray(offset, offset + CHUNK_BYTES))) continue;
      this.#resumeWriting = () => this.#send(bytes.subarray(offset + CHUNK_BYTES), done);
      return;
    }
    done();
  }

  override _final(done: () => void): void {
    if (!this.headersSent) this.writeHead(200, {});
    done();
    this.#stream.end();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#stallTimer);
    this.#stream.reset(ErrorCode.cancel);
    if (!this.shouldKeepAlive) this.#stream.connection.close();
    done(error);
  }
}
