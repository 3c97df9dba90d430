/**
 * Writes and reads backup files. They have the form that `etcdctl snapshot save` expects: whole sectors, followed by a
 * SHA-256 (etcd: etcdutl/snapshot, `hasChecksum`).
 *
 * - the state, in the format of a member's snapshot files
 * - optionally the registers (registers-section.ts), followed by the snapshot's length (8 bytes, little-endian)
 * - zeros as padding, then the length of the above (8 bytes, little-endian; the highest bit is set if there are
 *   registers), ending on a sector boundary
 * - the SHA-256 of everything before it (32 bytes)
 */

import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { crc32c, PolderError, type SnapshotEncoder } from '@polder/core/internal';
import { checkArgument, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import { olderBackupError } from '../unknown-format.ts';

const SECTOR_BYTES = 512;
const LENGTH_BYTES = 8;
const HASH_BYTES = 32;
const FILE_READ_BYTES = 256 * 1024;
/** Size of one chunk. Producing it takes about a millisecond if the keys are small. */
const CHUNK_BYTES = 64 * 1024;
const EMPTY_BYTES = new Uint8Array(0);
/** First bytes of every snapshot. */
const MAGIC = 'PLDS';
/** Size of the checksum at the end of a snapshot. */
const CRC_BYTES = 4;
const HAS_REGISTERS = 1n << 63n;

export type SectionSource = Pick<SnapshotEncoder, 'read' | 'close'>;
/** Resolves with null if there are no registers to save. */
export type OpenRegisters = (signal: AbortSignal) => Promise<SectionSource | null>;

/**
 * Produces a backup file in chunks. It yields to the event loop before each chunk, no matter how fast the consumer is.
 * The store retains the snapshotted state until the backup is closed.
 */
export class Backup {
  /** The section that is being read. */
  #source: SectionSource;
  readonly #openRegisters: OpenRegisters | undefined;
  readonly #hash = createHash('sha256');
  readonly #closeController = new AbortController();
  #contentBytes = 0;
  /** Where the registers begin, or null while the snapshot is being read. */
  #registersOffset: number | null = null;
  /** Whether the whole backup has been read. */
  isComplete = false;

  constructor(snapshot: SectionSource, openRegisters?: OpenRegisters) {
    this.#source = snapshot;
    this.#openRegisters = openRegisters;
  }

  /**
   * Returns the next chunk, or an empty array once the backup is complete or closed. Rejects with `StateReplaced` if
   * the store was replaced.
   */
  async read(): Promise<Uint8Array> {
    await yieldToEventLoop();
    const { signal } = this.#closeController;
    if (this.isComplete || signal.aborted) return EMPTY_BYTES;
    const chunk = this.#source.read(CHUNK_BYTES);
    this.#contentBytes += chunk.length;
    this.#hash.update(chunk);
    if (chunk.length > 0) return chunk;
    const registers = this.#registersOffset === null ? await this.#openRegisters?.(signal) : null;
    if (registers == null) {
      this.isComplete = true;
      return this.#encodeTrailer();
    }
    // If the backup was closed meanwhile, the snapshot is closed already.
    (signal.aborted ? registers : this.#source).close();
    this.#source = registers;
    this.#registersOffset = this.#contentBytes;
    return this.read();
  }

  close(): void {
    this.#closeController.abort();
    this.#source.close();
  }

  #encodeTrailer(): Uint8Array {
    const offset = this.#registersOffset;
    const length = this.#contentBytes + (offset === null ? 0 : LENGTH_BYTES);
    const trailer = Buffer.alloc(backupFileBytes(length) - this.#contentBytes);
    if (offset !== null) trailer.writeBigUInt64LE(BigInt(offset));
    trailer.writeBigUInt64LE(
      BigInt(length) | (offset === null ? 0n : HAS_REGISTERS),
      trailer.length - HASH_BYTES - LENGTH_BYTES,
    );
    this.#hash
      .update(trailer.subarray(0, -HASH_BYTES))
      .digest()
      .copy(trailer, trailer.length - HASH_BYTES);
    return trailer;
  }
}

/**
 * Yields the snapshot in a backup file, chunk by chunk. Throws `UnknownFormat` or `MalformedBytes`. Corruption may not
 * be detected until after the last chunk.
 */
export async function* readBackup(path: string): AsyncGenerator<Uint8Array, void, void> {
  checkArgument(WELL_FORMED_STRING, path, 'path', "readBackup('store.backup')");
  yield* readSection(path, 'snapshot');
}

/** Yields one section, and then verifies the whole file. */
export async function* readSection(path: string, name: keyof Sections): AsyncGenerator<Uint8Array, void, void> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const [start, end] = (await locateSections(file, size))[name];
    const hash = createHash('sha256');
    for (let offset = 0; offset < size - HASH_BYTES;) {
      const chunk = await readAt(file, offset, Math.min(FILE_READ_BYTES, size - HASH_BYTES - offset));
      hash.update(chunk);
      const part = chunk.subarray(Math.max(0, start - offset), Math.max(0, end - offset));
      if (part.length > 0) yield part;
      offset += chunk.length;
    }
    if (!hash.digest().equals(await readAt(file, size - HASH_BYTES, HASH_BYTES))) throw corruptBackupError();
  } finally {
    await file.close();
  }
}

/** Yields one section, without reading the others and without verifying the file. */
export async function* readSectionUnverified(
  path: string,
  name: keyof Sections,
): AsyncGenerator<Uint8Array, void, void> {
  const file = await open(path);
  try {
    const [start, end] = (await locateSections(file, (await file.stat()).size))[name];
    for (let offset = start; offset < end; offset += FILE_READ_BYTES)
      yield await readAt(file, offset, Math.min(FILE_READ_BYTES, end - offset));
  } finally {
    await file.close();
  }
}

/** Returns a checksum of the file's content. Throws `MalformedBytes`. */
export async function checksumOfBackup(path: string): Promise<number> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    if (size < HASH_BYTES) throw corruptBackupError();
    return Buffer.from(await readAt(file, size - HASH_BYTES, HASH_BYTES)).readUInt32LE();
  } finally {
    await file.close();
  }
}

type Sections = Readonly<Record<'snapshot' | 'registers', readonly [start: number, end: number]>>;

/** Throws if the file does not end with a valid trailer. */
async function locateSections(file: FileHandle, size: number): Promise<Sections> {
  const readLengthBefore = async (end: number): Promise<bigint> => {
    if (end < LENGTH_BYTES) throw await invalidBackupError(file, size);
    return Buffer.from(await readAt(file, end - LENGTH_BYTES, LENGTH_BYTES)).readBigUInt64LE();
  };
  const field = await readLengthBefore(size - HASH_BYTES);
  const length = Number(field & ~HAS_REGISTERS);
  if (backupFileBytes(length) !== size) throw await invalidBackupError(file, size);
  if ((field & HAS_REGISTERS) === 0n) return { snapshot: [0, length], registers: [0, 0] };
  const offset = Number(await readLengthBefore(length));
  if (offset > length - LENGTH_BYTES) throw corruptBackupError();
  return { snapshot: [0, offset], registers: [offset, length - LENGTH_BYTES] };
}

/**
 * Returns the error for a file without a valid trailer. The file is either not a backup, or damaged, or a backup from
 * an older release, which consists of the snapshot alone.
 */
async function invalidBackupError(file: FileHandle, size: number): Promise<PolderError> {
  const start = await readAt(file, 0, Math.min(size, MAGIC.length));
  if (Buffer.from(start).toString('latin1') !== MAGIC) {
    const message = 'This is not a Polder backup. Choose a file that "polder snapshot save" wrote.';
    return new PolderError('MalformedBytes', message);
  }
  let crc = 0;
  for (let offset = 0; offset < size - CRC_BYTES;) {
    const chunk = await readAt(file, offset, Math.min(FILE_READ_BYTES, size - CRC_BYTES - offset));
    crc = crc32c(chunk, 0, chunk.length, crc);
    offset += chunk.length;
  }
  const storedCrc = Buffer.from(await readAt(file, Math.max(0, size - CRC_BYTES), Math.min(size, CRC_BYTES)));
  if (storedCrc.length < CRC_BYTES || storedCrc.readUInt32LE() !== crc) return corruptBackupError();
  return olderBackupError();
}

function backupFileBytes(snapshotBytes: number): number {
  return Math.ceil((snapshotBytes + LENGTH_BYTES) / SECTOR_BYTES) * SECTOR_BYTES + HASH_BYTES;
}

async function readAt(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const { buffer, bytesRead } = await file.read(new Uint8Array(length), 0, length, offset);
  // The file was truncated while it was being read.
  if (bytesRead < length) throw corruptBackupError();
  return buffer;
}

export function corruptBackupError(): PolderError {
  return new PolderError('MalformedBytes', 'This backup is incomplete or damaged. Use another backup.');
}
