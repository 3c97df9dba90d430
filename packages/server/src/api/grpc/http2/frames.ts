/** HTTP/2's frames (RFC 9113 §4, §6). */

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  resetStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const Flag = { endStream: 0x1, ack: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

/** Error codes (RFC 9113 §7). */
export const ErrorCode = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

/** A connection error (RFC 9113 §5.4.1). */
export class Http2Error extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export const FRAME_HEADER_BYTES = 9;
/** The default SETTINGS_MAX_FRAME_SIZE, which this server does not raise. */
export const MAX_FRAME_BYTES = 16_384;

export const MAX_WINDOW_BYTES = 2 ** 31 - 1;

export interface FrameHeader {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
}

export type OnFrame = (header: FrameHeader, payload: Uint8Array) => void;

interface FrameRule {
  /** True if the frame belongs to a stream, false if it belongs to the connection, null if either is allowed. */
  readonly isStreamLevel: boolean | null;
  /** Size of the payload, or null if it varies. */
  readonly payloadBytes: number | null;
}

/** The constraints on each frame type (RFC 9113 §6). */
const RULES: Readonly<Record<number, FrameRule>> = {
  [FrameType.data]: { isStreamLevel: true, payloadBytes: null },
  [FrameType.headers]: { isStreamLevel: true, payloadBytes: null },
  [FrameType.priority]: { isStreamLevel: true, payloadBytes: 5 },
  [FrameType.resetStream]: { isStreamLevel: true, payloadBytes: 4 },
  [FrameType.settings]: { isStreamLevel: false, payloadBytes: null },
  [FrameType.pushPromise]: { isStreamLevel: true, payloadBytes: null },
  [FrameType.ping]: { isStreamLevel: false, payloadBytes: 8 },
  [FrameType.goAway]: { isStreamLevel: false, payloadBytes: null },
  [FrameType.windowUpdate]: { isStreamLevel: null, payloadBytes: 4 },
  [FrameType.continuation]: { isStreamLevel: true, payloadBytes: null },
};

/** Throws an `Http2Error` if the stream id or the size is invalid for this frame type. */
export function checkFrame({ type, stream }: FrameHeader, payloadBytes: number): void {
  const rule = RULES[type];
  if (rule === undefined) return;
  if (rule.isStreamLevel !== null && rule.isStreamLevel !== stream > 0) {
    throw new Http2Error(ErrorCode.protocol, `a frame of type ${type} is on stream ${stream}`);
  }
  if (rule.payloadBytes !== null && rule.payloadBytes !== payloadBytes) {
    throw new Http2Error(ErrorCode.frameSize, `a frame of type ${type} has ${payloadBytes} bytes`);
  }
}

/** Writes a frame header into `target` at `offset`. */
export function writeFrameHeader(
  target: Buffer,
  offset: number,
  length: number,
  { type, flags, stream }: FrameHeader,
): void {
  target[offset] = length >> 16;
  target[offset + 1] = length >> 8;
  target[offset + 2] = length;
  target[offset + 3] = type;
  target[offset + 4] = flags;
  target.writeUInt32BE(stream, offset + 5);
}

export function encodeFrame(header: FrameHeader, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length);
  writeFrameHeader(frame, 0, payload.length, header);
  frame.set(payload, FRAME_HEADER_BYTES);
  return frame;
}

export function encodeUint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return bytes;
}

/** Splits a connection's bytes into frames. Payloads alias the received chunk, unless they span several chunks. */
export class FrameSplitter {
  readonly #onFrame: OnFrame;
  readonly #header = Buffer.alloc(FRAME_HEADER_BYTES);
  #headerBytesRead = 0;
  /** The payload that spans several chunks, or null if the next byte belongs to a header. */
  #payload: Uint8Array | null = null;
  #payloadBytesRead = 0;

  constructor(onFrame: OnFrame) {
    this.#onFrame = onFrame;
  }

  /**
   * Consumes one frame from the chunk, or as much of the frame as is available, and returns the next offset to read.
   * Throws an `Http2Error` if the frame is too large, and propagates errors from `onFrame`.
   */
  consume(chunk: Buffer, offset: number): number {
    if (this.#headerBytesRead > 0) return this.#consumePartialFrame(chunk, offset);
    const start = offset + FRAME_HEADER_BYTES;
    if (chunk.length < start) return this.#consumePartialFrame(chunk, offset);
    const end = start + readLength(chunk, offset);
    if (chunk.length < end) return this.#consumePartialFrame(chunk, offset);
    this.#onFrame(readFrameHeader(chunk, offset), chunk.subarray(start, end));
    return end;
  }

  #consumePartialFrame(chunk: Buffer, offset: number): number {
    let next = offset;
    if (this.#payload === null) {
      next += chunk.copy(this.#header, this.#headerBytesRead, offset);
      this.#headerBytesRead += next - offset;
      if (this.#headerBytesRead < FRAME_HEADER_BYTES) return next;
      this.#payload = new Uint8Array(readLength(this.#header, 0));
      this.#payloadBytesRead = 0;
    }
    const part = chunk.subarray(next, next + this.#payload.length - this.#payloadBytesRead);
    this.#payload.set(part, this.#payloadBytesRead);
    this.#payloadBytesRead += part.length;
    if (this.#payloadBytesRead === this.#payload.length) {
      const payload = this.#payload;
      this.#payload = null;
      this.#headerBytesRead = 0;
      this.#onFrame(readFrameHeader(this.#header, 0), payload);
    }
    return next + part.length;
  }
}

function readLength(header: Buffer, offset: number): number {
  const length = ((header[offset] as number) << 16) | header.readUInt16BE(offset + 1);
  if (length > MAX_FRAME_BYTES) throw new Http2Error(ErrorCode.frameSize, `a frame has ${length} bytes`);
  return length;
}

function readFrameHeader(header: Buffer, offset: number): FrameHeader {
  // The highest bit of the stream id is reserved.
  const stream = header.readUInt32BE(offset + 5) & 0x7fff_ffff;
  return { type: header[offset + 3] as number, flags: header[offset + 4] as number, stream };
}
