import { resolve } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { FileDisk, toOpenError } from '../storage/disk/file-disk.ts';
import type { FileSystem } from '../storage/disk/file-system.ts';
import type { Owner } from '../storage/disk/identity.ts';
import { isQuarantineUnfinished, quarantineFiles } from '../storage/disk/quarantine.ts';
import { MemoryDisk, type MemoryVolume } from '../storage/memory-disk.ts';
import { checkReplacementOptions, isUnusableDirectory, mayReplaceItself } from './membership/self-replacement.ts';
import type { HostOptions } from './options.ts';

/**
 * Opens the disk for a member's log. Without a directory, the log is in memory. If the member is allowed to replace
 * itself (to rejoin the cluster without its data), unusable files are quarantined. Throws `InvalidOptions` and the
 * errors of `FileDisk.open`.
 */
export async function openDisk(
  options: HostOptions,
  fileSystem: FileSystem,
  volume?: MemoryVolume,
): Promise<FileDisk | MemoryDisk> {
  checkReplacementOptions(options);
  const { cluster, consensus, dataDirectory, join: joins = false, replace = false, self, state, logger } = options;
  if (dataDirectory === undefined) return new MemoryDisk(volume);
  const directory = resolve(dataDirectory);
  const protocol = consensus === undefined ? {} : { consensus };
  const owner: Owner = { cluster, member: self.name, state, joins, replaces: replace, ...protocol };
  const open = (): Promise<FileDisk> => FileDisk.open(directory, { ...owner, fileSystem });
  const quarantineAndReopen = async (reason: string): Promise<FileDisk> => {
    const folder = await quarantineFiles(directory, owner, fileSystem).catch((error: unknown) => {
      throw toOpenError(directory, error);
    });
    logger.warn({ code: 'SetAside', reason, folder }, `replacement: moved this member's files to ${folder}`);
    return open();
  };
  if (await isQuarantineUnfinished(directory, fileSystem)) return quarantineAndReopen('Interrupted');
  let disk: FileDisk;
  try {
    disk = await open();
  } catch (error) {
    const isUnusable = error instanceof PolderError && isUnusableDirectory(error);
    if (!isUnusable || !mayReplaceItself(options, joins || options.members.length > 1)) throw error;
    return quarantineAndReopen(error.code);
  }
  const { unusable } = disk.identity;
  if (unusable === undefined) return disk;
  await disk.close();
  return quarantineAndReopen(unusable);
}
