/**
 * Checks that this system's SQLite sees the pages that Polder writes directly into the WAL. This works only if file
 * writes and memory maps are coherent.
 */

import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isShortage, PolderError } from '@polder/core/internal';
import { asError } from '../../base/errors.ts';
import { classifyError } from '../../base/system-errors.ts';
import { openDatabase } from '../sql/database.ts';
import { createEmptyDatabase } from './format.ts';
import { PublishedFile } from './published-file.ts';

const USER_VERSION_OFFSET = 60;
/** Devices on which the test has passed in this process. */
const passedDevices = new Set<number>();

/** Runs the self-test in a temporary subdirectory. Throws `UnsupportedSystem` or a file system error. */
export async function runSelfTest(directory: string): Promise<void> {
  const { dev } = await stat(directory);
  if (passedDevices.has(dev)) return;
  const scratch = join(directory, 'self-test');
  const path = join(scratch, 'self-test.db');
  await rm(scratch, { recursive: true, force: true });
  await mkdir(scratch, { mode: 0o700 });
  try {
    await writeFile(path, createEmptyDatabase(), { mode: 0o600 });
    publishAndRead(path, directory);
    passedDevices.add(dev);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

function publishAndRead(path: string, directory: string): void {
  const openHandles: { close(): void }[] = [];
  try {
    const file = new PublishedFile(path);
    openHandles.push(file);
    const reader = openDatabase(path, { readOnly: true });
    openHandles.unshift(reader);
    for (const version of [1, 2, 3, 4]) {
      const page = file.read(1, 1);
      page.writeUInt32BE(version, USER_VERSION_OFFSET);
      file.commit([[1, page]], 1);
      if (version === 3) file.restartWal();
      const actualVersion = reader.prepare('pragma user_version').get()?.['user_version'];
      if (actualVersion !== version)
        throw new Error(`SQLite read version ${String(actualVersion)} of a page instead of ${version}`);
    }
  } catch (cause) {
    if (isShortage(classifyError(cause))) throw cause;
    const problem = `The self-test of replicated SQLite failed in ${directory}: ${asError(cause).message}`;
    throw new PolderError(
      'UnsupportedSystem',
      `${problem}. No data was changed. Use a local disk with free space on Linux.`,
      { cause },
    );
  } finally {
    for (const each of openHandles) each.close();
  }
}
