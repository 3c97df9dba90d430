/**
 * Streams a snapshot of a disk-backed state to another member. The snapshot comes from the state machine's `copy()`,
 * so error messages call it a "copy". The receiving state machine gets the same chunks that the sender produced. Two
 * snapshots of the same state may differ in their bytes, so their chunks must not be mixed. A digest at the end of the
 * stream detects such a mix.
 *
 * Format: each chunk is a length (4 bytes, little-endian) followed by the data. The stream ends with a length of 0,
 * then the SHA-256 of all preceding bytes (32 bytes).
 */
import { createHash, type Hash } from 'node:crypto';
import { assert, concatBytes, isCorruptStore, PolderError, type SnapshotSource } from '@polder/core/internal';
import { asError } from '../../../base/errors.ts';
import { ignoreRejection, requireSync } from '../callbacks.ts';
import { stateMachineError } from '../execution.ts';

const LENGTH_BYTES = 4;
const DIGEST_BYTES = 32;
/** Maximum size of a chunk, which must fit in memory. */
const MAX_CHUNK_BYTES = 64 * 1024 * 1024;

interface SourceOptions {
  /** A commit that must finish before the copy starts. No entry may be applied until then. */
  readonly pendingCommit?: Promise<void> | null;
  readonly onFailure?: (error: PolderError) => void;
}

export class DiskSnapshotSource implements SnapshotSource {
  readonly index: number;
  readonly #copy: () => Iterable<Uint8Array>;
  readonly #onFailure: SourceOptions['onFailure'];
  #chunks: Iterator<Uint8Array> | null = null;
  #startFailure: Error | null = null;
  readonly #hash = createHash('sha256');
  #unreadBuffers: Uint8Array[] = [];
  #isFinished = false;

  constructor(
    index: number,
    copy: () => Iterable<Uint8Array>,
    { pendingCommit = null, onFailure }: SourceOptions = {},
  ) {
    this.index = index;
    this.#copy = copy;
    this.#onFailure = onFailure;
    // Pull the first chunk now. If `copy` is a generator, it does not start until its first `next()`, and it must
    // capture the state before another entry is applied.
    if (pendingCommit === null) this.#queueNextChunk();
    else void this.#startAfter(pendingCommit);
  }

  async #startAfter(pendingCommit: Promise<void>): Promise<void> {
    try {
      await pendingCommit;
      if (!this.#isFinished) this.#queueNextChunk();
    } catch (error) {
      this.#startFailure = asError(error);
    }
  }

  prepare(): boolean {
    if (this.#startFailure !== null) throw this.#startFailure;
    return this.#chunks !== null;
  }

  read(maxBytes: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (let remaining = maxBytes; remaining > 0;) {
      const first = this.#unreadBuffers.shift();
      if (first === undefined) {
        if (this.#isFinished) break;
        this.#queueNextChunk();
        continue;
      }
      const part = first.subarray(0, remaining);
      if (part.length < first.length) this.#unreadBuffers.unshift(first.subarray(part.length));
      // Copied, because the state machine may reuse this memory for its next chunk.
      parts.push(new Uint8Array(part));
      remaining -= part.length;
    }
    return concatBytes(parts);
  }

  /** Queues the next chunk, or the digest at the end. Throws `SnapshotFailed`. */
  #queueNextChunk(): void {
    let chunk: Uint8Array | null;
    try {
      do chunk = this.#pull();
      while (chunk?.length === 0);
    } catch (cause) {
      this.close();
      if (isCorruptStore(cause)) throw cause;
      const description = `the state machine failed to copy its state after entry ${this.index}`;
      const error = stateMachineError(
        'SnapshotFailed',
        description,
        cause,
        'Nothing is lost, but backups and lagging members need a working copy().',
      );
      this.#onFailure?.(error);
      throw error;
    }
    const length = new Uint8Array(LENGTH_BYTES);
    new DataView(length.buffer).setUint32(0, chunk?.length ?? 0, true);
    this.#hash.update(length);
    if (chunk !== null) this.#hash.update(chunk);
    this.#isFinished = chunk === null;
    this.#unreadBuffers.push(length, chunk ?? this.#hash.digest());
  }

  #pull(): Uint8Array | null {
    if (this.#chunks === null) {
      const chunks = requireSync('copy', this.#copy());
      if (typeof chunks?.[Symbol.iterator] !== 'function')
        throw new TypeError('copy must return a synchronous iterable');
      this.#chunks = chunks[Symbol.iterator]();
    }
    const { done, value } = requireSync('copy', this.#chunks.next());
    if (done === true) return null;
    if (!ArrayBuffer.isView(requireSync('copy', value))) throw new TypeError('Each chunk must be a Uint8Array');
    if (value.length > MAX_CHUNK_BYTES) throw new RangeError(`A chunk must have at most ${MAX_CHUNK_BYTES} bytes`);
    return value;
  }

  rest(): Uint8Array {
    throw new Error('rest() is used only by the simulator, whose members have no disk-backed state.');
  }

  close(): void {
    try {
      if (!this.#isFinished) ignoreRejection(this.#chunks?.return?.());
    } catch {
      // The copy is abandoned, so its failure affects nobody.
    }
    this.#isFinished = true;
    this.#unreadBuffers = [];
  }
}

/** Passes the chunks of a received snapshot to the state machine that restores it. */
export class DiskSnapshotReceiver implements AsyncIterable<Uint8Array> {
  readonly #hash: Hash = createHash('sha256');
  /** The bytes of the next chunk that have arrived so far. */
  #buffers: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Size of the next chunk, or null until its length prefix has arrived. */
  #nextChunkBytes: number | null = null;
  #isDigestNext = false;
  #chunks: Uint8Array[] = [];
  #unconsumedBytes = 0;
  #isComplete = false;
  #wasEndCalled = false;
  #isAborted = false;
  #changeSignal = Promise.withResolvers<void>();

  /** Whether all chunks and their digest have arrived. */
  get whole(): boolean {
    return this.#isComplete;
  }

  /** Size of the chunks that the state machine has not consumed yet. */
  get unconsumedBytes(): number {
    return this.#unconsumedBytes;
  }

  /** Parses received bytes into chunks. Throws `MalformedBytes`. */
  write(bytes: Uint8Array): void {
    if (this.#isComplete && bytes.length > 0) throw malformedCopyError('trailing bytes after its digest');
    this.#buffers.push(new Uint8Array(bytes));
    this.#bufferedBytes += bytes.length;
    while (!this.#isComplete && this.#bufferedBytes >= (this.#nextChunkBytes ?? LENGTH_BYTES)) this.#advance();
  }

  #advance(): void {
    const bytes = this.#take(this.#nextChunkBytes ?? LENGTH_BYTES);
    if (this.#nextChunkBytes === null) {
      this.#hash.update(bytes);
      const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
      if (length > MAX_CHUNK_BYTES) throw malformedCopyError('a chunk that is too long');
      this.#isDigestNext = length === 0;
      this.#nextChunkBytes = this.#isDigestNext ? DIGEST_BYTES : length;
      return;
    }
    this.#nextChunkBytes = null;
    if (this.#isDigestNext) return this.#verifyDigest(bytes);
    this.#hash.update(bytes);
    this.#chunks.push(bytes);
    this.#unconsumedBytes += bytes.length;
    this.#notify();
  }

  #verifyDigest(digest: Uint8Array): void {
    if (!this.#hash.digest().equals(digest)) throw malformedCopyError('parts of different copies');
    if (this.#bufferedBytes > 0) throw malformedCopyError('trailing bytes after its digest');
    this.#isComplete = true;
  }

  #take(length: number): Uint8Array {
    const buffered = concatBytes(this.#buffers);
    const rest = buffered.subarray(length);
    this.#buffers = rest.length === 0 ? [] : [rest];
    this.#bufferedBytes = rest.length;
    return buffered.subarray(0, length);
  }

  /** Ends the iteration. The state machine does not see the end of the snapshot before this call. */
  end(): void {
    assert(this.#isComplete, 'end() requires a complete copy');
    this.#wasEndCalled = true;
    this.#notify();
  }

  /** Makes the state machine's iteration throw, because the rest of the snapshot will not arrive. */
  abort(): void {
    this.#isAborted = true;
    this.#notify();
  }

  #notify(): void {
    this.#changeSignal.resolve();
    this.#changeSignal = Promise.withResolvers<void>();
  }

  /** Resolves once the state machine has consumed all chunks received so far. */
  async whenDrained(): Promise<void> {
    while (this.#unconsumedBytes > 0 && !this.#isAborted) await this.#changeSignal.promise;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (this.#isAborted) throw malformedCopyError('been truncated');
      if (chunk !== undefined) {
        yield chunk;
        this.#unconsumedBytes -= chunk.length;
        this.#notify();
      } else if (this.#wasEndCalled) return;
      else await this.#changeSignal.promise;
    }
  }
}

function malformedCopyError(problem: string): PolderError {
  return new PolderError('MalformedBytes', `The state copy has ${problem}. Use another copy.`);
}
