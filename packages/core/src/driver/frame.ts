/**
 * The two layers of framing between members:
 * - A driver frame (`FrameWriter`, `decodeFrame`) contains the sender's data directory ID, the replica's message, and
 *   the sender's cluster ID.
 * - A connection frame (`wrapFrame`, `FrameReader`) carries a payload, such as a driver frame. Its layout is
 *   {u32 length, u32 crc32c, u8 channel, payload}, little-endian. Length and checksum cover channel and payload.
 */
import { assert } from '../base/assert.ts';
import { ByteReader, ByteWriter, encodeShortLived, encodeToBytes } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import type { Codec } from '../consensus/replica.ts';

/** Encodes messages. A message to several peers is encoded only once. */
export class FrameWriter<Message> {
  readonly #codec: Codec<Message>;
  readonly #directoryId: number;
  readonly #writer = new ByteWriter();
  #lastMessage: { readonly message: Message; readonly cluster: number; readonly frame: Uint8Array } | null = null;

  constructor(codec: Codec<Message>, directoryId: number) {
    this.#codec = codec;
    this.#directoryId = directoryId;
  }

  encode(message: Message, cluster: number): Uint8Array {
    if (this.#lastMessage?.message === message && this.#lastMessage.cluster === cluster) return this.#lastMessage.frame;
    this.#writer.clear();
    this.#writer.varint(this.#directoryId);
    this.#codec.encode(this.#writer, message);
    this.#writer.varint(cluster);
    const frame = this.#writer.finish();
    this.#lastMessage = { message, cluster, frame };
    return frame;
  }
}

/**
 * Decodes a frame without copying: the message shares the frame's memory. `directory` and `cluster` are the sender's
 * data directory ID and cluster ID. Throws `MalformedBytes`.
 */
export function decodeFrame<Message>(
  codec: Codec<Message>,
  frame: Uint8Array,
): { directory: number; message: Message; cluster: number } {
  const reader = new ByteReader(frame, 'shared');
  const directory = reader.varint();
  const message = codec.decode(reader);
  const cluster = reader.varint();
  reader.end();
  return { directory, message, cluster };
}

// ── on a connection ───────────────────────────────────────────────────────────────────────────────────────────

export const MAX_FRAME_BYTES = 4 * 1024 * 1024;
const HEADER_BYTES = 8;

export type FrameFault = 'oversize' | 'empty' | 'checksum';

export type ReadResult =
  | { readonly type: 'frame'; readonly channel: number; readonly payload: Uint8Array }
  | { readonly type: 'fault'; readonly fault: FrameFault };

export function wrapFrame(channel: number, payload: Uint8Array): Uint8Array {
  return encodeToBytes((writer) => {
    writeHeader(writer, channel, payload);
    writer.raw(payload);
  });
}

/** Payloads of at least this size are sent without copying. For smaller ones, a copy is cheaper than a second write. */
const ZERO_COPY_MIN_BYTES = 4 * 1024;

interface WrappedFrame {
  readonly channel: number;
  readonly payload: Uint8Array;
  readonly buffers: readonly Uint8Array[];
}

let lastWrapped: WrappedFrame | null = null;

/**
 * Returns a frame as a list of buffers to write in order. A leader sends the same payload to each peer, so the latest
 * frame is cached. The payload must not be modified afterwards.
 */
export function toFrameBuffers(channel: number, payload: Uint8Array): readonly Uint8Array[] {
  if (lastWrapped?.payload !== payload || lastWrapped.channel !== channel) {
    lastWrapped = { channel, payload, buffers: buildFrameBuffers(channel, payload) };
  }
  return lastWrapped.buffers;
}

/** Sent frames share a slab, which is never reused. Received frames do not, because the log retains their entries. */
function buildFrameBuffers(channel: number, payload: Uint8Array): readonly Uint8Array[] {
  const isCopied = payload.length < ZERO_COPY_MIN_BYTES;
  const bytes = encodeShortLived((writer) => {
    writeHeader(writer, channel, payload);
    if (isCopied) writer.raw(payload);
  });
  return isCopied ? [bytes] : [bytes, payload];
}

const channelByte = new Uint8Array(1);

function writeHeader(writer: ByteWriter, channel: number, payload: Uint8Array): void {
  assert(channel >= 0 && channel <= 0xff, 'a channel is a byte');
  assert(payload.length < MAX_FRAME_BYTES, 'a frame fits its limit');
  channelByte[0] = channel;
  writer.u32(1 + payload.length);
  writer.u32(crc32c(payload, 0, payload.length, crc32c(channelByte)));
  writer.u8(channel);
}

/** Splits a byte stream into frames. It returns no more frames after a malformed one. */
export class FrameReader {
  readonly #header = new Uint8Array(HEADER_BYTES);
  readonly #headerView = new DataView(this.#header.buffer);
  #headerOffset = 0;
  #body: Uint8Array | null = null;
  #bodyOffset = 0;
  #hasFailed = false;
  #maxBytes: number;

  constructor(maxBytes: number) {
    assert(maxBytes > 0 && maxBytes <= MAX_FRAME_BYTES, 'the frame limit is within the protocol maximum');
    this.#maxBytes = maxBytes;
  }

  /** Maximum frame size. It is small until the peer has identified itself. */
  set maxBytes(value: number) {
    assert(value > 0 && value <= MAX_FRAME_BYTES, 'the frame limit is within the protocol maximum');
    this.#maxBytes = value;
  }

  /** Passes each complete frame to `receive`, with a copy of its payload. `receive` may change `maxBytes`. */
  push(chunk: Uint8Array, receive: (result: ReadResult) => void): void {
    let offset = 0;
    while (offset < chunk.length && !this.#hasFailed) {
      if (this.#body === null) {
        const byteCount = Math.min(HEADER_BYTES - this.#headerOffset, chunk.length - offset);
        this.#header.set(chunk.subarray(offset, offset + byteCount), this.#headerOffset);
        this.#headerOffset += byteCount;
        offset += byteCount;
        if (this.#headerOffset === HEADER_BYTES) this.#startBody(receive);
        continue;
      }
      const byteCount = Math.min(this.#body.length - this.#bodyOffset, chunk.length - offset);
      this.#body.set(chunk.subarray(offset, offset + byteCount), this.#bodyOffset);
      this.#bodyOffset += byteCount;
      offset += byteCount;
      if (this.#bodyOffset === this.#body.length) this.#finishBody(this.#body, receive);
    }
  }

  #startBody(receive: (result: ReadResult) => void): void {
    const length = this.#headerView.getUint32(0, true);
    if (length > this.#maxBytes) return this.#fail('oversize', receive);
    if (length === 0) return this.#fail('empty', receive);
    this.#body = new Uint8Array(length);
    this.#bodyOffset = 0;
  }

  #finishBody(body: Uint8Array, receive: (result: ReadResult) => void): void {
    if (crc32c(body) !== this.#headerView.getUint32(4, true)) return this.#fail('checksum', receive);
    this.#body = null;
    this.#headerOffset = 0;
    receive({ type: 'frame', channel: body[0] as number, payload: body.subarray(1) });
  }

  #fail(fault: FrameFault, receive: (result: ReadResult) => void): void {
    this.#hasFailed = true;
    this.#body = null;
    receive({ type: 'fault', fault });
  }
}
