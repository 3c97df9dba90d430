/**
 * A minimal HTTP/2 client for gRPC, so that the load generator uses little CPU. Like grpc-go, it batches requests into
 * one socket write (here, per event-loop iteration) and compresses headers with HPACK's dynamic table.
 */
import { connect, type Socket } from 'node:net';
import type { Connection, ResponseCallback } from './connection.ts';

const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
/** The largest requests of any benchmark must end within this time. */
const CALL_TIMEOUT = '600S';
const FRAME_HEADER_BYTES = 9;
const GRPC_HEADER_BYTES = 5;
const MAX_FRAME_BYTES = 16_384;
const WINDOW_BYTES = 2 ** 30;
/** Initial flow-control window of each stream and of the connection. */
const DEFAULT_WINDOW_BYTES = 65_535;
const INITIAL_WINDOW_SETTING = 4;
const SETTING_BYTES = 6;
const FIRST_DYNAMIC_INDEX = 62;
const DATA = 0;
const HEADERS = 1;
const RST_STREAM = 3;
const SETTINGS = 4;
const PING = 6;
const GOAWAY = 7;
const WINDOW_UPDATE = 8;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;

interface Call {
  readonly onResponse: ResponseCallback;
  responseBytes: number;
  /** The stream's remaining send window. */
  sendWindow: number;
}

/** The part of a message that is blocked by flow control. */
interface BlockedMessage {
  readonly stream: number;
  readonly call: Call;
  readonly unsentBytes: Uint8Array;
}

export class Http2Connection implements Connection {
  readonly #socket: Socket;
  readonly #authority: string;
  readonly #calls = new Map<number, Call>();
  readonly #onClosed: (error: Error) => void;
  #nextStreamId = 1;
  /** HPACK's dynamic table: the insertion index of each field. */
  readonly #dynamicTable = new Map<string, number>();
  readonly #headerBlockCache = new Map<string, Buffer>();
  #connectionWindow = DEFAULT_WINDOW_BYTES;
  #initialStreamWindow = DEFAULT_WINDOW_BYTES;
  /** Ordered by stream id. */
  #blockedMessages: BlockedMessage[] = [];
  #bytesSinceWindowUpdate = 0;
  #partialFrame: Buffer = Buffer.alloc(0);
  #writeBuffer: Buffer = Buffer.allocUnsafe(64 * 1024);
  #bufferedBytes = 0;
  #isReceiving = false;
  #isFlushScheduled = false;
  #isClosed = false;

  private constructor(socket: Socket, authority: string, onClosed: (error: Error) => void) {
    this.#socket = socket;
    this.#authority = authority;
    this.#onClosed = onClosed;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#onData(chunk));
    socket.on('error', (error) => this.#close(error));
    socket.on('close', () => this.#close(new Error('the connection was closed')));
    const window = Buffer.alloc(4);
    window.writeUInt32BE(WINDOW_BYTES);
    const initialWindow = Buffer.concat([Buffer.from([0, 4]), window]);
    this.#append(Buffer.from(PREFACE));
    this.#writeFrame(SETTINGS, 0, 0, initialWindow);
    this.#writeFrame(WINDOW_UPDATE, 0, 0, window);
    this.#flush();
  }

  /** `onClosed` is called once, after the requests in flight have failed. */
  static connect(host: string, port: number, onClosed: (error: Error) => void): Promise<Http2Connection> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port });
      socket.once('error', reject);
      socket.once('connect', () => {
        socket.off('error', reject);
        resolve(new Http2Connection(socket, `${host}:${port}`, onClosed));
      });
    });
  }

  /** The message is copied before this returns. */
  call(path: string, message: Uint8Array, onResponse: ResponseCallback): void {
    if (this.#isClosed) return onResponse(null);
    const stream = this.#nextStreamId;
    this.#nextStreamId += 2;
    const call = { onResponse, responseBytes: 0, sendWindow: this.#initialStreamWindow };
    this.#calls.set(stream, call);
    this.#writeFrame(HEADERS, END_HEADERS, stream, this.#encodeHeaders(path));
    const length = GRPC_HEADER_BYTES + message.length;
    if (length <= MAX_FRAME_BYTES && length <= Math.min(this.#connectionWindow, call.sendWindow)) {
      this.#writeFrameHeader(length, DATA, END_STREAM, stream);
      this.#writeGrpcHeader(message.length);
      this.#append(message);
      this.#connectionWindow -= length;
    } else {
      const framedMessage = Buffer.alloc(length);
      framedMessage.writeUInt32BE(message.length, 1);
      framedMessage.set(message, GRPC_HEADER_BYTES);
      this.#blockedMessages.push({ stream, call, unsentBytes: framedMessage });
      this.#sendBlockedMessages();
    }
    this.#flushLater();
  }

  close(): void {
    this.#socket.destroy();
  }

  #writeGrpcHeader(length: number): void {
    this.#reserve(GRPC_HEADER_BYTES);
    this.#writeBuffer[this.#bufferedBytes] = 0;
    this.#writeBuffer.writeUInt32BE(length, this.#bufferedBytes + 1);
    this.#bufferedBytes += GRPC_HEADER_BYTES;
  }

  /** Sends as much of each message as the stream's and the connection's window allow. */
  #sendBlockedMessages(): void {
    const blockedMessages = this.#blockedMessages;
    this.#blockedMessages = [];
    for (const { stream, call, unsentBytes } of blockedMessages) {
      let offset = 0;
      while (offset < unsentBytes.length) {
        const chunkBytes = Math.min(
          unsentBytes.length - offset,
          MAX_FRAME_BYTES,
          this.#connectionWindow,
          call.sendWindow,
        );
        if (chunkBytes <= 0) break;
        this.#writeFrame(
          DATA,
          offset + chunkBytes === unsentBytes.length ? END_STREAM : 0,
          stream,
          unsentBytes.subarray(offset, offset + chunkBytes),
        );
        this.#connectionWindow -= chunkBytes;
        call.sendWindow -= chunkBytes;
        offset += chunkBytes;
      }
      if (offset < unsentBytes.length && this.#calls.has(stream))
        this.#blockedMessages.push({ stream, call, unsentBytes: unsentBytes.subarray(offset) });
    }
  }

  // ── HPACK ─────────────────────────────────────────────────────────────────────────────────────────────────

  #encodeHeaders(path: string): Buffer {
    const cachedBlock = this.#headerBlockCache.get(path);
    if (cachedBlock !== undefined) return cachedBlock;
    const previousTableSize = this.#dynamicTable.size;
    const parts = [
      Buffer.from([0x83, 0x86]),
      this.#encodeField(4, ':path', path),
      this.#encodeField(1, ':authority', this.#authority),
      this.#encodeField(31, 'content-type', 'application/grpc'),
      this.#encodeField(58, 'user-agent', 'polder-bench/1'),
      this.#encodeField(0, 'te', 'trailers'),
      // Real clients send both, and each costs a member time.
      this.#encodeField(0, 'hasleader', 'true'),
      this.#encodeField(0, 'grpc-timeout', CALL_TIMEOUT),
    ];
    const block = Buffer.concat(parts);
    // Do not cache a header block that adds entries to the dynamic table. New entries also shift the indexes of older
    // ones, which invalidates the cached blocks.
    if (this.#dynamicTable.size === previousTableSize) this.#headerBlockCache.set(path, block);
    else this.#headerBlockCache.clear();
    return block;
  }

  #encodeField(staticNameIndex: number, name: string, value: string): Buffer {
    const key = `${name}:${value}`;
    const ordinal = this.#dynamicTable.get(key);
    if (ordinal !== undefined)
      return Buffer.from([0x80 | (FIRST_DYNAMIC_INDEX + this.#dynamicTable.size - 1 - ordinal)]);
    this.#dynamicTable.set(key, this.#dynamicTable.size);
    const encodedName =
      staticNameIndex > 0
        ? Buffer.from([0x40 | staticNameIndex])
        : Buffer.from([0x40, name.length, ...Buffer.from(name)]);
    return Buffer.concat([encodedName, Buffer.from([value.length]), Buffer.from(value)]);
  }

  // ── writing ───────────────────────────────────────────────────────────────────────────────────────────────

  #writeFrame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    this.#writeFrameHeader(payload.length, type, flags, stream);
    this.#append(payload);
  }

  #writeFrameHeader(length: number, type: number, flags: number, stream: number): void {
    this.#reserve(FRAME_HEADER_BYTES);
    const offset = this.#bufferedBytes;
    this.#writeBuffer.writeUIntBE(length, offset, 3);
    this.#writeBuffer[offset + 3] = type;
    this.#writeBuffer[offset + 4] = flags;
    this.#writeBuffer.writeUInt32BE(stream, offset + 5);
    this.#bufferedBytes += FRAME_HEADER_BYTES;
  }

  #append(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#writeBuffer.set(bytes, this.#bufferedBytes);
    this.#bufferedBytes += bytes.length;
  }

  #reserve(extraBytes: number): void {
    if (this.#bufferedBytes + extraBytes <= this.#writeBuffer.length) return;
    const largerBuffer = Buffer.allocUnsafe(Math.max(this.#writeBuffer.length * 2, this.#bufferedBytes + extraBytes));
    this.#writeBuffer.copy(largerBuffer, 0, 0, this.#bufferedBytes);
    this.#writeBuffer = largerBuffer;
  }

  /**
   * Defers the socket write to coalesce requests. If responses are being handled, `#onData` flushes afterwards.
   * Otherwise the flush happens on the next tick.
   */
  #flushLater(): void {
    if (this.#isReceiving || this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#bufferedBytes === 0 || this.#isClosed) return;
    // The socket may retain this buffer, so later frames go into a new one.
    const frames = this.#writeBuffer.subarray(0, this.#bufferedBytes);
    this.#writeBuffer = Buffer.allocUnsafe(Math.max(4 * 1024, this.#bufferedBytes));
    this.#bufferedBytes = 0;
    this.#socket.write(frames);
  }

  // ── reading ───────────────────────────────────────────────────────────────────────────────────────────────

  #onData(chunk: Buffer): void {
    this.#isReceiving = true;
    const bytes = this.#partialFrame.length === 0 ? chunk : Buffer.concat([this.#partialFrame, chunk]);
    let offset = 0;
    while (bytes.length - offset >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(offset, 3);
      const end = offset + FRAME_HEADER_BYTES + length;
      if (bytes.length < end) break;
      const stream = bytes.readUInt32BE(offset + 5) & 0x7fffffff;
      this.#onFrame(
        bytes[offset + 3] as number,
        bytes[offset + 4] as number,
        stream,
        bytes,
        offset + FRAME_HEADER_BYTES,
        length,
      );
      offset = end;
    }
    this.#partialFrame = offset === bytes.length ? Buffer.alloc(0) : bytes.subarray(offset);
    this.#isReceiving = false;
    this.#flush();
  }

  #onFrame(type: number, flags: number, stream: number, bytes: Buffer, offset: number, length: number): void {
    switch (type) {
      case DATA: {
        const call = this.#calls.get(stream);
        if (call !== undefined) call.responseBytes += length;
        this.#replenishReceiveWindow(length);
        if ((flags & END_STREAM) !== 0) this.#finish(stream);
        return;
      }
      case HEADERS:
        if ((flags & END_STREAM) !== 0) this.#finish(stream);
        return;
      case RST_STREAM:
        return this.#finish(stream);
      case SETTINGS:
        if ((flags & ACK) === 0) this.#onSettings(bytes, offset, length);
        return;
      case PING:
        if ((flags & ACK) === 0) this.#writeFrame(PING, ACK, 0, bytes.subarray(offset, offset + length));
        return;
      case WINDOW_UPDATE:
        return this.#onWindowUpdate(stream, bytes.readUInt32BE(offset));
      case GOAWAY:
        this.#socket.destroy();
        return;
      default:
        return;
    }
  }

  #replenishReceiveWindow(length: number): void {
    this.#bytesSinceWindowUpdate += length;
    if (this.#bytesSinceWindowUpdate < WINDOW_BYTES / 2) return;
    const window = Buffer.alloc(4);
    window.writeUInt32BE(this.#bytesSinceWindowUpdate);
    this.#bytesSinceWindowUpdate = 0;
    this.#writeFrame(WINDOW_UPDATE, 0, 0, window);
  }

  #onSettings(bytes: Buffer, start: number, length: number): void {
    for (let offset = start; offset < start + length; offset += SETTING_BYTES) {
      if (bytes.readUInt16BE(offset) !== INITIAL_WINDOW_SETTING) continue;
      const window = bytes.readUInt32BE(offset + 2);
      for (const call of this.#calls.values()) call.sendWindow += window - this.#initialStreamWindow;
      this.#initialStreamWindow = window;
    }
    this.#writeFrame(SETTINGS, ACK, 0, new Uint8Array(0));
    this.#sendBlockedMessages();
  }

  #onWindowUpdate(stream: number, bytes: number): void {
    const call = this.#calls.get(stream);
    if (stream === 0) this.#connectionWindow += bytes;
    else if (call !== undefined) call.sendWindow += bytes;
    this.#sendBlockedMessages();
  }

  /** Completes a call. The gRPC status is not parsed: a unary call succeeded if its response contains a message. */
  #finish(stream: number): void {
    const call = this.#calls.get(stream);
    if (call === undefined) return;
    this.#calls.delete(stream);
    call.onResponse(call.responseBytes < GRPC_HEADER_BYTES ? null : call.responseBytes - GRPC_HEADER_BYTES);
  }

  #close(error: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket.destroy();
    for (const { onResponse } of this.#calls.values()) onResponse(null);
    this.#calls.clear();
    this.#onClosed(error);
  }
}
