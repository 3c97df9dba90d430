/**
 * Tests durability against the real Linux kernel. Other tests inject faults at higher layers, so they never exercise
 * the system calls.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { realFileSystem } from './disk/file-system.ts';
import { LmdbEngine } from './lmdb-engine.ts';

const isLinux = process.platform === 'linux';
const TMPFS_MAGIC = 0x01021994;

test.runIf(isLinux)('an fdatasync error reaches the caller (R24)', async () => {
  // The kernel rejects fdatasync of a FIFO with EINVAL.
  const path = join(temporaryDirectory(), 'fifo');
  execFileSync('mkfifo', [path]);
  const file = await realFileSystem.open(path, 'existing');
  await expect(file.datasync()).rejects.toMatchObject({ code: 'EINVAL' });
  await file.close();
});

/**
 * Returns how many KiB of the file's memory-mapped pages are dirty (awaiting writeback). On tmpfs, all pages are dirty.
 */
function countDirtyKibibytes(path: string): number {
  const mappings = readFileSync('/proc/self/smaps', 'utf8').split(/^(?=[0-9a-f]+-[0-9a-f]+ )/m);
  const sizes = mappings
    .filter((each) => each.includes(`${path}\n`))
    .flatMap((each) => [...each.matchAll(/_Dirty: +(\d+)/g)]);
  expect(sizes).not.toEqual([]);
  return sizes.reduce((sum, [, size]) => sum + Number(size), 0);
}

test.runIf(isLinux)('LMDB reports a commit only after its pages are written back', async ({ skip }) => {
  const directory = temporaryDirectory();
  skip(statfsSync(directory).type === TMPFS_MAGIC, 'Set TMPDIR to a directory on a disk.');
  const path = join(directory, 'store');
  const committed = Promise.withResolvers<unknown>();
  const engine = await LmdbEngine.open({
    path,
    owner: 'm1',
    trees: ['tree'],
    onResult: (_, result) => committed.resolve(result),
  });
  const changes = new Map([['tree', [{ key: utf8('key'), bytes: new Uint8Array(100_000), existed: false }]]]);
  engine.commit(1, { changes, record: utf8('record') });
  expect(await committed.promise).toEqual({ type: 'done' });
  engine.settle('done');
  const tree = engine.tree('tree');
  expect(tree.get(utf8('key'))).toHaveLength(100_000);
  const dirtyKibibytes = countDirtyKibibytes(path);
  tree.close();
  await engine.close();
  expect(dirtyKibibytes).toBe(0);
});
