/**
 * Stores the durable values of a simulated member in a file of records: length, CRC-32C, name and value. The last
 * record of each name wins.
 */

import { assert } from '../../../base/assert.ts';
import { ByteReader, ByteWriter, text } from '../../../base/bytes.ts';
import { crc32c } from '../../../base/crc32c.ts';
import { PolderError } from '../../../base/error.ts';
import { bool, type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import type { DiskOperation, DiskResult } from '../../../world/world.ts';
import { json } from '../json-codecs.ts';
import type { Json } from '../protocol.ts';

const FILE = 'values';
const HEADER_BYTES = 8;
const HEADER_PLACEHOLDER = new Uint8Array(HEADER_BYTES);
/** Extra buffer space for two string lengths and some multi-byte characters. */
const SPARE_BYTES = 64;

/** The steps of opening the file. `cutting` truncates a torn record at its end. */
type Phase = 'listing' | 'reading' | 'cutting' | 'open';

export interface StorageHooks {
  submit(operation: DiskOperation): void;
  onOpen(stored: Readonly<Record<string, Json>>): void;
  onStored(name: string): void;
}

/**
 * Reads and writes the file. Disk operations complete in the order in which they were submitted, so a queue is enough
 * to match their results.
 */
export class Storage extends SerializableState {
  readonly #hooks: StorageHooks;
  #phase: Phase = 'listing';
  #recoveredValues: [string, Json][] = [];
  #fileExists = false;
  /** One entry per pending disk operation. A value's final sync has that value's name; all other entries are null. */
  #pendingOperations: (string | null)[] = [];

  constructor(hooks: StorageHooks) {
    super();
    this.#hooks = hooks;
  }

  get isOpen(): boolean {
    return this.#phase === 'open';
  }

  open(): void {
    this.#submit({ type: 'list' }, null);
  }

  store(name: string, value: Json): void {
    assert(this.#phase === 'open', 'values can be stored only after onStart');
    this.#submit({ type: 'append', file: FILE, bytes: encodeRecord(name, value) }, null);
    if (!this.#fileExists) this.#submit({ type: 'syncDirectory' }, null);
    this.#fileExists = true;
    this.#submit({ type: 'sync', file: FILE }, name);
  }

  /** Throws `DiskError` if the operation failed. Nothing is retried. */
  onDisk(result: DiskResult): void {
    const valueName = this.#pendingOperations.shift();
    if (result.type === 'error') throw new PolderError('DiskError', `${result.message}: the member stops`);
    if (this.#phase !== 'open') return this.#continueOpening(result);
    if (valueName !== null && valueName !== undefined) this.#hooks.onStored(valueName);
  }

  /** Saves or restores the in-memory state. */
  serializeFields(field: FieldSerializer): void {
    this.#phase = field(json(), this.#phase);
    this.#recoveredValues = field(json(), this.#recoveredValues);
    this.#pendingOperations = field(json(), this.#pendingOperations);
    this.#fileExists = field(bool, this.#fileExists);
  }

  #continueOpening(result: DiskResult): void {
    if (result.type === 'names') {
      this.#fileExists = result.names.includes(FILE);
      if (!this.#fileExists) return this.#finishOpening();
      this.#phase = 'reading';
      return this.#submit({ type: 'read', file: FILE, offset: 0, length: Number.MAX_SAFE_INTEGER }, null);
    }
    if (result.type === 'bytes') {
      const { values, end } = decodeRecords(result.bytes);
      this.#recoveredValues = values;
      if (end === result.bytes.length) return this.#finishOpening();
      this.#phase = 'cutting';
      // Truncate the torn record at the end of the file. It was never acknowledged as stored.
      this.#submit({ type: 'truncate', file: FILE, length: end }, null);
      return this.#submit({ type: 'sync', file: FILE }, null);
    }
    if (this.#pendingOperations.length === 0) this.#finishOpening();
  }

  #finishOpening(): void {
    this.#phase = 'open';
    const stored = Object.fromEntries(this.#recoveredValues);
    this.#recoveredValues = [];
    this.#hooks.onOpen(stored);
  }

  #submit(operation: DiskOperation, valueName: string | null): void {
    this.#pendingOperations.push(valueName);
    this.#hooks.submit(operation);
  }
}

function encodeRecord(name: string, value: Json): Uint8Array {
  const json = JSON.stringify(value);
  const writer = new ByteWriter(HEADER_BYTES + name.length + json.length + SPARE_BYTES);
  writer.raw(HEADER_PLACEHOLDER);
  writer.string(name);
  writer.string(json);
  const record = writer.take();
  const header = new DataView(record.buffer, record.byteOffset);
  header.setUint32(0, record.length - HEADER_BYTES, true);
  header.setUint32(4, crc32c(record, HEADER_BYTES), true);
  return record;
}

/** Returns the latest value stored under each name, and the offset at which the intact records end. */
function decodeRecords(bytes: Uint8Array): { values: [string, Json][]; end: number } {
  const latestValues = new Map<string, Uint8Array>();
  let end = 0;
  while (bytes.length - end >= HEADER_BYTES) {
    const header = new ByteReader(bytes.subarray(end, end + HEADER_BYTES));
    const [length, checksum] = [header.u32(), header.u32()];
    const payload = bytes.subarray(end + HEADER_BYTES, end + HEADER_BYTES + length);
    if (payload.length < length || length === 0 || crc32c(payload) !== checksum) break;
    const body = new ByteReader(payload, 'shared');
    latestValues.set(body.string(), body.bytes());
    end += HEADER_BYTES + length;
  }
  return { values: [...latestValues].map(([name, json]) => [name, JSON.parse(text(json))]), end };
}
