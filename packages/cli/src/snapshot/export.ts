import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { writeEtcdFile } from '@polder/server/internal';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { shellQuote } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';

/** Converts a backup to an etcd snapshot. */
export async function exportSnapshot(file: string, targetPath: string, terminal: Terminal): Promise<void> {
  if (existsSync(targetPath))
    throw new CommandError(ExitCode.failure, `${targetPath} already exists. Choose another name.`);
  try {
    const { keys, revision } = await writeEtcdFile(file, targetPath);
    terminal.progress(
      `Wrote ${pluralize(keys, 'key')} at revision ${revision} to ${targetPath}, without registers, users and roles. Next: etcdctl snapshot restore ${shellQuote(targetPath)}`,
    );
  } catch (error) {
    await rm(targetPath, { force: true });
    throw new CommandError(ExitCode.failure, `Nothing was exported from ${file}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
