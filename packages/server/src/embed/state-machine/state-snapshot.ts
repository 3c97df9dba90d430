/**
 * Streams the snapshot of a state machine. The layout is: remaining length, header, state length, state.
 *
 * The lengths come first, so the whole state must be encoded before the first byte is read. `prepare` does that in
 * small steps.
 */
import { assert, ByteReader, ByteWriter, PolderError, type SnapshotSource, type SnapshotStage } from '@polder/core';
import { asError } from '../../base/errors.ts';
import { concatBytes } from './codec/codec.ts';
import type { StateDecoding } from './codec/json-decoding.ts';
import { EMPTY_BYTES, type StateEncoding } from './codec/json-encoding.ts';

const LENGTH_BYTES = 8;

export class StateSnapshot implements SnapshotSource {
  readonly index: number;
  #header: Uint8Array;
  /** The encoding in progress, or null once it is finished or closed. */
  #encoding: StateEncoding | null;
  #pieces: Uint8Array[] = [];
  /** The unread part of the current chunk. */
  #currentPiece: Uint8Array = EMPTY_BYTES;
  #nextPieceIndex = 0;

  constructor(index: number, header: Uint8Array, encoding: StateEncoding) {
    this.index = index;
    this.#header = header;
    this.#encoding = encoding;
  }

  /** Whether the state machine may change its state again. */
  get isCopied(): boolean {
    return this.#encoding?.isCopied !== false;
  }

  finishCopying(): void {
    while (!this.isCopied) this.prepare();
  }

  prepare(): boolean {
    if (this.#encoding === null) return true;
    const piece = this.#encoding.next();
    if (piece !== null) {
      if (piece.length > 0) this.#pieces.push(piece);
      return false;
    }
    this.#encoding = null;
    this.#currentPiece = this.#encodePrefix(this.#pieces.reduce((sum, { length }) => sum + length, 0));
    return true;
  }

  #encodePrefix(stateBytes: number): Uint8Array {
    const writer = new ByteWriter(this.#header.length + 16);
    writer.raw(this.#header);
    writer.varint(stateBytes);
    const prefix = new Uint8Array(LENGTH_BYTES + writer.length);
    new DataView(prefix.buffer).setFloat64(0, writer.length + stateBytes);
    prefix.set(writer.finish(), LENGTH_BYTES);
    this.#header = EMPTY_BYTES;
    return prefix;
  }

  read(maxBytes: number): Uint8Array {
    while (!this.prepare()) {
      // If the caller skipped `prepare`, encode the whole state now.
    }
    const parts: Uint8Array[] = [];
    for (let remaining = maxBytes; remaining > 0; ) {
      if (this.#currentPiece.length === 0 && !this.#advance()) break;
      const part = this.#currentPiece.subarray(0, remaining);
      this.#currentPiece = this.#currentPiece.subarray(part.length);
      parts.push(part);
      remaining -= part.length;
    }
    return parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(parts);
  }

  #advance(): boolean {
    const piece = this.#pieces[this.#nextPieceIndex];
    if (piece === undefined) return false;
    this.#currentPiece = piece;
    // Release the chunk's memory once it has been read.
    this.#pieces[this.#nextPieceIndex++] = EMPTY_BYTES;
    return true;
  }

  rest(): Uint8Array {
    while (!this.prepare()) {
      // If the caller skipped `prepare`, encode the whole state now.
    }
    return concatBytes([this.#currentPiece, ...this.#pieces]);
  }

  close(): void {
    this.#encoding = null;
    this.#pieces = [];
    this.#header = EMPTY_BYTES;
    this.#currentPiece = EMPTY_BYTES;
  }
}

/** Callbacks that decode and install the parts of a snapshot. */
export interface SnapshotParts<Head> {
  /** Reads the header: everything before the state's length. Throws `MalformedBytes` if the bytes end early. */
  readonly readHeader: (reader: ByteReader) => Head;
  readonly newState: () => StateDecoding<unknown>;
  readonly install: (head: Head, state: () => unknown, stateBytes: number) => void;
}

interface IncomingState<Head> {
  readonly head: Head;
  readonly decoding: StateDecoding<unknown>;
  /** Size of the whole state, and how much of it has arrived. */
  readonly sizeBytes: number;
  arrivedBytes: number;
}

/** Decodes a snapshot as it arrives. */
export class StateStage<Head> implements SnapshotStage {
  readonly #parts: SnapshotParts<Head>;
  /** The buffered start of the snapshot, until the header is complete. */
  #prefixChunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Number of buffered bytes at which to retry parsing the header. */
  #retryAtBytes = LENGTH_BYTES;
  #state: IncomingState<Head> | null = null;
  /**
   * The first decoding error. It is thrown only on install, so that a corrupt snapshot is reported as a checksum
   * mismatch instead.
   */
  #failure: Error | null = null;

  constructor(parts: SnapshotParts<Head>) {
    this.#parts = parts;
  }

  write(bytes: Uint8Array): void {
    if (this.#state !== null) return this.#decode(this.#state, bytes);
    this.#prefixChunks.push(bytes.slice());
    this.#bufferedBytes += bytes.length;
    if (this.#bufferedBytes >= this.#retryAtBytes) this.#tryReadHeader();
  }

  #tryReadHeader(): void {
    const prefix = concatBytes(this.#prefixChunks);
    const sizeBytes = LENGTH_BYTES + new DataView(prefix.buffer).getFloat64(0);
    if (!Number.isSafeInteger(sizeBytes) || prefix.length > sizeBytes) throw lengthMismatchError();
    const reader = new ByteReader(prefix.subarray(LENGTH_BYTES));
    try {
      const head = this.#parts.readHeader(reader);
      const stateBytes = reader.varint();
      if (prefix.length - reader.remaining + stateBytes !== sizeBytes) throw lengthMismatchError();
      this.#state = { head, decoding: this.#parts.newState(), sizeBytes: stateBytes, arrivedBytes: 0 };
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

  #decode(state: IncomingState<Head>, bytes: Uint8Array): void {
    state.arrivedBytes += bytes.length;
    if (state.arrivedBytes > state.sizeBytes) throw lengthMismatchError();
    if (this.#failure !== null) return;
    try {
      state.decoding.write(bytes);
    } catch (error) {
      this.#failure = asError(error);
    }
  }

  /** Whether the whole snapshot has arrived. */
  get whole(): boolean {
    return this.#state !== null && this.#state.arrivedBytes === this.#state.sizeBytes;
  }

  install(): void {
    assert(this.#state !== null && this.whole, 'only a complete snapshot can be installed');
    const { head, decoding, sizeBytes } = this.#state;
    const state = (): unknown => {
      if (this.#failure !== null) throw this.#failure;
      return decoding.end();
    };
    this.#parts.install(head, state, sizeBytes);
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
