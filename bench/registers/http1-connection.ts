/** A minimal HTTP/1.1 client for JSON, so that the load generator uses little CPU. It does not pipeline requests. */
import { connect, type Socket } from 'node:net';
import type { Connection, ResponseCallback } from '../kv/connection.ts';

const HEAD_END = '\r\n\r\n';
const OK_STATUS_LINE = /^HTTP\/1\.1 20[01] /;
/** Reconnect after this idle time, because Node's servers close a connection that is idle for 5 s. */
const MAX_IDLE_MS = 3_000;

interface Request {
  readonly bytes: Buffer;
  readonly onResponse: ResponseCallback;
}

export class Http1Connection implements Connection {
  readonly #host: string;
  readonly #port: number;
  #socket: Socket | null = null;
  #lastUsedMs = 0;
  #responseBytes: Buffer = Buffer.alloc(0);
  /** Queued requests. The first is in flight. */
  readonly #requests: Request[] = [];

  constructor(host: string, port: number) {
    this.#host = host;
    this.#port = port;
  }

  /**
   * Sends a POST request. If `path` starts with `GET `, `body` is the rest of that request's URL instead. `onResponse`
   * gets the length of the response body, or null if the status is neither 200 nor 201.
   */
  call(path: string, body: Uint8Array, onResponse: ResponseCallback): void {
    const head = ` HTTP/1.1\r\nhost: ${this.#host}:${this.#port}`;
    const parts = path.startsWith('GET ')
      ? [Buffer.from(path), body, Buffer.from(head + HEAD_END)]
      : [
          Buffer.from(
            `POST ${path}${head}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}${HEAD_END}`,
          ),
          body,
        ];
    this.#requests.push({ bytes: Buffer.concat(parts), onResponse });
    if (this.#requests.length === 1) this.#send();
  }

  close(): void {
    this.#socket?.destroy();
  }

  #send(): void {
    const [request] = this.#requests;
    if (request === undefined) return;
    const nowMs = performance.now();
    if (this.#socket === null || nowMs - this.#lastUsedMs > MAX_IDLE_MS) this.#connect();
    this.#lastUsedMs = nowMs;
    this.#socket?.write(request.bytes);
  }

  #connect(): void {
    this.#socket?.destroy();
    const socket = connect(this.#port, this.#host);
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', () => undefined);
    socket.on('close', () => {
      if (socket === this.#socket) this.#finish(null);
    });
    this.#socket = socket;
  }

  #onData(chunk: Buffer): void {
    this.#responseBytes = this.#responseBytes.length === 0 ? chunk : Buffer.concat([this.#responseBytes, chunk]);
    const headEnd = this.#responseBytes.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const head = this.#responseBytes.toString('latin1', 0, headEnd);
    const [, length] = /\r\ncontent-length: *(\d+)/i.exec(head) ?? [];
    // All benchmarked stores send Content-Length with short responses, so this client needs no chunked encoding.
    if (length === undefined) return this.#finish(null);
    if (this.#responseBytes.length < headEnd + HEAD_END.length + Number(length)) return;
    this.#responseBytes = Buffer.alloc(0);
    this.#finish(OK_STATUS_LINE.test(head) ? Number(length) : null);
  }

  #finish(bodyLength: number | null): void {
    const request = this.#requests.shift();
    if (request === undefined) return;
    this.#lastUsedMs = performance.now();
    // Send the next request before `onResponse` runs. Otherwise a request that `onResponse` starts could be sent twice.
    this.#send();
    request.onResponse(bodyLength);
  }
}
