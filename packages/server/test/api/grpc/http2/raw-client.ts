/** A test client that sends raw HTTP/2 frames, including invalid ones. */
import { connect, type Socket } from 'node:net';
import {
  encodeFrame,
  encodeUint32,
  Flag,
  type FrameHeader,
  FrameSplitter,
  FrameType,
} from '../../../../src/api/grpc/http2/frames.ts';
import { encodeHeaders } from '../../../../src/api/grpc/http2/hpack.ts';
import type { StreamReader } from '../../../../src/api/grpc/http2/stream.ts';

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
export const EMPTY = new Uint8Array(0);
export const REQUEST_HEADERS = encodeHeaders({ ':method': 'POST', ':path': '/', ':scheme': 'http', ':authority': 'a' });

export const frame = (type: number, flags: number, stream: number, payload: Uint8Array = EMPTY): Buffer =>
  encodeFrame({ type, flags, stream }, payload);
export const headers = (stream: number, flags: number = Flag.endHeaders, block: Uint8Array = REQUEST_HEADERS): Buffer =>
  frame(FrameType.headers, flags, stream, block);
export const data = (stream: number, payload: Uint8Array, flags: number = Flag.endStream): Buffer =>
  frame(FrameType.data, flags, stream, payload);
export const settings = (...pairs: [number, number][]): Buffer =>
  frame(
    FrameType.settings,
    0,
    0,
    Buffer.concat(pairs.map(([name, value]) => Buffer.concat([Buffer.from([0, name]), encodeUint32(value)]))),
  );
export const windowUpdate = (stream: number, bytes: number): Buffer =>
  frame(FrameType.windowUpdate, 0, stream, encodeUint32(bytes));

/** Creates a reader from the given callbacks. Omitted callbacks do nothing. */
export const createReader = (callbacks: Partial<StreamReader>): StreamReader => ({
  onData: () => undefined,
  onEnd: () => undefined,
  onDrain: () => undefined,
  onClose: () => undefined,
  ...callbacks,
});

export interface ReceivedFrame extends FrameHeader {
  readonly payload: Uint8Array;
}

export class RawClient {
  readonly socket: Socket;
  readonly frames: ReceivedFrame[] = [];
  #wakeWaiter: () => void = () => undefined;

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1');
    const splitter = new FrameSplitter((header, payload) => this.frames.push({ ...header, payload }));
    this.socket.on('error', () => undefined);
    this.socket.on('data', (chunk: Buffer) => {
      for (let offset = 0; offset < chunk.length;) offset = splitter.consume(chunk, offset);
      this.#wakeWaiter();
    });
    this.socket.on('close', () => this.#wakeWaiter());
  }

  send(...frames: Uint8Array[]): void {
    this.socket.write(Buffer.concat(frames));
  }

  /** Waits for a frame, and removes it and all earlier frames from `frames`. */
  nextFrame(type: number, stream: number): Promise<ReceivedFrame> {
    return this.waitForFrame((frame) => frame.type === type && frame.stream === stream);
  }

  async waitForFrame(isWanted: (frame: ReceivedFrame) => boolean): Promise<ReceivedFrame> {
    for (;;) {
      const index = this.frames.findIndex(isWanted);
      if (index !== -1) return this.frames.splice(0, index + 1)[index] as ReceivedFrame;
      if (this.socket.closed) throw new Error('the connection closed before the expected frame arrived');
      await new Promise<void>((resolve) => {
        this.#wakeWaiter = resolve;
      });
    }
  }
}
