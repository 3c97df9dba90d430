/**
 * A large batch of database changes is split into parts, each of which is one command in the consensus log. The earlier
 * parts are spooled to a file, because the log may be compacted before the last part arrives. Each record in the file
 * has a length (4 bytes), a CRC-32 (4 bytes) and the command.
 */

import { closeSync, existsSync, openSync } from 'node:fs';
import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { retryRead } from '../../base/system-errors.ts';
import { writeAt } from '../../storage/disk/file-io.ts';
import { corruptDatabaseError } from '../pages/replica.ts';

const HEADER_BYTES = 8;
const SPOOL_FILE = /^batch-\d+\.spool$/;

export function spoolName(batchId: number): string {
  return `batch-${batchId}.spool`;
}

/** Appends a command to a spool whose current size is `offset`. Returns the new size. A failed call may be repeated. */
export function appendToSpool(path: string, offset: number, command: Uint8Array): number {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(command.length, 0);
  header.writeUInt32LE(crc32(command), 4);
  const file = openSync(path, offset === 0 ? 'w' : 'r+', 0o600);
  try {
    writeAt(file, Buffer.concat([header, command]), offset);
  } finally {
    closeSync(file);
  }
  return offset + HEADER_BYTES + command.length;
}

/**
 * Yields the commands stored before `endOffset`, and truncates the file there. Later commands are replayed from the
 * log. Throws `CorruptStore`.
 */
export async function* recoverSpool(path: string, endOffset: number): AsyncGenerator<Uint8Array> {
  if (!existsSync(path)) throw corruptDatabaseError(path, 'the file is missing');
  const file = await open(path, 'r+');
  try {
    await file.truncate(endOffset);
    for (let offset = 0; offset < endOffset;) {
      const { buffer: header } = await retryRead(() => file.read(Buffer.alloc(HEADER_BYTES), 0, HEADER_BYTES, offset));
      const command = new Uint8Array(Math.min(header.readUInt32LE(0), endOffset - offset));
      await retryRead(() => file.read(command, 0, command.length, offset + HEADER_BYTES));
      const isIntact = command.length > 0 && crc32(command) === header.readUInt32LE(4);
      if (!isIntact) throw corruptDatabaseError(path, `the part at offset ${offset} fails its checksum`);
      yield command;
      offset += HEADER_BYTES + command.length;
    }
  } finally {
    await file.close();
  }
}

/**
 * Removes the spool files that are no longer needed. `isNeeded` is called right before each removal, because a new
 * batch may start meanwhile.
 */
export async function removeSpools(directory: string, isNeeded: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(directory)) {
    if (SPOOL_FILE.test(name) && !isNeeded(name)) await rm(join(directory, name), { force: true });
  }
}
