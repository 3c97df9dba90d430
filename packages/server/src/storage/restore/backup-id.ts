/** A backup id tells which data a member began with. Members compare their ids before they bootstrap a cluster. */
import { snapshotFile } from '@polder/core/internal';
import type { FileDisk } from '../disk/file-disk.ts';
import type { FileSystem } from '../disk/file-system.ts';
import { FIRST_INDEX } from './first-log.ts';

/** The id of a member that began with an empty directory. */
export const NO_BACKUP = 0;
/** The id of a member that was restored by a release that recorded no ids. */
export const UNKNOWN_BACKUP = 1;

export function deriveBackupId(checksum: number): number {
  return UNKNOWN_BACKUP + 1 + (checksum % 2 ** 48);
}

export async function readBackupId({ identity, directory }: FileDisk, fileSystem: FileSystem): Promise<number> {
  if (identity.backupId !== undefined) return identity.backupId;
  const isFirstState = (name: string): boolean =>
    name === snapshotFile(FIRST_INDEX) || name.startsWith(`store-${FIRST_INDEX}-`);
  return (await fileSystem.readdir(directory)).some(isFirstState) ? UNKNOWN_BACKUP : NO_BACKUP;
}
