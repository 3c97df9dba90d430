/** A member's database of version 0 outlives the conversion, because it may have rows that the converted one lacks. */
import { renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { syncDirectorySync } from '../../storage/disk/sync-directory.ts';

/** Returns the path in the data directory for the database at `legacyPath`, which is in a store's directory. */
export function preConversionPath(legacyPath: string): string {
  return join(dirname(dirname(legacyPath)), 'before-conversion.db');
}

/** Moves the closed database out of its store, durably. With `discards`, it is deleted instead. */
export function moveOutOfStore(legacyPath: string, { discards = false } = {}): void {
  const kept = preConversionPath(legacyPath);
  // The WAL remains if another connection has the database open.
  for (const suffix of ['-wal', '']) moveIfPresent(`${legacyPath}${suffix}`, discards ? null : `${kept}${suffix}`);
  rmSync(`${legacyPath}-shm`, { force: true });
  for (const directory of [dirname(kept), dirname(legacyPath)]) syncDirectorySync(directory);
}

function moveIfPresent(from: string, to: string | null): void {
  try {
    if (to === null) rmSync(from);
    else renameSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
