/** The state that a member stores beside its database. The database may be ahead of this state, but never behind. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter, SessionTable } from '@polder/core/internal';
import { retryRead } from '../../base/system-errors.ts';
import { replaceFile } from '../../storage/disk/temporary-files.ts';
import { corruptDatabaseError } from '../pages/replica.ts';

export const STATE_FILE = 'state';
const FORMAT = 1;
const CHECKSUM_BYTES = 4;

export interface StoredState {
  /** The opaque record that was passed to `DiskStateMachine.commit`, which includes the applied log position. */
  readonly record: Uint8Array;
  /**
   * Whether the member has applied a command that replicates database pages. Until then, the database is in the format
   * of an older release, and the latest `record` is stored in the database rather than here.
   */
  readonly usesPages: boolean;
  /** The sequence number of the last applied batch of changes. */
  readonly sequence: number;
  /** Checksum of the database after batch number `sequence`. */
  readonly checksum: number;
  /** The dedup table: the calls that already have an outcome. */
  readonly calls: SessionTable;
  /** The unfinished batch, whose first parts are in a spool file. */
  readonly spool: { readonly batchId: number; readonly bytes: number } | null;
}

export function encodeState({ record, usesPages, sequence, checksum, calls, spool }: StoredState): Uint8Array {
  const writer = new ByteWriter(record.length + 256);
  writer.u8(FORMAT);
  writer.bytes(record);
  writer.bool(usesPages);
  for (const number of [sequence, checksum, spool?.batchId ?? 0, spool?.bytes ?? 0]) writer.varint(number);
  calls.save(writer);
  return writer.finish();
}

/** Replaces the file atomically and durably. */
export async function writeState(directory: string, state: Uint8Array): Promise<void> {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(state));
  await replaceFile(join(directory, STATE_FILE), Buffer.concat([checksum, state]));
}

/** Returns the encoded state, or null if there is no file. Throws `CorruptStore`. */
export async function readState(directory: string): Promise<Uint8Array | null> {
  const path = join(directory, STATE_FILE);
  const bytes = await retryRead(() => readFile(path)).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (bytes === null) return null;
  const state = new Uint8Array(bytes.subarray(CHECKSUM_BYTES));
  if (state[0] === FORMAT && bytes.readUInt32LE() === crc32(state)) return state;
  throw corruptDatabaseError(directory, `${path} fails its checksum`);
}

export function decodeState(state: Uint8Array): StoredState {
  const reader = new ByteReader(state);
  reader.u8();
  const [record, usesPages, sequence, checksum] = [reader.bytes(), reader.bool(), reader.varint(), reader.varint()];
  const spool = { batchId: reader.varint(), bytes: reader.varint() };
  const calls = new SessionTable();
  calls.load(reader);
  return { record, usesPages, sequence, checksum, calls, spool: spool.bytes === 0 ? null : spool };
}
