/**
 * The server side of HTTP/2 (RFC 9113), without priorities or server push. It replaces node:http2, because that module
 * takes 17 µs per call, needs two writes per response, and may close a whole connection because of a single call.
 */

import { EventEmitter } from 'node:events';
import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { performance } from 'node:perf_hooks';
import { PendingMap } from '../../../base/pending-map.ts';
import {
  checkFrame,
  ErrorCode,
  encodeFrame,
  encodeUint32,
  Flag,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  FrameSplitter,
  FrameType,
  Http2Error,
  MAX_FRAME_BYTES,
  MAX_WINDOW_BYTES,
  writeFrameHeader,
} from './frames.ts';
import { HeaderDecoder, MAX_HEADER_LIST_BYTES } from './hpack.ts';
import { ReadLag } from './read-lag.ts';
import { ServerStream, STREAM_WINDOW_BYTES } from './stream.ts';
import { forEachTimeSliced, TIME_SLICE_MS } from './time-slice.ts';

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
/** The connection's flow-control window for receiving. */
const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024;
/** The initial window size until SETTINGS change it. */
const INITIAL_WINDOW_BYTES = 65_535;
/** Exceeding this limit fails the whole connection, because HPACK is stateful and cannot skip a header block. */
const MAX_HEADER_BLOCK_BYTES = 1024 * 1024;
/** High-water mark of the send buffer. Above it, streams get backpressure. */
const HIGH_WATER_BYTES = 256 * 1024;
/** Up to this total size, coalescing a tick's frames into one buffer is cheaper than writing them separately. */
const MAX_COALESCE_BYTES = 64 * 1024;
/**
 * A DATA payload up to this size is copied into the same buffer as its frame header. A larger payload is queued
 * separately.
 */
const MAX_COPIED_PAYLOAD_BYTES = 4 * 1024;
/**
 * Above this much unsent data, the server stops reading. DATA frames already stop at `HIGH_WATER_BYTES`, so only
 * control frames and headers can fill the buffer this far.
 */
const MAX_UNSENT_BYTES = 1024 * 1024;
/** How many recently reset streams to remember, because the client may still be sending frames on them. */
const MAX_RESET_STREAMS = 1_000;
/** Number of frames between two checks of the time budget. */
const FRAMES_PER_TIME_CHECK = 4;
/** A connection's time slice shrinks as its open calls approach this number, because further calls would only wait. */
const MANY_STREAMS = 1_024;
const MIN_SLICE_SHARE = 0.1;

/** Time that a client gets to read the GOAWAY after a connection error. */
const GOAWAY_LINGER_MS = 1_000;

const Setting = { enablePush: 2, maxStreams: 3, initialWindowSize: 4, maxFrameSize: 5, maxHeaderListSize: 6 } as const;
/** The largest SETTINGS_MAX_CONCURRENT_STREAMS to advertise, because some clients parse it as a signed integer. */
const MAX_ADVERTISED_STREAMS = 2 ** 31 - 1;
/** The largest valid SETTINGS_MAX_FRAME_SIZE. */
const MAX_FRAME_SIZE_LIMIT = 2 ** 24 - 1;
/** Prefix of the first header block. It sets the size of this side's dynamic table to 0 (RFC 7541 §4.2). */
const DISABLE_DYNAMIC_TABLE = Uint8Array.of(0x20);

export interface ConnectionOptions {
  /** Called for each new stream, once its headers have arrived. */
  readonly serve: (stream: ServerStream) => void;
  /** Maximum concurrent streams. Further ones get REFUSED_STREAM, which clients may retry. Default: no limit. */
  readonly maxStreams?: number | undefined;
}

/** One HTTP/2 connection. It emits `close` once. */
export class ServerConnection extends EventEmitter<{ close: [] }> {
  readonly socket: Socket;
  destroyed = false;
  readonly readLag = new ReadLag((onAcknowledged) => this.ping(onAcknowledged));
  readonly #serve: (stream: ServerStream) => void;
  readonly #maxStreams: number;
  readonly #splitter = new FrameSplitter((head, payload) => this.#onFrame(head, payload));
  readonly #decoder = new HeaderDecoder();
  readonly #streams = new PendingMap<number, ServerStream>();
  /** Streams that wait for the connection's window or send buffer. */
  readonly #blockedOnConnection = new Set<ServerStream>();
  /** Streams whose own window is exhausted. */
  readonly #blockedOnStreamWindow = new Set<ServerStream>();
  readonly #pingCallbacks: ((error: Error | null) => void)[] = [];
  #remainingPreface: Buffer = PREFACE;
  /** A header block that awaits a CONTINUATION frame. */
  #pendingHeaders: {
    readonly stream: number;
    readonly endStream: boolean;
    readonly parts: Uint8Array[];
    bytes: number;
  } | null = null;
  /** Streams that this side reset before their requests were complete. */
  readonly #resetStreams = new Set<number>();
  #hasSettings = false;
  /** The highest stream id that the client has opened. */
  #highestOpenedStreamId = 0;
  /** The highest stream id that may have been processed, for GOAWAY. */
  #lastProcessedStreamId = 0;
  #isClosing = false;
  #receiveWindow = CONNECTION_WINDOW_BYTES;
  #sendWindow = INITIAL_WINDOW_BYTES;
  /** The client's SETTINGS_INITIAL_WINDOW_SIZE. */
  initialStreamWindow = INITIAL_WINDOW_BYTES;
  /** Whether `initialStreamWindow` has grown in this tick. */
  #hasWindowGrown = false;
  #outgoingFrames: Uint8Array[] = [];
  #outgoingBytes = 0;
  #hasSentHeaders = false;
  /** Time spent on this connection since it last yielded. */
  #sliceUsedMs = 0;
  #isPaused = false;

  constructor(socket: Socket, { serve, maxStreams = Number.POSITIVE_INFINITY }: ConnectionOptions) {
    super();
    this.socket = socket;
    this.#serve = serve;
    this.#maxStreams = maxStreams;
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('drain', () => {
      this.#resumeBlockedStreams();
      this.#resumeReading();
    });
    socket.on('error', () => socket.destroy());
    socket.on('close', () => this.#onClose());
    this.#sendPreface();
    socket.resume();
  }

  #sendPreface(): void {
    const settings = [
      ...(this.#maxStreams > MAX_ADVERTISED_STREAMS ? [] : [encodeSetting(Setting.maxStreams, this.#maxStreams)]),
      encodeSetting(Setting.initialWindowSize, STREAM_WINDOW_BYTES),
      encodeSetting(Setting.maxHeaderListSize, MAX_HEADER_LIST_BYTES),
    ];
    this.#enqueue(encodeFrame({ type: FrameType.settings, flags: 0, stream: 0 }, Buffer.concat(settings)));
    this.sendWindowUpdate(0, CONNECTION_WINDOW_BYTES - INITIAL_WINDOW_BYTES);
  }

  // ── receiving ────────────────────────────────────────────────────────────────────────────────────────

  /** Reads frames until the time budget is used up. The rest waits in the socket. */
  #onData(chunk: Buffer): void {
    if (this.destroyed) return;
    const startMs = performance.now() - this.#sliceUsedMs;
    const sliceMs = TIME_SLICE_MS * Math.max(MIN_SLICE_SHARE, 1 - this.#streams.size / MANY_STREAMS);
    let offset = 0;
    try {
      if (this.#remainingPreface.length > 0) offset = this.#readPreface(chunk);
      for (let frames = 1; offset < chunk.length && this.#sliceUsedMs < sliceMs; frames++) {
        offset = this.#splitter.consume(chunk, offset);
        // Reading the clock costs as much as parsing a small frame.
        if (offset === chunk.length || frames % FRAMES_PER_TIME_CHECK === 0)
          this.#sliceUsedMs = performance.now() - startMs;
      }
    } catch (error) {
      if (!(error instanceof Http2Error)) throw error;
      return this.#failConnection(error);
    }
    if (this.#hasWindowGrown) this.#onInitialWindowGrown();
    if (this.#sliceUsedMs < sliceMs && this.#unsentBytes() <= MAX_UNSENT_BYTES) return;
    this.#isPaused = true;
    this.socket.pause();
    if (this.#streams.size > MANY_STREAMS / 2 || this.readLag.isMeasuring) this.readLag.onBehind();
    if (offset < chunk.length) this.socket.unshift(chunk.subarray(offset));
    setImmediate(() => this.#resumeReading());
  }

  /** Resumes reading, unless too much output is still unsent. */
  #resumeReading(): void {
    this.#sliceUsedMs = 0;
    if (!this.#isPaused || this.#unsentBytes() > MAX_UNSENT_BYTES) return;
    this.#isPaused = false;
    this.socket.resume();
  }

  #unsentBytes(): number {
    return this.#outgoingBytes + this.socket.writableLength;
  }

  #failConnection({ code, message }: Http2Error): void {
    this.#enqueue(this.#goAwayFrame(code, message));
    this.#flush();
    this.#closeAllStreams();
    this.socket.end();
    setTimeout(() => this.socket.destroy(), GOAWAY_LINGER_MS).unref();
  }

  /** Returns the offset of the first frame. */
  #readPreface(chunk: Buffer): number {
    const length = Math.min(chunk.length, this.#remainingPreface.length);
    if (!chunk.subarray(0, length).equals(this.#remainingPreface.subarray(0, length))) {
      throw new Http2Error(ErrorCode.protocol, 'this is not HTTP/2');
    }
    this.#remainingPreface = this.#remainingPreface.subarray(length);
    return length;
  }

  #onFrame(head: FrameHeader, payload: Uint8Array): void {
    if (this.destroyed) return;
    const { type, flags, stream } = head;
    if (this.#pendingHeaders !== null && (type !== FrameType.continuation || stream !== this.#pendingHeaders.stream)) {
      throw new Http2Error(ErrorCode.protocol, 'a header block is interrupted by another frame');
    }
    if (!this.#hasSettings && type !== FrameType.settings) {
      throw new Http2Error(ErrorCode.protocol, 'the first frame is not SETTINGS');
    }
    checkFrame(head, payload.length);
    switch (type) {
      case FrameType.data:
        return this.#onDataFrame(head, payload);
      case FrameType.headers: {
        const block = stripPadding(head, payload);
        const priorityBytes = (flags & Flag.priority) === 0 ? 0 : 5;
        this.#pendingHeaders = { stream, endStream: (flags & Flag.endStream) !== 0, parts: [], bytes: 0 };
        return this.#onHeaderFragment(block.subarray(priorityBytes), flags);
      }
      case FrameType.continuation:
        return this.#onHeaderFragment(payload, flags);
      case FrameType.resetStream:
        return this.#getStream(stream)?.close();
      case FrameType.settings:
        return this.#onSettings(flags, payload);
      case FrameType.pushPromise:
        throw new Http2Error(ErrorCode.protocol, 'a client must not send PUSH_PROMISE');
      case FrameType.ping:
        return this.#onPing(flags, payload);
      case FrameType.windowUpdate:
        return this.#onWindowUpdate(stream, payload);
    }
    // Other frame types are ignored. Even GOAWAY needs no action, because the client closes the connection itself.
  }

  /** Returns undefined if the stream is closed. */
  #getStream(id: number): ServerStream | undefined {
    if (id > this.#highestOpenedStreamId) throw new Http2Error(ErrorCode.protocol, `stream ${id} is idle`);
    return this.#streams.get(id);
  }

  #onDataFrame(head: FrameHeader, frame: Uint8Array): void {
    const payload = stripPadding(head, frame);
    this.#receiveWindow -= frame.length;
    if (this.#receiveWindow < 0) throw new Http2Error(ErrorCode.flowControl, 'the connection’s window is exceeded');
    // Replenish the connection's window immediately. Stream windows provide the backpressure, so an unread stream does
    // not block other streams.
    if (this.#receiveWindow < CONNECTION_WINDOW_BYTES / 2) {
      this.sendWindowUpdate(0, CONNECTION_WINDOW_BYTES - this.#receiveWindow);
      this.#receiveWindow = CONNECTION_WINDOW_BYTES;
    }
    const stream = this.#getStream(head.stream);
    if (stream === undefined) this.#onLateFrame(head.stream);
    else stream.onData(payload, frame.length, (head.flags & Flag.endStream) !== 0);
  }

  /** Frames may still arrive for a stream that this side has reset. On any other closed stream they are an error. */
  #onLateFrame(stream: number): void {
    if (!this.#resetStreams.has(stream)) this.reset(stream, ErrorCode.streamClosed);
  }

  #onHeaderFragment(part: Uint8Array, flags: number): void {
    const headers = this.#pendingHeaders;
    if (headers === null) throw new Http2Error(ErrorCode.protocol, 'unexpected CONTINUATION frame');
    headers.parts.push(part);
    headers.bytes += part.length + FRAME_HEADER_BYTES;
    if (headers.bytes > MAX_HEADER_BLOCK_BYTES)
      throw new Http2Error(ErrorCode.enhanceYourCalm, 'a request has too many headers');
    if ((flags & Flag.endHeaders) === 0) return;
    this.#pendingHeaders = null;
    this.#onHeaders(
      headers.stream,
      headers.parts.length === 1 ? part : Buffer.concat(headers.parts),
      headers.endStream,
    );
  }

  #onHeaders(id: number, block: Uint8Array, endStream: boolean): void {
    const headers = this.#decoder.decode(block);
    if (id <= this.#highestOpenedStreamId) return this.#onTrailers(id, headers, endStream);
    if (id % 2 === 0) throw new Http2Error(ErrorCode.protocol, 'a client stream id must be odd');
    this.#highestOpenedStreamId = id;
    if (this.#isClosing || this.#streams.size >= this.#maxStreams) return this.reset(id, ErrorCode.refusedStream);
    this.#lastProcessedStreamId = id;
    if (typeof headers === 'number') return this.reset(id, headers);
    if (!headers[':method'] || !headers[':scheme'] || !headers[':path']) return this.reset(id, ErrorCode.protocol);
    const stream = new ServerStream(this, id, headers);
    this.#streams.set(id, stream);
    if (endStream) stream.onEnd();
    this.#serve(stream);
  }

  #onTrailers(id: number, trailers: IncomingHttpHeaders | number, endStream: boolean): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return this.#onLateFrame(id);
    if (stream.isRequestComplete) return stream.reset(ErrorCode.streamClosed);
    const isAllowed =
      endStream && typeof trailers !== 'number' && !Object.keys(trailers).some((name) => name[0] === ':');
    if (isAllowed) stream.onEnd();
    else stream.reset(ErrorCode.protocol);
  }

  #onSettings(flags: number, payload: Uint8Array): void {
    const isAck = (flags & Flag.ack) !== 0;
    if (payload.length % 6 !== 0 || (isAck && payload.length > 0)) {
      throw new Http2Error(ErrorCode.frameSize, 'settings have the wrong size');
    }
    if (isAck) return;
    const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
    for (let offset = 0; offset < payload.length; offset += 6)
      this.#onSetting(view.getUint16(offset), view.getUint32(offset + 2));
    this.#hasSettings = true;
    // The client applies its new settings only after this acknowledgement (§6.5.3).
    this.#enqueue(encodeFrame({ type: FrameType.settings, flags: Flag.ack, stream: 0 }, new Uint8Array(0)));
  }

  /**
   * Applies or validates one setting. Most settings need no action, because this side sends frames of the default size
   * and uses no dynamic table.
   */
  #onSetting(setting: number, value: number): void {
    if (setting === Setting.initialWindowSize) {
      if (value > MAX_WINDOW_BYTES) throw new Http2Error(ErrorCode.flowControl, 'a window is too large');
      this.#hasWindowGrown ||= value > this.initialStreamWindow;
      this.initialStreamWindow = value;
    }
    const isValid =
      setting === Setting.enablePush
        ? value <= 1
        : setting !== Setting.maxFrameSize || (value >= MAX_FRAME_BYTES && value <= MAX_FRAME_SIZE_LIMIT);
    if (!isValid) throw new Http2Error(ErrorCode.protocol, `setting ${setting} cannot be ${value}`);
  }

  #onPing(flags: number, payload: Uint8Array): void {
    if ((flags & Flag.ack) !== 0) this.#pingCallbacks.shift()?.(null);
    else this.#enqueue(encodeFrame({ type: FrameType.ping, flags: Flag.ack, stream: 0 }, payload));
  }

  #onWindowUpdate(id: number, payload: Uint8Array): void {
    const bytes = new DataView(payload.buffer, payload.byteOffset).getUint32(0) & MAX_WINDOW_BYTES;
    if (id > 0) {
      const stream = this.#getStream(id);
      if (bytes > 0) stream?.onWindowUpdate(bytes);
      else if (stream === undefined) this.reset(id, ErrorCode.protocol);
      else stream.reset(ErrorCode.protocol);
      return;
    }
    if (bytes === 0) throw new Http2Error(ErrorCode.protocol, 'WINDOW_UPDATE has an increment of 0');
    this.#sendWindow += bytes;
    if (this.#sendWindow > MAX_WINDOW_BYTES) throw new Http2Error(ErrorCode.flowControl, 'a window is too large');
    this.#resumeBlockedStreams();
  }

  // ── sending ──────────────────────────────────────────────────────────────────────────────────────────

  /** Number of DATA bytes that may be sent now, at most one frame. */
  get sendableBytes(): number {
    const isFull = this.#outgoingBytes + this.socket.writableLength >= HIGH_WATER_BYTES;
    return isFull || this.destroyed ? 0 : Math.min(this.#sendWindow, MAX_FRAME_BYTES);
  }

  /**
   * Calls the stream's `resumeSending` once it may send more. `hasWindow` means that the stream's own window is open,
   * so only the connection is blocking it.
   */
  waitUntilWritable(stream: ServerStream, hasWindow: boolean): void {
    (hasWindow ? this.#blockedOnConnection : this.#blockedOnStreamWindow).add(stream);
  }

  /** Serves waiting streams round-robin. A stream that blocks again goes to the back of the queue. */
  #resumeBlockedStreams(): void {
    if (this.#blockedOnConnection.size === 0) return;
    forEachTimeSliced(this.#blockedOnConnection.values(), (stream) => {
      if (this.sendableBytes <= 0) return false;
      this.#blockedOnConnection.delete(stream);
      stream.resumeSending();
      return true;
    });
  }

  #onInitialWindowGrown(): void {
    this.#hasWindowGrown = false;
    for (const stream of this.#blockedOnStreamWindow) this.#blockedOnConnection.add(stream);
    this.#blockedOnStreamWindow.clear();
    this.#resumeBlockedStreams();
  }

  sendHeaders(stream: number, block: Uint8Array, endStream: boolean): void {
    if (!this.#hasSentHeaders) {
      this.#hasSentHeaders = true;
      return this.sendHeaders(stream, Buffer.concat([DISABLE_DYNAMIC_TABLE, block]), endStream);
    }
    const endStreamFlag = endStream ? Flag.endStream : 0;
    if (block.length <= MAX_FRAME_BYTES) {
      return this.#enqueue(
        encodeFrame({ type: FrameType.headers, flags: Flag.endHeaders | endStreamFlag, stream }, block),
      );
    }
    for (let offset = 0; offset < block.length; offset += MAX_FRAME_BYTES) {
      const type = offset === 0 ? FrameType.headers : FrameType.continuation;
      const end = offset + MAX_FRAME_BYTES;
      const flags = (offset === 0 ? endStreamFlag : 0) | (end < block.length ? 0 : Flag.endHeaders);
      this.#enqueue(encodeFrame({ type, flags, stream }, block.subarray(offset, end)));
    }
  }

  sendData(stream: number, bytes: Uint8Array, endStream = false): void {
    this.#sendWindow -= bytes.length;
    const head = { type: FrameType.data, flags: endStream ? Flag.endStream : 0, stream };
    if (bytes.length <= MAX_COPIED_PAYLOAD_BYTES) return this.#enqueue(encodeFrame(head, bytes));
    const headerBytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
    writeFrameHeader(headerBytes, 0, bytes.length, head);
    this.#enqueue(headerBytes);
    this.#enqueue(bytes);
  }

  /** Sends a WINDOW_UPDATE for a stream, or for the connection if `stream` is 0. */
  sendWindowUpdate(stream: number, bytes: number): void {
    this.#enqueue(encodeFrame({ type: FrameType.windowUpdate, flags: 0, stream }, encodeUint32(bytes)));
  }

  /** Sends RST_STREAM, and remembers the stream so that its late frames are ignored. */
  reset(stream: number, code: number): void {
    this.#resetStreams.add(stream);
    if (this.#resetStreams.size > MAX_RESET_STREAMS) {
      const [oldest] = this.#resetStreams;
      this.#resetStreams.delete(oldest as number);
    }
    this.#enqueue(encodeFrame({ type: FrameType.resetStream, flags: 0, stream }, encodeUint32(code)));
  }

  /** Sends a PING, and calls back with null when it is acknowledged. */
  ping(callback: (error: Error | null) => void): void {
    this.#pingCallbacks.push(callback);
    this.#enqueue(encodeFrame({ type: FrameType.ping, flags: 0, stream: 0 }, new Uint8Array(8)));
  }

  #goAwayFrame(code: number, reason = ''): Uint8Array {
    const payload = Buffer.concat([encodeUint32(this.#lastProcessedStreamId), encodeUint32(code), Buffer.from(reason)]);
    return encodeFrame({ type: FrameType.goAway, flags: 0, stream: 0 }, payload);
  }

  /** Buffers a frame, so that all frames of one tick leave in one write. */
  #enqueue(bytes: Uint8Array): void {
    if (this.destroyed) return;
    if (this.#outgoingFrames.length === 0) process.nextTick(() => this.#flush());
    this.#outgoingFrames.push(bytes);
    this.#outgoingBytes += bytes.length;
  }

  #flush(): void {
    const [parts, bytes] = [this.#outgoingFrames, this.#outgoingBytes];
    this.#outgoingFrames = [];
    this.#outgoingBytes = 0;
    if (parts.length === 0 || this.socket.destroyed) return;
    if (bytes <= MAX_COALESCE_BYTES)
      this.socket.write(parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts, bytes));
    else {
      this.socket.cork();
      for (const part of parts) this.socket.write(part);
      this.socket.uncork();
    }
    // The socket emits `drain` only if its buffer filled up. Otherwise, resume the waiting streams explicitly.
    if (this.#blockedOnConnection.size > 0 && !this.socket.writableNeedDrain)
      setImmediate(() => this.#resumeBlockedStreams());
  }

  // ── shutdown ─────────────────────────────────────────────────────────────────────────────────────────

  /** Sends GOAWAY, and closes the connection when the calls in flight have finished. */
  close(): void {
    if (this.#isClosing || this.destroyed) return;
    this.#isClosing = true;
    this.#enqueue(this.#goAwayFrame(ErrorCode.none));
    if (this.#streams.size === 0) this.#flushAndEnd();
  }

  removeStream(stream: ServerStream): void {
    this.#streams.delete(stream.id);
    this.#blockedOnConnection.delete(stream);
    this.#blockedOnStreamWindow.delete(stream);
    if (this.#isClosing && this.#streams.size === 0) this.#flushAndEnd();
  }

  #flushAndEnd(): void {
    process.nextTick(() => {
      this.#flush();
      this.socket.end();
    });
  }

  destroy(): void {
    this.#closeAllStreams();
    this.socket.destroy();
  }

  #onClose(): void {
    this.#closeAllStreams();
    this.emit('close');
  }

  #closeAllStreams(): void {
    this.destroyed = true;
    forEachTimeSliced(this.#streams.entries(), ([, stream]) => stream.close());
  }
}

function encodeSetting(setting: number, value: number): Uint8Array {
  return Buffer.concat([Uint8Array.of(0, setting), encodeUint32(value)]);
}

function stripPadding({ flags }: FrameHeader, payload: Uint8Array): Uint8Array {
  if ((flags & Flag.padded) === 0) return payload;
  const end = payload.length - (payload[0] ?? 0);
  if (end < 1) throw new Http2Error(ErrorCode.protocol, 'the padding exceeds the frame payload');
  return payload.subarray(1, end);
}
