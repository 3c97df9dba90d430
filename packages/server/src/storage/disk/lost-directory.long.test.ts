import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DiskOperation, DiskResult } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FileDisk } from './file-disk.ts';
import { type FileSystem, realFileSystem } from './file-system.ts';
import { isQuarantineUnfinished, quarantineFiles } from './quarantine.ts';

const OWNER = { cluster: 'test', member: 'a' };
const append = (file: string): DiskOperation => ({ type: 'append', file, bytes: Uint8Array.of(1) });

/** Opens a directory with two log segments. */
async function openWithLog() {
  const path = join(temporaryDirectory(), 'data');
  const disk = await FileDisk.open(path, OWNER);
  let deliver: (result: DiskResult) => void = () => {};
  disk.onComplete((_, result) => deliver(result));
  const run = (operation: DiskOperation) =>
    new Promise<DiskResult>((resolve) => {
      deliver = resolve;
      disk.submit(1, operation);
    });
  for (const file of ['log-1.wal', 'log-2.wal']) await run(append(file));
  await run({ type: 'syncDirectory' });
  const lossError = new Promise<Error>((resolve) => disk.onLost(resolve));
  return { path, disk, run, lossError };
}

test.each<[string, (path: string) => void]>([
  ['the directory is deleted', (path) => rmSync(path, { recursive: true })],
  ['the directory is renamed', (path) => renameSync(path, `${path}.old`)],
  ['the identity file is deleted', (path) => rmSync(join(path, 'identity.json'))],
  ['an older segment is deleted', (path) => rmSync(join(path, 'log-1.wal'))],
  [
    'a directory with the same file names takes its place',
    (path) => {
      renameSync(path, `${path}.old`);
      mkdirSync(path);
      for (const name of ['identity.json', 'log-1.wal', 'log-2.wal']) writeFileSync(join(path, name), '');
    },
  ],
])('a disk reports the loss and accepts no more writes when %s', async (_, causeLoss) => {
  const { path, disk, run, lossError } = await openWithLog();
  causeLoss(path);
  expect(await lossError).toMatchObject({ code: 'DirectoryLost' });
  expect(await run(append('log-2.wal'))).toMatchObject({ type: 'error', code: 'DirectoryLost' });
  await disk.close();
});

test('the identity file is never written if the directory has been swapped for another', async () => {
  const { path, disk } = await openWithLog();
  renameSync(path, `${path}.old`);
  mkdirSync(path);
  disk.recordMemberId(4);
  await disk.close();
  expect(readdirSync(path)).toEqual([]);
});

test('a directory that lost a segment cannot be reopened until the segment is restored', async () => {
  const { path, disk, run, lossError } = await openWithLog();
  await run({ type: 'remove', file: 'log-1.wal' });
  await run(append('log-3.wal'));
  renameSync(join(path, 'log-3.wal'), `${path}.wal`);
  expect((await lossError).message).toContain('log-3.wal');
  await disk.close();
  await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({ code: 'CorruptLog' });
  renameSync(`${path}.wal`, join(path, 'log-3.wal'));
  await (await FileDisk.open(path, OWNER)).close();
  expect(readFileSync(join(path, 'identity.json'), 'utf8')).not.toContain('log-3.wal');
});

test.each([
  ['CorruptLog', ['log-1.wal', 'log-2.wal']],
  ['CorruptIdentity', ['identity.json']],
])('a member’s directory is rejected with %s if it lacks %s', async (code, files) => {
  const { path, disk } = await openWithLog();
  disk.recordMemberId(1);
  await disk.close();
  for (const file of files) rmSync(join(path, file));
  await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({ code });
});

test.each([
  ['"member":"a"', '"member":"c"'],
  ['"number":1', '"number":3'],
  ['"cluster":"test"', '"cluster":"tesu"'],
])(
  "an identity with a bit flip from %s to %s is reported as corrupt, not as another member's",
  async (intact, flipped) => {
    const { path, disk } = await openWithLog();
    disk.recordMemberId(1);
    await disk.close();
    const file = join(path, 'identity.json');
    writeFileSync(file, readFileSync(file, 'utf8').replace(intact, flipped));
    await expect(FileDisk.open(path, OWNER)).rejects.toMatchObject({ code: 'CorruptIdentity' });
  },
);

test('quarantining loses no file, wherever it is interrupted', async () => {
  for (let failAt = 1, isInterrupted = true; isInterrupted; failAt++) {
    const { path, disk } = await openWithLog();
    await disk.close();
    writeFileSync(join(path, 'peer.crt'), '');
    let renames = 0;
    const failingFileSystem: FileSystem = {
      ...realFileSystem,
      rename: (from, to) =>
        ++renames === failAt ? Promise.reject(new Error('crash')) : realFileSystem.rename(from, to),
    };
    isInterrupted = (await quarantineFiles(path, OWNER, failingFileSystem).catch(() => null)) === null;
    expect(await isQuarantineUnfinished(path, realFileSystem)).toBe(isInterrupted);
    if (isInterrupted) await quarantineFiles(path, OWNER, realFileSystem);
    const readIdentity = (...folder: string[]) =>
      JSON.parse(readFileSync(join(path, ...folder, 'identity.json'), 'utf8'));
    expect(
      readdirSync(path)
        .filter((name) => name !== 'lock')
        .sort(),
    ).toEqual(['identity.json', 'peer.crt', 'replaced-1']);
    expect(readdirSync(join(path, 'replaced-1')).sort()).toEqual(['identity.json', 'log-1.wal', 'log-2.wal']);
    expect(readIdentity('replaced-1')).toMatchObject(disk.identity);
    expect(readIdentity()).toMatchObject({ joins: true, replaces: true });
    expect(readIdentity().directory).not.toBe(disk.identity.directory);
  }
});

test.each([
  ['succeeds if the directory is in place', false, { type: 'done' }],
  ['fails if the directory is gone', true, { code: 'DirectoryLost' }],
])('the first write after a quiet time %s', async (_, isRemoved, expected) => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { path, disk, run } = await openWithLog();
  vi.advanceTimersByTime(60_000);
  if (isRemoved) rmSync(path, { recursive: true });
  expect(await run(append('log-2.wal'))).toMatchObject(expected);
  await disk.close();
});
