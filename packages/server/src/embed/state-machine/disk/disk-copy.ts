/**
 * Streams a snapshot of a disk-backed state (the output of `copy()`) to another member. The receiving state machine
 * gets the same chunks that the sender produced. Two snapshots of one state may have different bytes, so the stream
 * ends with a digest of all chunks, which detects a mix of two snapshots.
 *
 * Format: for each chunk, its length (4 bytes, little-endian) and its bytes. Then a length of 0, and the SHA-256 of
 * everything before it (32 bytes).
 */
import { createHash, type Hash } from 'node:crypto';
import { assert, isCorruptStore, PolderError, type SnapshotSource } from '@polder/core';
import { concatBytes } from '../codec/codec.ts';
import { stateMachineError } from '../execution.ts';

const LENGTH_BYTES = 4;
const DIGEST_BYTES = 32;
/** Maximum size of a chunk, which must fit in memory. */
const MAX_PIECE_BYTES = 64 * 1024 * 1024;

export class CopySource implements SnapshotSource {
  readonly index: number;
  readonly #pieces: Iterator<Uint8Array>;
  readonly #hash = createHash('sha256');
  #unread: Uint8Array[] = [];
  #isFinished = false;

  constructor(index: number, pieces: Iterable<Uint8Array>) {
    this.index = index;
    this.#pieces = pieces[Symbol.iterator]();
    // Pull the first chunk now: a generator runs only on its first `next`, and must capture its view before the state
    // changes again.
    this.#next();
  }

  read(maxBytes: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let remaining = maxBytes; remaining > 0; ) {
      const first = this.#unread.shift();
      if (first === undefined) {
        if (this.#isFinished) break;
        this.#next();
        continue;
      }
      const part = first.subarray(0, remaining);
      if (part.length < first.length) this.#unread.unshift(first.subarray(part.length));
      // Copied, because the state machine may reuse this memory for its next chunk.
      parts.push(new Uint8Array(part));
      remaining -= part.length;
    }
    return concatBytes(parts);
  }

  /** Queues the next chunk, or the digest at the end. Throws `SnapshotFailed`. */
  #next(): void {
    let piece: Uint8Array | null;
    try {
      do piece = this.#pull();
      while (piece?.length === 0);
    } catch (cause) {
      if (isCorruptStore(cause)) throw cause;
      const description = `the state machine failed to copy its state after entry ${this.index}`;
      throw stateMachineError(
        'SnapshotFailed',
        description,
        cause,
        'Nothing is lost. Fix the state machine and restart.',
      );
    }
    const length = new Uint8Array(LENGTH_BYTES);
    new DataView(length.buffer).setUint32(0, piece?.length ?? 0, true);
    this.#hash.update(length);
    if (piece !== null) this.#hash.update(piece);
    this.#isFinished = piece === null;
    this.#unread.push(length, piece ?? this.#hash.digest());
  }

  #pull(): Uint8Array | null {
    const { done, value } = this.#pieces.next();
    if (done === true) return null;
    if (value.length > MAX_PIECE_BYTES) throw new RangeError(`A chunk must have at most ${MAX_PIECE_BYTES} bytes`);
    return value;
  }

  rest(): Uint8Array {
    throw new Error('rest() is used only by the simulator, whose members have no disk-backed state.');
  }

  close(): void {
    if (!this.#isFinished) this.#pieces.return?.();
    this.#isFinished = true;
    this.#unread = [];
  }
}

/** Passes the chunks of a received snapshot to the state machine that restores it. */
export class CopyReceiver implements AsyncIterable<Uint8Array> {
  readonly #hash: Hash = createHash('sha256');
  /** The bytes of the next chunk that have arrived so far. */
  #parts: Uint8Array[] = [];
  #partsBytes = 0;
  /** Size of the next chunk, or null until its length prefix has arrived. */
  #pieceBytes: number | null = null;
  #isLast = false;
  #pieces: Uint8Array[] = [];
  #waitingBytes = 0;
  #isComplete = false;
  #isEnded = false;
  #isAborted = false;
  #changed = Promise.withResolvers<void>();

  /** Whether all chunks and their digest have arrived. */
  get whole(): boolean {
    return this.#isComplete;
  }

  /** Size of the chunks that the state machine has not consumed yet. */
  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Consumes received bytes. Throws `MalformedBytes`. */
  write(bytes: Uint8Array): void {
    if (this.#isComplete && bytes.length > 0) throw malformedCopyError('trailing bytes after its digest');
    this.#parts.push(bytes.slice());
    this.#partsBytes += bytes.length;
    while (!this.#isComplete && this.#partsBytes >= (this.#pieceBytes ?? LENGTH_BYTES)) this.#advance();
  }

  #advance(): void {
    const bytes = this.#take(this.#pieceBytes ?? LENGTH_BYTES);
    if (this.#pieceBytes === null) {
      this.#hash.update(bytes);
      const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
      if (length > MAX_PIECE_BYTES) throw malformedCopyError('a chunk that is too long');
      this.#isLast = length === 0;
      this.#pieceBytes = this.#isLast ? DIGEST_BYTES : length;
      return;
    }
    this.#pieceBytes = null;
    if (this.#isLast) return this.#finish(bytes);
    this.#hash.update(bytes);
    this.#pieces.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#notify();
  }

  #finish(digest: Uint8Array): void {
    if (!this.#hash.digest().equals(digest)) throw malformedCopyError('parts of different copies');
    if (this.#partsBytes > 0) throw malformedCopyError('trailing bytes after its digest');
    this.#isComplete = true;
  }

  #take(length: number): Uint8Array {
    const buffered = concatBytes(this.#parts);
    const rest = buffered.subarray(length);
    this.#parts = rest.length === 0 ? [] : [rest];
    this.#partsBytes = rest.length;
    return buffered.subarray(0, length);
  }

  /** Ends the iteration. The state machine does not see the end of the snapshot before this call. */
  end(): void {
    assert(this.#isComplete, 'end() requires a complete copy');
    this.#isEnded = true;
    this.#notify();
  }

  /** Makes the state machine's iteration throw, because the rest will not arrive. */
  abort(): void {
    this.#isAborted = true;
    this.#notify();
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }

  /** Resolves once the state machine has consumed all chunks received so far. */
  async whenDrained(): Promise<void> {
    while (this.#waitingBytes > 0 && !this.#isAborted) await this.#changed.promise;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (;;) {
      const piece = this.#pieces.shift();
      if (this.#isAborted) throw malformedCopyError('been truncated');
      if (piece !== undefined) {
        yield piece;
        this.#waitingBytes -= piece.length;
        this.#notify();
      } else if (this.#isEnded) return;
      else await this.#changed.promise;
    }
  }
}

function malformedCopyError(problem: string): PolderError {
  return new PolderError('MalformedBytes', `The state copy has ${problem}. Use another copy.`);
}
