/**
 * Quarantines a member's files in a subfolder of its data directory, and gives the directory a new identity that is
 * marked as a replacement. The data directory itself stays, because it may be a mount point.
 *
 * Steps: create `replaced.part` ──► move the files ──► write the new identity ──► rename to `replaced-N`
 *
 * A crash leaves `replaced.part` behind, and the next start repeats the steps. The new identity is not used until the
 * last step is done.
 */
import { lstat, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DirectoryLock } from './directory-lock.ts';
import type { FileSystem } from './file-system.ts';
import { createIdentity, IDENTITY_FILE, isLogSegment, type Owner, readIdentity } from './identity.ts';
import { syncDirectory } from './sync-directory.ts';

const UNFINISHED_FOLDER = 'replaced.part';
const FINISHED_FOLDER_PATTERN = /^replaced-(\d{1,15})$/;
/** Matches the state files other than the log. Unrelated files, such as an operator's certificates, are not moved. */
const STATE_FILE = /^(store-|snapshot[-.]|registers$|alarms\.json$|auto-compaction$|page-check$|damaged-)/;

export async function isQuarantineUnfinished(directory: string, fileSystem: FileSystem): Promise<boolean> {
  return (await fileSystem.readdir(directory).catch((): string[] => [])).includes(UNFINISHED_FOLDER);
}

/**
 * Quarantines the member's files, and returns the folder that now holds them. Throws `DirectoryLocked` or a file system
 * error.
 */
export async function quarantineFiles(directory: string, owner: Owner, fileSystem: FileSystem): Promise<string> {
  const lock = await DirectoryLock.acquire(directory, fileSystem);
  try {
    const unfinishedFolder = join(directory, UNFINISHED_FOLDER);
    await fileSystem.mkdir(unfinishedFolder);
    await syncDirectory(directory, fileSystem);
    const movedNames = await fileSystem.readdir(unfinishedFolder);
    const names = await fileSystem.readdir(directory);
    for (const name of names) {
      // After a crash, the identity file in the data directory may already be the new one.
      const shouldMove =
        name === IDENTITY_FILE ? !movedNames.includes(name) : isLogSegment(name) || STATE_FILE.test(name);
      if (shouldMove) await fileSystem.rename(join(directory, name), join(unfinishedFolder, name));
    }
    await syncDirectory(unfinishedFolder, fileSystem);
    const formerIdentity = await readIdentity(unfinishedFolder, fileSystem).catch(() => null);
    await createIdentity(directory, { ...owner, replaces: true }, fileSystem, formerIdentity?.successor);
    const numbers = names.flatMap((name) => FINISHED_FOLDER_PATTERN.exec(name)?.[1] ?? []).map(Number);
    await deleteAllButLargest(numbers.map((number) => join(directory, `replaced-${number}`)));
    const finishedFolder = join(directory, `replaced-${Math.max(0, ...numbers) + 1}`);
    await fileSystem.rename(unfinishedFolder, finishedFolder);
    await syncDirectory(directory, fileSystem);
    return finishedFolder;
  } finally {
    await lock.release();
  }
}

/**
 * Keeps the largest folder rather than the newest: recent folders may be nearly empty while an older one has the data.
 */
async function deleteAllButLargest(folders: readonly string[]): Promise<void> {
  const sizedFolders = await Promise.all(folders.map(async (path) => ({ path, bytes: await folderSize(path) })));
  for (const { path } of sizedFolders.toSorted((a, b) => b.bytes - a.bytes).slice(1)) {
    await rm(path, { recursive: true, force: true });
  }
}

async function folderSize(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(folder, { recursive: true })) bytes += (await lstat(join(folder, name))).size;
  return bytes;
}
