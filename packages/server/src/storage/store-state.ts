/** Encodes a store's metadata records: its owner, and the state that each transaction writes along with its data. */
import { ByteReader, ByteWriter, equalBytes, PolderError, utf8 } from '@polder/core/internal';
import { corruptStoreError } from '@polder/core/kv/internal';
import { FOREIGN_STORE_ADVICE } from './lmdb-errors.ts';
import type { TreeSize } from './lmdb-tree.ts';
import { unknownFormatError } from './unknown-format.ts';

const MAGIC = 'polder store';
const FORMAT = 1;

export interface StoreState {
  /** An opaque record that the caller commits with each transaction, or null before the first transaction. */
  readonly record: Uint8Array | null;
  readonly sizes: ReadonlyMap<string, TreeSize>;
}

export const EMPTY_STATE: StoreState = { record: null, sizes: new Map() };

export function encodeOwner(owner: string): Uint8Array {
  const writer = new ByteWriter();
  writer.string(MAGIC);
  writer.varint(FORMAT);
  writer.string(owner);
  return writer.finish();
}

/**
 * Checks the stored owner record against `owner`. Throws `CorruptStore`, `ForeignStore` or `UnknownFormat`. The record
 * needs no checksum, because its expected content is known. An owner contains a random id, so another member's record
 * would differ in many bits. A difference of a single bit therefore means corruption.
 */
export function checkOwner(path: string, owner: string, bytes: Uint8Array | undefined): void {
  if (bytes !== undefined && isDamagedOwner(bytes, encodeOwner(owner)))
    throw corruptStoreError(path, 'its owner record is invalid');
  let storedOwner: string | null = null;
  try {
    const reader = new ByteReader(bytes ?? utf8(''));
    if (reader.string() === MAGIC) {
      const format = reader.varint();
      if (format !== FORMAT) throw unknownFormatError(path, format, FORMAT);
      storedOwner = reader.string();
    }
  } catch (error) {
    if (!(error instanceof PolderError) || error.code !== 'MalformedBytes') throw error;
  }
  if (storedOwner === owner) return;
  const problem = storedOwner === null ? 'is not one of Polder’s stores' : `belongs to ${storedOwner}, not to ${owner}`;
  throw new PolderError('ForeignStore', `${path} ${problem}. ${FOREIGN_STORE_ADVICE}`);
}

function isDamagedOwner(stored: Uint8Array, expected: Uint8Array): boolean {
  const isTruncated = stored.length < expected.length && equalBytes(stored, expected.subarray(0, stored.length));
  return isTruncated || differInOneBit(stored, expected);
}

export function differInOneBit(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  const [firstDifference = 0, ...otherDifferences] = a
    .map((byte, i) => byte ^ (b[i] as number))
    .filter((bits) => bits !== 0);
  return firstDifference !== 0 && (firstDifference & (firstDifference - 1)) === 0 && otherDifferences.length === 0;
}

export function encodeState({ record, sizes }: StoreState): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(sizes.size);
  for (const [name, { keys, longKeys }] of sizes) {
    writer.string(name);
    writer.varint(keys);
    writer.varint(longKeys);
  }
  writer.raw(record ?? utf8(''));
  return writer.finish();
}

/** Decodes the output of `encodeState`. Throws `MalformedBytes`. */
export function decodeState(bytes: Uint8Array): StoreState {
  const reader = new ByteReader(bytes);
  const sizes = new Map<string, TreeSize>();
  for (let remaining = reader.varint(); remaining > 0; remaining--) {
    sizes.set(reader.string(), { keys: reader.varint(), longKeys: reader.varint() });
  }
  return { record: reader.rest(), sizes };
}

export function encodeCount(count: number): Uint8Array {
  const writer = new ByteWriter(8);
  writer.varint(count);
  return writer.finish();
}

/**
 * Decodes the number of keys below one link of the trie that stores long keys (see long-keys.ts). Returns NaN if the
 * bytes are invalid.
 */
export function decodeCount(bytes: Uint8Array): number {
  try {
    const reader = new ByteReader(bytes);
    const count = reader.varint();
    return reader.remaining === 0 && count > 0 ? count : Number.NaN;
  } catch {
    return Number.NaN;
  }
}

/** Returns a table's name as LMDB stores it, with a trailing zero byte. */
export function encodeTableName(name: string): Uint8Array {
  return utf8(`${name}\0`);
}

export function matchesAnyTableName(bytes: Uint8Array, names: readonly string[]): boolean {
  return names.some((name) => equalBytes(bytes, encodeTableName(name)));
}
