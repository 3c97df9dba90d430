/** Behaves like `FileDisk` but keeps files in memory, for members whose data need not outlive the process. */
import { randomInt } from 'node:crypto';
import { assert, type Disk, type DiskOperation, type DiskResult } from '@polder/core/internal';

/** A file is stored as a list of appended chunks, so that it can grow without being copied. */
type Chunks = Uint8Array[];

/** What a `MemoryDisk` stores. A member that is restarted with the same volume has all its data. */
export class MemoryVolume {
  /**
   * Each instance gets a random directory id, because a member that has lost its data must not resume its old identity
   * (rule R26 in core's verification/protocols/zoo/README.md).
   */
  readonly identity = { directory: randomInt(1, 2 ** 48 - 1) };
  readonly files = new Map<string, Chunks>();
}

export class MemoryDisk implements Disk {
  readonly identity: MemoryVolume['identity'];
  #files: MemoryVolume['files'];
  #onResult: ((token: number, result: DiskResult) => void) | null = null;
  #isClosed = false;

  constructor({ identity, files } = new MemoryVolume()) {
    this.identity = identity;
    this.#files = files;
  }

  onComplete(deliver: (token: number, result: DiskResult) => void): void {
    assert(this.#onResult === null, 'completions have one receiver');
    this.#onResult = deliver;
  }

  /** Does nothing, because an in-memory disk is never full. */
  waitWhenFull(): void {}

  readonly shortage = null;

  /** Executes the operation immediately and delivers its result later, in the order of submission. */
  submit(token: number, operation: DiskOperation): void {
    assert(!this.#isClosed, 'the disk is open');
    const deliver = this.#onResult;
    assert(deliver !== null, 'completions have a receiver');
    const result = this.#run(operation);
    queueMicrotask(() => {
      if (!this.#isClosed) deliver(token, result);
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#files = new Map();
  }

  #run(operation: DiskOperation): DiskResult {
    switch (operation.type) {
      case 'append': {
        const chunks = this.#files.get(operation.file) ?? [];
        if (operation.bytes.length > 0) chunks.push(operation.bytes);
        this.#files.set(operation.file, chunks);
        return { type: 'done' };
      }
      case 'syncDirectory':
        return { type: 'done' };
      case 'list':
        return { type: 'names', names: [...this.#files.keys()].sort() };
      case 'sync':
      case 'read':
      case 'size':
      case 'truncate':
      case 'rename':
      case 'remove':
        return this.#runOnFile(operation, this.#files.get(operation.file));
    }
  }

  #runOnFile(
    operation: Exclude<DiskOperation, { type: 'append' | 'syncDirectory' | 'list' }>,
    chunks: Chunks | undefined,
  ): DiskResult {
    const { type, file } = operation;
    if (chunks === undefined)
      return { type: 'error', code: 'ENOENT', message: `${type} of ${file} failed: no such file` };
    switch (operation.type) {
      case 'sync':
        return { type: 'done' };
      case 'size':
        return { type: 'size', sizeBytes: totalLength(chunks) };
      case 'read':
        return { type: 'bytes', bytes: read(chunks, operation.offset, operation.length) };
      case 'truncate':
        this.#files.set(file, [resize(chunks, operation.length)]);
        return { type: 'done' };
      case 'rename':
        this.#files.delete(file);
        this.#files.set(operation.to, chunks);
        return { type: 'done' };
      case 'remove':
        this.#files.delete(file);
        return { type: 'done' };
    }
  }
}

function totalLength(chunks: Chunks): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}

/** Reads a range. Returns fewer bytes than requested at the end of the file. */
function read(chunks: Chunks, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(Math.max(0, Math.min(length, totalLength(chunks) - offset)));
  let chunkStart = 0;
  for (const chunk of chunks) {
    const from = Math.max(0, offset - chunkStart);
    const to = Math.min(chunk.length, offset + bytes.length - chunkStart);
    if (to > from) bytes.set(chunk.subarray(from, to), chunkStart + from - offset);
    chunkStart += chunk.length;
  }
  return bytes;
}

/** Truncates or extends a file. Added bytes are zeros, as with ftruncate. */
function resize(chunks: Chunks, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes.set(read(chunks, 0, length));
  return bytes;
}
