/**
 * Storage for the key-value store on the simulated disk. Each storage engine is kept in memory and in an append-only
 * file of transactions. After a crash, the store recovers to the last complete transaction in that file.
 */

import { assert, defined, unreachable } from '../../../base/assert.ts';
import { ByteReader, ByteWriter, EMPTY_BYTES } from '../../../base/bytes.ts';
import { crc32c } from '../../../base/crc32c.ts';
import {
  bool,
  type FieldSerializer,
  list,
  oneOf,
  record,
  SerializableState,
  serializeNested,
  string,
  varint,
} from '../../../consensus/codecs.ts';
import { type Engine, readTransaction, type Transaction, writeTransaction } from '../../../kv/engine.ts';
import type { MemoryEngine } from '../../../kv/memory-engine.ts';
import type { Storage } from '../../../kv/storage.ts';
import { DiskQueue } from '../../../log/disk-queue.ts';
import type { DiskOperation, DiskResult } from '../../../world/world.ts';
import { RottingEngine, StoreRot } from './store-rot.ts';

/**
 * A token identifies a disk operation. Tokens from this value up belong to `FileStorage`; the driver's tokens never get
 * this high.
 */
const FIRST_TOKEN = 2 ** 40;
/** A transaction's header: magic number, checksum, offset and length. */
const HEADER_BYTES = 16;
const MAGIC = 0x504f5354;
/** What the main queue is doing. `repair` truncates a torn tail, `make` creates a file, `setAside` quarantines one. */
const TASKS = ['idle', 'list', 'size', 'read', 'repair', 'make', 'commit', 'setAside'] as const;

interface OpenFile {
  readonly engine: MemoryEngine;
  /** Size of the complete and durable transactions. */
  sizeBytes: number;
  /** Whether the file's directory entry still needs to be synced. */
  isNew: boolean;
  /** Whether a failed write may have left bytes after `sizeBytes`. */
  mayHaveTornTail: boolean;
}

const FILE_STATE_CODEC = record<Pick<OpenFile, 'sizeBytes' | 'isNew' | 'mayHaveTornTail'>>({
  sizeBytes: varint,
  isNew: bool,
  mayHaveTornTail: bool,
});

export interface FileStorageOptions {
  readonly submit: (token: number, operation: DiskOperation) => void;
  readonly onResult: (token: number, result: DiskResult) => void;
  /** For injected bugs: splits a transaction into several, each synced before the next. */
  readonly splitTransaction?: (transaction: Transaction) => readonly Transaction[];
}

export class FileStorage extends SerializableState implements Storage {
  /** Injects corruption (bit rot) into the engines. */
  readonly rot = new StoreRot();
  readonly #options: FileStorageOptions;
  readonly #mainQueue: DiskQueue;
  readonly #removalQueue: DiskQueue;
  readonly #openFiles = new Map<string, OpenFile>();
  #task: (typeof TASKS)[number] = 'idle';
  /** The file that the main queue works on. */
  #currentFile = '';
  /** The token of the request that started the current task. */
  #requestToken = 0;
  #pendingBytes = 0;
  #nextToken = FIRST_TOKEN;
  /** Store files that exist but are not open, and should be removed. */
  #staleFiles: string[] = [];

  constructor(options: FileStorageOptions) {
    super();
    this.#options = options;
    const submit = (operation: DiskOperation): number => {
      options.submit(this.#nextToken, operation);
      return this.#nextToken++;
    };
    this.#mainQueue = new DiskQueue(submit);
    this.#removalQueue = new DiskQueue(submit);
  }

  engine(name: string): Engine {
    return this.#getOpenFile(name).engine;
  }

  open(token: number, name: string): void {
    this.#startTask('list', token, name, [{ type: 'list' }]);
  }

  create(token: number, name: string): void {
    this.#staleFiles = this.#staleFiles.filter((staleName) => staleName !== name);
    this.#addOpenFile(name, true);
    // The append creates the file if it is missing, and the truncation empties an existing file.
    const bytes = EMPTY_BYTES;
    this.#startTask('make', token, name, [
      { type: 'append', file: name, bytes },
      { type: 'truncate', file: name, length: 0 },
    ]);
  }

  /** Discards a damaged store file. With `keepCopy`, it is renamed instead of removed. */
  quarantine(token: number, name: string, keepCopy: boolean): void {
    this.#openFiles.delete(name);
    const discardOperation: DiskOperation = keepCopy
      ? { type: 'rename', file: name, to: 'damaged-store' }
      : { type: 'remove', file: name };
    this.#startTask('setAside', token, name, [discardOperation, { type: 'syncDirectory' }]);
  }

  keepOnly(name: string): void {
    for (const other of [...this.#openFiles.keys()].filter((openName) => openName !== name)) {
      this.#openFiles.delete(other);
      this.#staleFiles.push(other);
    }
    this.#removeStaleFiles();
  }

  /** Returns false if the token belongs to another component. */
  onDisk(token: number, result: DiskResult): boolean {
    if (token < FIRST_TOKEN) return false;
    if (this.#removalQueue.owns(token)) {
      // Errors are ignored, because a file that cannot be removed only wastes space.
      if (this.#removalQueue.advance()) this.#removeStaleFiles();
      return true;
    }
    assert(this.#mainQueue.owns(token), 'every completion belongs to a submitted operation');
    if (result.type === 'error') {
      this.#mainQueue.cancelUnsubmitted();
      this.#mainQueue.advance();
      this.#onFailed(result);
    } else if (this.#mainQueue.advance()) {
      this.#onDone(result);
    }
    return true;
  }

  #onFailed(error: Extract<DiskResult, { type: 'error' }>): void {
    if (this.#task === 'commit') this.#getOpenFile(this.#currentFile).mayHaveTornTail = true;
    this.#finishTask(this.#task === 'setAside' && error.code === 'ENOENT' ? { type: 'done' } : error);
  }

  #onDone(result: DiskResult): void {
    const task = this.#task;
    switch (task) {
      case 'list':
        assert(result.type === 'names', 'a list operation returns names');
        return this.#onListed(result.names);
      case 'size':
        assert(result.type === 'size', 'a size operation returns a size');
        return this.#startTask('read', this.#requestToken, this.#currentFile, [
          { type: 'read', file: this.#currentFile, offset: 0, length: result.sizeBytes },
        ]);
      case 'read':
        assert(result.type === 'bytes', 'a read operation returns bytes');
        return this.#onRead(result.bytes);
      case 'commit': {
        const openFile = this.#getOpenFile(this.#currentFile);
        openFile.sizeBytes += this.#pendingBytes;
        openFile.isNew = false;
        openFile.mayHaveTornTail = false;
        return this.#finishTask({ type: 'done' });
      }
      case 'repair':
      case 'make':
      case 'setAside':
        return this.#finishTask({ type: 'done' });
      case 'idle':
        return;
      default:
        return unreachable(task);
    }
  }

  #onListed(names: readonly string[]): void {
    this.#staleFiles = names.filter((name) => name.startsWith('store-') && name !== this.#currentFile);
    if (names.includes(this.#currentFile)) {
      return this.#startTask('size', this.#requestToken, this.#currentFile, [
        { type: 'size', file: this.#currentFile },
      ]);
    }
    this.#addOpenFile(this.#currentFile, true);
    this.#finishTask({ type: 'done' });
  }

  #onRead(bytes: Uint8Array): void {
    const openFile = this.#addOpenFile(this.#currentFile, true);
    for (;;) {
      const length = transactionLengthAt(bytes, openFile.sizeBytes);
      if (length === 0) break;
      const payload = bytes.subarray(openFile.sizeBytes + HEADER_BYTES, openFile.sizeBytes + length);
      openFile.engine.restore(readTransaction(new ByteReader(payload)));
      openFile.sizeBytes += length;
    }
    for (let offset = openFile.sizeBytes; offset < bytes.length; offset++) {
      if (transactionLengthAt(bytes, offset) === 0) continue;
      const message = `${this.#currentFile} is damaged at byte ${openFile.sizeBytes}, but has a valid transaction at byte ${offset}`;
      return this.#finishTask({ type: 'error', code: 'CorruptStore', message });
    }
    // Sync the file, because bytes that were written but not synced before the crash are visible without being durable.
    this.#startTask('repair', this.#requestToken, this.#currentFile, [
      { type: 'truncate', file: this.#currentFile, length: openFile.sizeBytes },
      { type: 'sync', file: this.#currentFile },
      { type: 'syncDirectory' },
    ]);
  }

  #addOpenFile(name: string, isNew: boolean): OpenFile {
    const engine = new RottingEngine(this.rot, (token, transaction) => this.#commit(name, token, transaction));
    const openFile: OpenFile = { engine, sizeBytes: 0, isNew, mayHaveTornTail: false };
    this.#openFiles.set(name, openFile);
    return openFile;
  }

  #commit(name: string, token: number, transaction: Transaction): void {
    const { sizeBytes, isNew, mayHaveTornTail } = this.#getOpenFile(name);
    const { splitTransaction = (whole: Transaction) => [whole] } = this.#options;
    const parts: Uint8Array[] = [];
    this.#pendingBytes = 0;
    for (const part of splitTransaction(transaction)) {
      const bytes = encodeWithHeader(part, sizeBytes + this.#pendingBytes);
      parts.push(bytes);
      this.#pendingBytes += bytes.length;
    }
    this.#startTask('commit', token, name, [
      ...(mayHaveTornTail ? [{ type: 'truncate', file: name, length: sizeBytes } as const] : []),
      ...parts.flatMap(
        (bytes) =>
          [
            { type: 'append', file: name, bytes },
            { type: 'sync', file: name },
          ] as const,
      ),
      ...(isNew ? [{ type: 'syncDirectory' } as const] : []),
    ]);
  }

  #startTask(task: (typeof TASKS)[number], token: number, name: string, operations: readonly DiskOperation[]): void {
    this.#task = task;
    this.#requestToken = token;
    this.#currentFile = name;
    this.#mainQueue.start(operations);
  }

  #finishTask(result: DiskResult): void {
    this.#task = 'idle';
    this.#options.onResult(this.#requestToken, result);
  }

  #removeStaleFiles(): void {
    const name = this.#removalQueue.isBusy ? undefined : this.#staleFiles.shift();
    if (name !== undefined) this.#removalQueue.start([{ type: 'remove', file: name }]);
  }

  #getOpenFile(name: string): OpenFile {
    return defined(this.#openFiles.get(name), 'the engine is open');
  }

  /** Saves or restores the in-memory state. */
  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.#mainQueue);
    serializeNested(field, this.#removalQueue);
    this.rot.serializeFields(field);
    this.#task = field(oneOf(TASKS), this.#task);
    this.#currentFile = field(string, this.#currentFile);
    this.#requestToken = field(varint, this.#requestToken);
    this.#pendingBytes = field(varint, this.#pendingBytes);
    this.#nextToken = field(varint, this.#nextToken);
    this.#staleFiles = field(list(string), this.#staleFiles);
    for (const name of field(list(string), [...this.#openFiles.keys()])) {
      const openFile = this.#openFiles.get(name) ?? this.#addOpenFile(name, true);
      Object.assign(openFile, field(FILE_STATE_CODEC, openFile));
      serializeNested(field, openFile.engine);
    }
  }
}

/** Encodes a transaction with its offset, so that a write which landed at the wrong place is detected. */
function encodeWithHeader(transaction: Transaction, offset: number): Uint8Array {
  const payload = new ByteWriter();
  writeTransaction(payload, transaction);
  const bytes = payload.finish();
  const writer = new ByteWriter(bytes.length + HEADER_BYTES);
  writer.u32(MAGIC);
  writer.u32(crc32c(bytes));
  writer.u32(offset);
  writer.u32(bytes.length);
  writer.raw(bytes);
  return writer.finish();
}

/**
 * Returns the length of the transaction at `offset`, including the header, or 0 if no complete transaction starts
 * there.
 */
function transactionLengthAt(bytes: Uint8Array, offset: number): number {
  if (bytes.length - offset < HEADER_BYTES) return 0;
  const reader = new ByteReader(bytes.subarray(offset, offset + HEADER_BYTES));
  if (reader.u32() !== MAGIC) return 0;
  const checksum = reader.u32();
  if (reader.u32() !== offset) return 0;
  const length = reader.u32();
  // A torn write may leave zeros after the magic number, which would pass as an empty transaction with a valid
  // checksum.
  if (length === 0) return 0;
  const end = offset + HEADER_BYTES + length;
  if (end > bytes.length || crc32c(bytes.subarray(offset + HEADER_BYTES, end)) !== checksum) return 0;
  return end - offset;
}
