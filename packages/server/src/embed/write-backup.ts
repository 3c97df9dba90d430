/** Writes the backup of an embedded member. */
import { open, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { SnapshotEncoder } from '@polder/core/internal';
import { BOOLEAN, checkArgument, fields, WAIT_OPTIONS, WELL_FORMED_STRING } from '../base/arguments.ts';
import { withTimeoutMs } from '../base/duration.ts';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import type { CallOptions } from '../host/calls.ts';
import type { AnyRequests } from '../host/requests.ts';
import { Backup, type OpenRegisters } from '../storage/backup/backup.ts';
import { RoomChecker } from '../storage/disk/free-space.ts';
import { syncDirectory } from '../storage/disk/sync-directory.ts';
import { withTemporaryFile } from '../storage/disk/temporary-files.ts';

export interface BackupOptions extends CallOptions {
  /** Whether to back up this member's possibly stale state. Default: false, which makes the backup linearizable. */
  readonly local?: boolean;
}

const OPTIONS = fields<BackupOptions>({ ...WAIT_OPTIONS, local: BOOLEAN });

export async function backUp(
  requests: AnyRequests,
  file: string,
  givenOptions: BackupOptions,
  openRegisters?: OpenRegisters,
): Promise<void> {
  const usage = "member.backup('today.backup', { local: true })";
  checkArgument(WELL_FORMED_STRING, file, 'file', usage);
  checkArgument(OPTIONS, givenOptions, 'options', usage);
  const { local = false, ...options } = withTimeoutMs(givenOptions);
  const openSnapshot = (): SnapshotEncoder => requests.snapshot();
  const snapshot = local ? openSnapshot() : (await requests.readLinearizably(openSnapshot, options)).value;
  await writeBackup(snapshot, file, openRegisters);
}

/** Writes a backup atomically: the file gets its name only once it is complete and synced. Closes the snapshot. */
async function writeBackup(snapshot: SnapshotEncoder, path: string, openRegisters?: OpenRegisters): Promise<void> {
  const room = new RoomChecker(dirname(path));
  const backup = new Backup(snapshot, openRegisters);
  try {
    await withTemporaryFile(path, async (tempPath) => {
      const file = await open(tempPath, 'wx', 0o600);
      try {
        while (!snapshot.prepare()) await yieldToEventLoop();
        while (!backup.isComplete) {
          const bytes = await backup.read();
          await room.check(bytes.length);
          await file.writeFile(bytes);
        }
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(tempPath, path);
    });
    await syncDirectory(dirname(path));
  } finally {
    backup.close();
  }
}
