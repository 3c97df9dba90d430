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

export interface FrameHead {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
}

export type OnFrame = (head: FrameHead, payload: Uint8Array) => void;

interface FrameRule {
  /** True if the frame belongs to a stream, false if it belongs to the connection, null if either is allowed. */
  readonly hasStream: boolean | null;
  /** Size of the payload, or null if it varies. */
  readonly bytes: number | null;
}

/** The constraints on each frame type (RFC 9113 §6). */
const RULES: Readonly<Record<number, FrameRule>> = {
  [FrameType.data]: { hasStream: true, bytes: null },
  [FrameType.headers]: { hasStream: true, bytes: null },
  [FrameType.priority]: { hasStream: true, bytes: 5 },
  [FrameType.resetStream]: { hasStream: true, bytes: 4 },
  [FrameType.settings]: { hasStream: false, bytes: null },
  [FrameType.pushPromise]: { hasStream: true, bytes: null },
  [FrameType.ping]: { hasStream: false, bytes: 8 },
  [FrameType.goAway]: { hasStream: false, bytes: null },
  [FrameType.windowUpdate]: { hasStream: null, bytes: 4 },
  [FrameType.continuation]: { hasStream: true, bytes: null },
};

/** Throws an `Http2Error` if the stream id or the size is invalid for this frame type. */
export function checkFrame({ type, stream }: FrameHead, bytes: number): void {
  const rule = RULES[type];
  if (rule === undefined) return;
  if (rule.hasStream !== null && rule.hasStream !== stream > 0) {
    throw new Http2Error(ErrorCode.protocol, `a frame of type ${type} is on stream ${stream}`);
  }
  if (rule.bytes !== null && rule.bytes !== bytes) {
    throw new Http2Error(ErrorCode.frameSize, `a frame of type ${type} has ${bytes} bytes`);
  }
}

/** Writes a frame header into `target` at `offset`. */
export function writeFrameHead(target: Buffer, at: number, length: number, { type, flags, stream }: FrameHead): void {
  target[at] = length >> 16;
  target[at + 1] = length >> 8;
  target[at + 2] = length;
  target[at + 3] = type;
  target[at + 4] = flags;
  target.writeUInt32BE(stream, at + 5);
}

export function encodeFrame(head: FrameHead, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.length);
  writeFrameHead(frame, 0, payload.length, head);
  frame.set(payload, FRAME_HEADER_BYTES);
  return frame;
}

export function uint32(value: number): Uint8Array {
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
  take(chunk: Buffer, at: number): number {
    if (this.#headerBytesRead > 0) return this.#takePart(chunk, at);
    const start = at + FRAME_HEADER_BYTES;
    if (chunk.length < start) return this.#takePart(chunk, at);
    const end = start + readLength(chunk, at);
    if (chunk.length < end) return this.#takePart(chunk, at);
    this.#onFrame(readFrameHead(chunk, at), chunk.subarray(start, end));
    return end;
  }

  #takePart(chunk: Buffer, at: number): number {
    let next = at;
    if (this.#payload === null) {
      next += chunk.copy(this.#header, this.#headerBytesRead, at);
      this.#headerBytesRead += next - at;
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
      this.#onFrame(readFrameHead(this.#header, 0), payload);
    }
    return next + part.length;
  }
}

function readLength(header: Buffer, at: number): number {
  const length = ((header[at] as number) << 16) | header.readUInt16BE(at + 1);
  if (length > MAX_FRAME_BYTES) throw new Http2Error(ErrorCode.frameSize, `a frame has ${length} bytes`);
  return length;
}

function readFrameHead(header: Buffer, at: number): FrameHead {
  // The highest bit of the stream id is reserved.
  const stream = header.readUInt32BE(at + 5) & 0x7fff_ffff;
  return { type: header[at + 3] as number, flags: header[at + 4] as number, stream };
}
