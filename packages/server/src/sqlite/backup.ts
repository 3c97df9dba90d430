import { randomBytes } from 'node:crypto';
import { rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { aborted, OperationError, timedOut, unread } from '../base/errors.ts';
import { syncDirectory, syncFile } from '../storage/disk/sync-directory.ts';
import type { SqliteMachine } from './machine/machine.ts';
import { type JobOptions, Subprocess } from './subprocess/subprocess.ts';

/** Verifies all pages, and then writes the backup. The file has its name only when it is complete and durable. */
export async function writeBackup(
  machine: SqliteMachine,
  file: string,
  { signal, timeoutMs }: JobOptions,
): Promise<void> {
  const target = resolve(file);
  const endMs = performance.now() + timeoutMs;
  if (((await stat(target).catch(() => null))?.size ?? 0) > 0) {
    throw new OperationError(
      'NotEmpty',
      'notApplied',
      `The output file ${target} already exists. Remove it, or choose another name.`,
    );
  }
  await machine.replica.verify(() => {
    if (signal?.aborted === true) throw aborted(signal, false);
    if (performance.now() > endMs) throw unread(timedOut());
  });
  const draft = `${target}.${randomBytes(4).toString('hex')}.part`;
  const subprocess = new Subprocess();
  try {
    await writeFile(draft, '', { mode: 0o600, flag: 'wx' });
    await subprocess.run(
      { type: 'backup', path: machine.path, target: draft },
      { signal, timeoutMs: endMs - performance.now() },
    );
    await syncFile(draft);
    await rename(draft, target);
    await syncDirectory(dirname(target));
  } finally {
    await subprocess.close();
    for (const suffix of ['', '-journal']) await rm(`${draft}${suffix}`, { force: true });
  }
}
