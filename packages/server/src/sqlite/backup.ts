import { renameSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { abortError, asReadError, OperationError, timeoutError } from '../base/errors.ts';
import { checkRoom } from '../storage/disk/free-space.ts';
import { syncDirectory, syncFile } from '../storage/disk/sync-directory.ts';
import { withTemporaryFile } from '../storage/disk/temporary-files.ts';
import type { SqliteMachine } from './machine/machine.ts';
import { type JobOptions, Subprocess } from './subprocess/subprocess.ts';

/**
 * Verifies all pages, and then writes the backup atomically: a temporary file is renamed to `file` once it is complete
 * and durable.
 */
export async function writeBackup(
  machine: SqliteMachine,
  file: string,
  { signal, timeoutMs }: JobOptions,
): Promise<void> {
  const target = resolve(file);
  const deadlineMs = SYSTEM_CLOCK.nowMs() + timeoutMs;
  assertTargetIsUnused(target);
  await machine.replica.verify(() => {
    if (signal?.aborted === true) throw abortError(signal, false);
    if (SYSTEM_CLOCK.nowMs() > deadlineMs) throw asReadError(timeoutError(timeoutMs));
  });
  await checkRoom(dirname(target), machine.replica.pageCount * machine.replica.pageSize);
  await withTemporaryFile(target, async (tempPath) => {
    const subprocess = new Subprocess();
    try {
      await writeFile(tempPath, '', { mode: 0o600, flag: 'wx' });
      await subprocess.run(
        { type: 'backup', path: machine.path, target: tempPath },
        { signal, timeoutMs: deadlineMs - SYSTEM_CLOCK.nowMs() },
      );
      await syncFile(tempPath);
      // Another backup may have created the target file meanwhile.
      assertTargetIsUnused(target);
      renameSync(tempPath, target);
      await syncDirectory(dirname(target));
    } finally {
      await subprocess.close();
    }
  });
}

/**
 * Throws `NotEmpty` if the target exists, or if a WAL or journal exists next to it. SQLite would replay a leftover WAL
 * or journal into the backup.
 */
function assertTargetIsUnused(target: string): void {
  for (const path of [target, `${target}-wal`, `${target}-journal`]) {
    if ((statSync(path, { throwIfNoEntry: false })?.size ?? 0) === 0) continue;
    const message = `The output file ${path} already exists. Remove it, or choose another name.`;
    throw new OperationError('NotEmpty', 'notApplied', message);
  }
}
