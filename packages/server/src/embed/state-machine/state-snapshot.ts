/**
 * Streams the snapshot of a state machine. The layout is: length of all that follows, header, state length, state.
 *
 * The lengths come first, so the whole state must be encoded before `read` can return the first byte. Each call of
 * `prepare` encodes a small part, and returns whether the encoding is finished.
 */
import {
  assert,
  ByteReader,
  ByteWriter,
  concatBytes,
  PolderError,
  type SnapshotSource,
  type SnapshotStage,
} from '@polder/core/internal';
import { asError } from '../../base/errors.ts';
import type { StateDecoding } from './codec/json-decoding.ts';
import { EMPTY_BYTES, type StateEncoding } from './codec/json-encoding.ts';

const LENGTH_BYTES = 8;

export class StateSnapshot implements SnapshotSource {
  readonly index: number;
  #header: readonly Uint8Array[];
  /** The encoding in progress, or null once it is finished or closed. */
  #encoding: StateEncoding | null;
  #chunks: Uint8Array[] = [];
  /** The unread part of the current chunk. */
  #currentChunk: Uint8Array = EMPTY_BYTES;
  #nextChunkIndex = 0;
  #failure: Error | null = null;

  constructor(index: number, header: readonly Uint8Array[], encoding: StateEncoding) {
    this.index = index;
    this.#header = header;
    this.#encoding = encoding;
  }

  /** Whether the state has been fully copied, so that the state machine may mutate it again. */
  get isStateCopied(): boolean {
    return this.#encoding?.isStateCopied !== false;
  }

  finishCopying(): void {
    try {
      while (!this.isStateCopied) this.prepare();
    } catch {
      // The snapshot's reader gets the error from its next call.
    }
  }

  prepare(): boolean {
    if (this.#failure !== null) throw this.#failure;
    if (this.#encoding === null) return true;
    let chunk: Uint8Array | null;
    try {
      chunk = this.#encoding.next();
    } catch (error) {
      this.#failure = asError(error);
      this.close();
      throw error;
    }
    if (chunk !== null) {
      if (chunk.length > 0) this.#chunks.push(chunk);
      return false;
    }
    this.#encoding = null;
    this.#chunks = frameChunks(this.#header, this.#chunks);
    this.#header = [];
    return true;
  }

  read(maxBytes: number): Uint8Array {
    while (!this.prepare()) {
      // If the caller skipped `prepare`, encode the whole state now.
    }
    const parts: Uint8Array[] = [];
    for (let remaining = maxBytes; remaining > 0;) {
      if (this.#currentChunk.length === 0 && !this.#advance()) break;
      const part = this.#currentChunk.subarray(0, remaining);
      this.#currentChunk = this.#currentChunk.subarray(part.length);
      parts.push(part);
      remaining -= part.length;
    }
    return parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(parts);
  }

  #advance(): boolean {
    const chunk = this.#chunks[this.#nextChunkIndex];
    if (chunk === undefined) return false;
    this.#currentChunk = chunk;
    // Release the chunk's memory once it has been read.
    this.#chunks[this.#nextChunkIndex++] = EMPTY_BYTES;
    return true;
  }

  rest(): Uint8Array {
    while (!this.prepare()) {
      // If the caller skipped `prepare`, encode the whole state now.
    }
    return concatBytes([this.#currentChunk, ...this.#chunks]);
  }

  close(): void {
    this.#encoding = null;
    this.#chunks = [];
    this.#header = [];
    this.#currentChunk = EMPTY_BYTES;
  }
}

/** Adds the two lengths of the layout, without copying the chunks. */
function frameChunks(header: readonly Uint8Array[], state: readonly Uint8Array[]): Uint8Array[] {
  const sumLengths = (chunks: readonly Uint8Array[]): number => chunks.reduce((sum, { length }) => sum + length, 0);
  const stateLength = new ByteWriter();
  stateLength.varint(sumLengths(state));
  const body = [...header, stateLength.take(), ...state];
  const bodyLength = new Uint8Array(LENGTH_BYTES);
  new DataView(bodyLength.buffer).setFloat64(0, sumLengths(body));
  return [bodyLength, ...body];
}

/** Callbacks that decode and install the parts of a snapshot. */
export interface SnapshotHandlers<Header> {
  /** Reads the header: everything before the state's length. Throws `MalformedBytes` if the bytes end early. */
  readonly readHeader: (reader: ByteReader) => Header;
  readonly startDecoding: () => StateDecoding<unknown>;
  readonly install: (header: Header, decodeState: () => unknown, stateBytes: number) => void;
}

interface IncomingState<Header> {
  readonly header: Header;
  readonly decoding: StateDecoding<unknown>;
  /** Size of the whole state, and how much of it has arrived. */
  readonly sizeBytes: number;
  receivedBytes: number;
}

/** The staging area for an incoming snapshot. It decodes the bytes as they arrive. */
export class StateSnapshotStage<Header> implements SnapshotStage {
  readonly #handlers: SnapshotHandlers<Header>;
  /** The buffered start of the snapshot, until the header is complete. */
  #prefixChunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Number of buffered bytes at which to retry parsing the header. */
  #retryAtBytes = LENGTH_BYTES;
  #state: IncomingState<Header> | null = null;
  /**
   * The first decoding error. Throwing it is deferred until `install`, so that checksum verification can report a
   * corrupt snapshot first.
   */
  #failure: Error | null = null;

  constructor(handlers: SnapshotHandlers<Header>) {
    this.#handlers = handlers;
  }

  write(bytes: Uint8Array): void {
    if (this.#state !== null) return this.#decode(this.#state, bytes);
    this.#prefixChunks.push(new Uint8Array(bytes));
    this.#bufferedBytes += bytes.length;
    if (this.#bufferedBytes >= this.#retryAtBytes) this.#tryReadHeader();
  }

  #tryReadHeader(): void {
    const prefix = concatBytes(this.#prefixChunks);
    const sizeBytes = LENGTH_BYTES + new DataView(prefix.buffer).getFloat64(0);
    if (!Number.isSafeInteger(sizeBytes) || prefix.length > sizeBytes) throw lengthMismatchError();
    const reader = new ByteReader(prefix.subarray(LENGTH_BYTES));
    try {
      const header = this.#handlers.readHeader(reader);
      const stateBytes = reader.varint();
      if (prefix.length - reader.remaining + stateBytes !== sizeBytes) throw lengthMismatchError();
      this.#state = { header, decoding: this.#handlers.startDecoding(), sizeBytes: stateBytes, receivedBytes: 0 };
    } catch (error) {
      const needsMoreBytes =
        error instanceof PolderError && error.code === 'MalformedBytes' && prefix.length < sizeBytes;
      if (!needsMoreBytes) throw error;
      // The header may be long, so retry only when the buffer has doubled.
      [this.#prefixChunks, this.#retryAtBytes] = [[prefix], Math.min(2 * prefix.length, sizeBytes)];
      return;
    }
    this.#prefixChunks = [];
    this.#decode(this.#state, reader.rest());
  }

  #decode(state: IncomingState<Header>, bytes: Uint8Array): void {
    state.receivedBytes += bytes.length;
    if (state.receivedBytes > state.sizeBytes) throw lengthMismatchError();
    if (this.#failure !== null) return;
    try {
      state.decoding.write(bytes);
    } catch (error) {
      this.#failure = asError(error);
    }
  }

  /** Whether the whole snapshot has arrived. */
  get whole(): boolean {
    return this.#state !== null && this.#state.receivedBytes === this.#state.sizeBytes;
  }

  install(): void {
    assert(this.#state !== null && this.whole, 'only a complete snapshot can be installed');
    const { header, decoding, sizeBytes } = this.#state;
    const decodeState = (): unknown => {
      if (this.#failure !== null) throw this.#failure;
      return decoding.end();
    };
    this.#handlers.install(header, decodeState, sizeBytes);
    this.discard();
  }

  discard(): void {
    this.#state = null;
    this.#prefixChunks = [];
  }

  save(): void {
    throw new Error('save() and load() are used only by the simulator, which does not run this state machine.');
  }

  load(): void {
    this.save();
  }
}

function lengthMismatchError(): PolderError {
  return new PolderError(
    'MalformedBytes',
    'The length of the snapshot does not match its header. Use another snapshot.',
  );
}
