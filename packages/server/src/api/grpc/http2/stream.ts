import type { IncomingHttpHeaders } from 'node:http';
import { performance } from 'node:perf_hooks';
import type { ServerConnection } from './connection.ts';
import { ErrorCode, Http2Error, MAX_FRAME_BYTES, MAX_WINDOW_BYTES } from './frames.ts';
import { TIME_SLICE_MS } from './time-slice.ts';

/** A stream's flow-control window for receiving. */
export const STREAM_WINDOW_BYTES = 1024 * 1024;

export interface StreamReader {
  onData(bytes: Uint8Array): void;
  /** The request is complete. */
  onEnd(): void;
  /** Called when the send buffer has drained, after `write` returned false. */
  onDrain(): void;
  /** Nothing more can be read or written. Called once. */
  onClose(): void;
}

const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * Buffers received bytes for the reader. It copies them into one array, because a client may send each byte in its own
 * frame.
 */
class ReceiveBuffer {
  #bytes = EMPTY;
  #start = 0;
  #end = 0;

  get length(): number {
    return this.#end - this.#start;
  }

  push(chunk: Uint8Array): void {
    if (this.#end + chunk.length > this.#bytes.length) {
      const larger = new Uint8Array(2 * (this.length + chunk.length));
      larger.set(this.#bytes.subarray(this.#start, this.#end));
      [this.#bytes, this.#end, this.#start] = [larger, this.length, 0];
    }
    this.#bytes.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  /** Removes and returns up to `maxBytes`. The result is never overwritten later. */
  shift(maxBytes: number): Uint8Array {
    const chunk = this.#bytes.subarray(this.#start, Math.min(this.#end, this.#start + maxBytes));
    this.#start += chunk.length;
    if (this.length === 0) this.clear();
    return chunk;
  }

  clear(): void {
    [this.#bytes, this.#start, this.#end] = [EMPTY, 0, 0];
  }
}

/** An HTTP/2 stream: one request and its response. */
export class ServerStream {
  readonly id: number;
  readonly headers: IncomingHttpHeaders;
  readonly connection: ServerConnection;
  hasResponded = false;
  isClosed = false;
  #reader: StreamReader | null = null;
  readonly #receiveBuffer = new ReceiveBuffer();
  #isPaused = false;
  #isDelivering = false;
  /** Whether the whole request has arrived. */
  isRequestComplete = false;
  /** Remaining bytes according to `content-length`, or null without that header. */
  #remainingContentLength: number | null;
  /** Whether the reader's `onEnd` has been called. */
  #hasDeliveredEnd = false;
  #receiveWindow = STREAM_WINDOW_BYTES;
  /** Bytes that were consumed, but not yet credited back to the client in a WINDOW_UPDATE. */
  #pendingWindowUpdate = 0;
  /** The send window, relative to the client's initial window size. */
  #sendWindowDelta = 0;
  #unsentChunks: Uint8Array[] = [];
  /** The trailers, or null until the response has been ended. */
  #trailers: Uint8Array | null = null;
  #needsDrain = false;

  constructor(connection: ServerConnection, id: number, headers: IncomingHttpHeaders) {
    this.connection = connection;
    this.id = id;
    this.headers = headers;
    const length = headers['content-length'];
    this.#remainingContentLength = length === undefined ? null : Number(length);
  }

  // ── the request ──────────────────────────────────────────────────────────────────────────────────────

  /** Starts reading. Buffered data is delivered before this returns. */
  read(reader: StreamReader): void {
    this.#reader = reader;
    if (this.isClosed) return reader.onClose();
    this.#deliver();
  }

  /** Buffers incoming data until `resume`. The flow-control window bounds the buffer. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliver();
  }

  onData(payload: Uint8Array, frameBytes: number, endStream: boolean): void {
    if (this.isRequestComplete) return this.reset(ErrorCode.streamClosed);
    this.#receiveWindow -= frameBytes;
    if (this.#receiveWindow < 0) throw new Http2Error(ErrorCode.flowControl, 'a request exceeds its window');
    if (this.#remainingContentLength !== null) this.#remainingContentLength -= payload.length;
    if (this.#reader === null || this.#isPaused || this.#receiveBuffer.length > 0) {
      this.#receiveBuffer.push(payload);
      // Padding counts as consumed immediately.
      this.#replenishWindow(frameBytes - payload.length);
    } else {
      this.#replenishWindow(frameBytes);
      if (payload.length > 0) this.#reader.onData(payload);
    }
    if (endStream) this.onEnd();
  }

  onEnd(): void {
    this.isRequestComplete = true;
    // A `content-length` mismatch suggests a truncated body, for example because a proxy lost its client.
    if (this.#remainingContentLength !== null && this.#remainingContentLength !== 0) this.reset(ErrorCode.protocol);
    else this.#deliver();
  }

  /**
   * Delivers the buffered bytes. The buffer can hold thousands of messages, so delivery yields after each time slice.
   */
  #deliver(): void {
    // The reader may call `resume` while it handles earlier data.
    if (this.#reader === null || this.#isDelivering) return;
    this.#isDelivering = true;
    const sliceDeadlineMs = this.#receiveBuffer.length > 0 ? performance.now() + TIME_SLICE_MS : 0;
    while (this.#receiveBuffer.length > 0 && !this.#isPaused && !this.isClosed) {
      if (performance.now() > sliceDeadlineMs) {
        setImmediate(() => this.#deliver());
        break;
      }
      const part = this.#receiveBuffer.shift(MAX_FRAME_BYTES);
      this.#replenishWindow(part.length);
      this.#reader.onData(part);
    }
    this.#isDelivering = false;
    if (
      !this.isRequestComplete ||
      this.#receiveBuffer.length > 0 ||
      this.#hasDeliveredEnd ||
      this.#isPaused ||
      this.isClosed
    )
      return;
    this.#hasDeliveredEnd = true;
    this.#reader.onEnd();
  }

  /** Credits consumed bytes to the receive window. Sends a WINDOW_UPDATE once they add up to half the window. */
  #replenishWindow(bytes: number): void {
    this.#receiveWindow += bytes;
    this.#pendingWindowUpdate += bytes;
    if (this.isRequestComplete || this.#pendingWindowUpdate < STREAM_WINDOW_BYTES / 2) return;
    this.connection.sendWindowUpdate(this.id, this.#pendingWindowUpdate);
    this.#pendingWindowUpdate = 0;
  }

  // ── the response ─────────────────────────────────────────────────────────────────────────────────────

  /** Sends the response headers, which must be encoded by `encodeHeaders`. */
  respond(headers: Uint8Array): void {
    if (this.isClosed) return;
    this.hasResponded = true;
    this.connection.sendHeaders(this.id, headers, false);
  }

  /**
   * Writes response data. Returns false to signal backpressure, in which case the reader's `onDrain` is called later.
   */
  write(bytes: Uint8Array): boolean {
    if (this.isClosed) return false;
    if (bytes.length > 0) this.#unsentChunks.push(bytes);
    this.#needsDrain = !this.#tryFlush();
    return !this.#needsDrain;
  }

  /**
   * Ends the response once all buffered data has been sent. If `respond` was not called, this is a Trailers-Only
   * response. Omit `trailers` for a response that is not gRPC.
   */
  end(trailers = EMPTY): void {
    if (this.isClosed) return;
    this.#trailers = trailers;
    if (this.#tryFlush()) this.#finish(trailers);
  }

  /** Aborts the stream with RST_STREAM. */
  reset(code: number): void {
    if (this.isClosed) return;
    this.connection.reset(this.id, code);
    this.close();
  }

  /** Handles a WINDOW_UPDATE for this stream. */
  onWindowUpdate(bytes: number): void {
    this.#sendWindowDelta += bytes;
    if (this.#sendWindowDelta + this.connection.initialStreamWindow > MAX_WINDOW_BYTES)
      this.reset(ErrorCode.flowControl);
    else this.resumeSending();
  }

  /** Resumes sending after a window has grown or the socket has drained. */
  resumeSending(): void {
    if (!this.#tryFlush()) return;
    if (this.#trailers !== null) return this.#finish(this.#trailers);
    if (!this.#needsDrain) return;
    this.#needsDrain = false;
    this.#reader?.onDrain();
  }

  /** Sends as much as flow control and the connection allow. Returns true if nothing is left unsent. */
  #tryFlush(): boolean {
    const { connection } = this;
    while (this.#unsentChunks.length > 0) {
      const chunk = this.#unsentChunks[0] as Uint8Array;
      const window = this.#sendWindowDelta + connection.initialStreamWindow;
      const bytes = Math.min(chunk.length, window, connection.sendableBytes);
      if (bytes <= 0) {
        connection.waitUntilWritable(this, window > 0);
        return false;
      }
      this.#sendWindowDelta -= bytes;
      connection.sendData(this.id, chunk.subarray(0, bytes));
      if (bytes === chunk.length) this.#unsentChunks.shift();
      else this.#unsentChunks[0] = chunk.subarray(bytes);
    }
    return true;
  }

  #finish(trailers: Uint8Array): void {
    if (trailers.length > 0) this.connection.sendHeaders(this.id, trailers, true);
    else this.connection.sendData(this.id, trailers, true);
    // The rest of the request is not needed (RFC 9113 §8.1).
    if (!this.isRequestComplete) this.connection.reset(this.id, ErrorCode.none);
    this.close();
  }

  /** Called when the stream ends for any reason, including a reset by the client or a closed connection. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#receiveBuffer.clear();
    this.#unsentChunks = [];
    this.connection.removeStream(this);
    this.#reader?.onClose();
  }
}
