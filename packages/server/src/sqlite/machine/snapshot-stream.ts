/**
 * The snapshot stream, which carries a member's files to another member. The first byte of each chunk identifies the
 * file that the chunk belongs to.
 */

import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { RoomChecker } from '../../storage/disk/free-space.ts';
import { syncDirectory } from '../../storage/disk/sync-directory.ts';
import { spoolName } from './spool.ts';
import { decodeState, writeState } from './state-file.ts';

export const REPLICA_FILE = 'replica.sqlite';
/** The legacy database (state-machine version 0), which exists until it is converted. */
export const LEGACY_FILE = 'database.sqlite';

/**
 * The chunk types. State-machine version 0 understands only the first four. `endWithoutLegacyWal` ends the stream like
 * `end`, but tells the receiver to discard the `legacyWal` chunks. `spool` chunks carry the parts of an unfinished
 * batch, and are sent after the `state` chunk.
 */
export const CHUNK_TYPE = {
  legacyDatabase: 0,
  legacyWal: 1,
  end: 2,
  endWithoutLegacyWal: 3,
  state: 4,
  replica: 5,
  spool: 6,
} as const;

export function makeChunk(type: number, bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.of(type), bytes]);
}

/** Writes the chunks into an empty directory, durably. Throws `MalformedBytes` if the stream is incomplete. */
export async function restoreFromChunks(directory: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const fileNames = new Map<number, string>([
    [CHUNK_TYPE.legacyDatabase, LEGACY_FILE],
    [CHUNK_TYPE.legacyWal, `${LEGACY_FILE}-wal`],
    [CHUNK_TYPE.replica, REPLICA_FILE],
  ]);
  const files = new Map<number, FileHandle>();
  const room = new RoomChecker(directory);
  let type = -1;
  try {
    for await (const chunk of chunks) {
      type = chunk[0] ?? -1;
      const [bytes, name] = [chunk.subarray(1), fileNames.get(type)];
      if (type === CHUNK_TYPE.state) {
        await writeState(directory, bytes);
        fileNames.set(CHUNK_TYPE.spool, spoolName(decodeState(bytes).spool?.batchId ?? 0));
      } else if (name !== undefined) {
        if (!files.has(type)) files.set(type, await open(join(directory, name), 'wx', 0o600));
        await room.check(bytes.length);
        await files.get(type)?.writeFile(bytes);
      }
    }
    for (const file of files.values()) await file.sync();
  } finally {
    for (const file of files.values()) await file.close();
  }
  if (type !== CHUNK_TYPE.end && type !== CHUNK_TYPE.endWithoutLegacyWal) {
    throw new PolderError('MalformedBytes', 'The copy of the database is incomplete. Use another copy.');
  }
  if (type === CHUNK_TYPE.endWithoutLegacyWal && files.has(CHUNK_TYPE.legacyWal))
    await unlink(join(directory, `${LEGACY_FILE}-wal`));
  await syncDirectory(directory);
}
