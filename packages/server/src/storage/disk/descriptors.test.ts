/**
 * Tests how a disk uses file descriptors. The kernel reports a lost write only once, and only to a descriptor that was
 * open at the time.
 */
import { basename } from 'node:path';
import type { DiskOperation, DiskResult } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { MeasuredDisk } from '../../registers/measured-disk.ts';
import { FileDisk } from './file-disk.ts';
import { type OpenFile, realFileSystem } from './file-system.ts';

const EIO = Object.assign(new Error('I/O error'), { code: 'EIO' });
const append = (file: string, length = 1): DiskOperation => ({ type: 'append', file, bytes: new Uint8Array(length) });

/**
 * Opens a disk in a temporary directory. `onOpen` is called for each file that the disk opens, and may replace the
 * file's methods.
 */
async function openDisk(onOpen: (name: string, file: OpenFile, mode: string) => void = () => undefined) {
  const open: typeof realFileSystem.open = async (path, mode) => {
    const file = await realFileSystem.open(path, mode);
    onOpen(basename(path), file, mode);
    return file;
  };
  const options = { cluster: 'test', member: 'a', fileSystem: { ...realFileSystem, open } };
  const fileDisk = await FileDisk.open(temporaryDirectory(), options);
  onTestFinished(() => fileDisk.close());
  const disk = new MeasuredDisk(fileDisk);
  let outcome = Promise.withResolvers<DiskResult>();
  disk.onComplete((_, result) => outcome.resolve(result));
  const run = (operation: DiskOperation): Promise<DiskResult> => {
    outcome = Promise.withResolvers();
    disk.submit(1, operation);
    return outcome.promise;
  };
  return { disk, run };
}

test('the least recently used files are closed, but never one with unsynced writes', async () => {
  const closedFiles: string[] = [];
  const { run } = await openDisk((name, file, mode) => {
    if (mode !== 'append') return;
    const close = file.close.bind(file);
    file.close = () => close().then(() => void closedFiles.push(name));
  });
  await run(append('unsynced'));
  for (let index = 0; closedFiles.length < 2 && index < 1_000; index++) {
    await run(append(`file-${index}`));
    await run({ type: 'sync', file: `file-${index}` });
  }
  expect(closedFiles).toEqual(['file-0', 'file-1']);
  await run(append('file-0'));
  expect(await run({ type: 'size', file: 'file-0' })).toEqual({ type: 'size', sizeBytes: 2 });
});

test('after a directory sync fails, later ones fail too, even if the file system would succeed', async () => {
  const failures: Error[] = [];
  const { run } = await openDisk((_, file, mode) => {
    if (mode !== 'directory') return;
    file.sync = async () => {
      const failure = failures.pop();
      if (failure !== undefined) throw failure;
    };
  });
  failures.push(EIO);
  for (const _ of [1, 2]) expect(await run({ type: 'syncDirectory' })).toMatchObject({ type: 'error', code: 'EIO' });
});

test('a write that makes no progress fails instead of looping', async () => {
  const { run } = await openDisk((name, file) => {
    if (name === 'stuck') file.write = async () => ({ bytesWritten: 0 });
  });
  expect(await run(append('stuck'))).toMatchObject({ type: 'error', code: 'EIO' });
});

test('the measured size is updated when a file is truncated, replaced by a rename, or removed', async () => {
  const { disk, run } = await openDisk();
  const operations: DiskOperation[] = [
    append('a', 10),
    append('b', 100),
    { type: 'truncate', file: 'a', length: 4 },
    { type: 'rename', file: 'a', to: 'b' },
    append('a', 1),
    { type: 'remove', file: 'b' },
  ];
  const sizes: number[] = [];
  for (const operation of operations) {
    await run(operation);
    sizes.push(disk.sizeBytes);
  }
  expect(sizes).toEqual([10, 110, 104, 4, 5, 1]);
});
