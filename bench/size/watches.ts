/** Multiplexes many etcd watches on one stream. It only counts the events, without decoding them. */
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { bytesField, varintField } from '../kv/protobuf.ts';

const GRPC_HEADER_BYTES = 5;
const [CREATED_FIELD, CANCELED_FIELD, EVENTS_FIELD] = [3, 4, 11];
const LENGTH_DELIMITED = 2;
const WINDOW_BYTES = 2 ** 24;

export interface WatchRequest {
  readonly key: string;
  readonly rangeEnd: string;
  /** The first revision to watch. Default: the next revision. */
  readonly startRevision?: number;
}

export class WatchStream {
  readonly #session: ClientHttp2Session;
  readonly #stream: ClientHttp2Stream;
  #buffered: Buffer = Buffer.alloc(0);
  /** Number of watches that the store has created. */
  createdCount = 0;
  /** Number of events that have arrived, over all watches. */
  eventCount = 0;
  #failure: Error | null = null;
  /** Wakes the waiting caller when data or an error arrives. */
  #wake: () => void = () => undefined;

  constructor(host: string, port: number) {
    this.#session = connect(`http://${host}:${port}`, { settings: { initialWindowSize: WINDOW_BYTES } });
    this.#session.on('error', (error) => this.#fail(error));
    this.#session.on('connect', () => this.#session.setLocalWindowSize(WINDOW_BYTES));
    const headers = { ':method': 'POST', ':path': '/etcdserverpb.Watch/Watch', 'content-type': 'application/grpc' };
    this.#stream = this.#session.request({ ...headers, te: 'trailers' });
    this.#stream.on('error', (error) => this.#fail(error));
    this.#stream.on('end', () => this.#fail(new Error('the watch stream has ended')));
    this.#stream.on('data', (chunk: Buffer) => this.#onData(chunk));
  }

  create({ key, rangeEnd, startRevision }: WatchRequest): void {
    const fields = [bytesField(1, Buffer.from(key)), bytesField(2, Buffer.from(rangeEnd))];
    if (startRevision !== undefined) fields.push(varintField(3, startRevision));
    const message = bytesField(1, Buffer.concat(fields));
    const header = Buffer.alloc(GRPC_HEADER_BYTES);
    header.writeUInt32BE(message.length, 1);
    this.#stream.write(Buffer.concat([header, message]));
  }

  async waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      if (this.#failure !== null) throw this.#failure;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  close(): void {
    this.#session.destroy();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  #onData(chunk: Buffer): void {
    const bytes = this.#buffered.length === 0 ? chunk : Buffer.concat([this.#buffered, chunk]);
    let offset = 0;
    while (bytes.length - offset >= GRPC_HEADER_BYTES) {
      const end = offset + GRPC_HEADER_BYTES + bytes.readUInt32BE(offset + 1);
      if (bytes.length < end) break;
      this.#onResponse(bytes.subarray(offset + GRPC_HEADER_BYTES, end));
      offset = end;
    }
    this.#buffered = bytes.subarray(offset);
    this.#wake();
  }

  #onResponse(message: Buffer): void {
    for (const fieldNumber of readFieldNumbers(message)) {
      if (fieldNumber === EVENTS_FIELD) this.eventCount++;
      else if (fieldNumber === CREATED_FIELD) this.createdCount++;
      else if (fieldNumber === CANCELED_FIELD) this.#fail(new Error('the store has canceled a watch'));
    }
  }
}

/** Yields the field numbers of a protobuf message. Only varint and length-delimited fields are supported. */
function* readFieldNumbers(message: Buffer): Generator<number> {
  let offset = 0;
  const readVarint = (): number => {
    let [value, scale] = [0, 1];
    for (; ; scale *= 128) {
      const byte = message[offset++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
    }
  };
  while (offset < message.length) {
    const tag = readVarint();
    const value = readVarint();
    if (tag % 8 === LENGTH_DELIMITED) offset += value;
    yield Math.floor(tag / 8);
  }
}
