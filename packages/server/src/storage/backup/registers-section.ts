/**
 * The registers' section of a backup. It consists of frames, each preceded by its length (4 bytes, little-endian). The
 * first frame is a summary in JSON. The others are the records of a restored member's log.
 */

import type { Bucket } from '@polder/core/registers';
import type { RegistersBackup } from '@polder/core/registers/internal';
import { corruptBackupError, readSection, readSectionUnverified, type SectionSource } from './backup.ts';

const LENGTH_BYTES = 4;

export interface RegistersSummary {
  readonly keys: number;
  readonly buckets: readonly Bucket[];
  /** The IDs of the members whose latest writes could not be fetched. */
  readonly missingMembers: readonly number[];
  /** Whether the backup is certain to have every acknowledged strong write. */
  readonly hasMajority: boolean;
}

export function encodeRegistersSection(summary: RegistersSummary, backup: RegistersBackup): SectionSource {
  const firstFrames = [Buffer.from(JSON.stringify(summary))];
  return {
    read() {
      const frame = firstFrames.pop() ?? backup.read();
      if (frame === null) return new Uint8Array(0);
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt32LE(frame.length);
      return Buffer.concat([length, frame]);
    },
    close: () => backup.close(),
  };
}

/** Returns null if the backup has no registers. Call it after `readBackup` has verified the file. */
export async function readRegistersSummary(path: string): Promise<RegistersSummary | null> {
  for await (const frame of readFrames(readSectionUnverified(path, 'registers'))) return JSON.parse(frame.toString());
  return null;
}

export async function* readRegisterRecords(path: string): AsyncGenerator<Uint8Array, void, void> {
  const frames = readFrames(readSection(path, 'registers'));
  await frames.next();
  yield* frames;
}

async function* readFrames(section: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void, void> {
  let buffer = Buffer.alloc(0);
  for await (const chunk of section) {
    buffer = Buffer.concat([buffer, chunk]);
    while (buffer.length >= LENGTH_BYTES && buffer.length >= LENGTH_BYTES + buffer.readUInt32LE()) {
      const end = LENGTH_BYTES + buffer.readUInt32LE();
      yield buffer.subarray(LENGTH_BYTES, end);
      buffer = buffer.subarray(end);
    }
  }
  if (buffer.length > 0) throw corruptBackupError();
}
