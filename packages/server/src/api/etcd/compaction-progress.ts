/** Stores the progress of automatic compaction, so that a member that restarts more often than its retention still compacts. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32c, utf8 } from '@polder/core';
import { replaceFile } from '../../storage/disk/temporary-files.ts';

/** Holds a CRC-32C in decimal, a line break, and the progress as JSON. */
const FILE = 'auto-compaction';

export interface CompactionProgress {
  readonly clusterId: string;
  readonly checkIntervalMs: number;
  readonly lastCheckWallMs: number;
  readonly revisions: readonly number[];
}

/** Returns null if the file is missing, unreadable or damaged. That only delays the next compaction. */
export function readProgress(directory: string): CompactionProgress | null {
  try {
    const [checksum, json = ''] = readFileSync(join(directory, FILE), 'utf8').split('\n');
    return checksum === String(crc32c(utf8(json))) ? (JSON.parse(json) as CompactionProgress) : null;
  } catch {
    return null;
  }
}

export function writeProgress(directory: string, progress: CompactionProgress): Promise<void> {
  const json = JSON.stringify(progress);
  return replaceFile(join(directory, FILE), utf8(`${crc32c(utf8(json))}\n${json}\n`));
}
