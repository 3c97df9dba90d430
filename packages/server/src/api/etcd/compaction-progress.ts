/** Stores the progress of automatic compaction, so that a member that restarts more often than its retention still compacts. */
import { join } from 'node:path';
import { readChecksummedJson, writeChecksummedJson } from '../../storage/disk/small-files.ts';

const FILE = 'auto-compaction';

export interface CompactionProgress {
  readonly clusterId: string;
  readonly checkIntervalMs: number;
  readonly lastCheckWallMs: number;
  readonly revisions: readonly number[];
}

/** Returns null if the file is missing or damaged. That only delays the next compaction. */
export function readProgress(directory: string): CompactionProgress | null {
  const stored = readChecksummedJson<CompactionProgress>(join(directory, FILE));
  return typeof stored === 'string' ? null : stored;
}

export function writeProgress(directory: string, progress: CompactionProgress): Promise<void> {
  return writeChecksummedJson(join(directory, FILE), progress);
}
