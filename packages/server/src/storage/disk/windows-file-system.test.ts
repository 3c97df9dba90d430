/** Tests members on a file system that rejects the same calls as Windows. */
import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { type DiskOperation, type DiskResult, text, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { WindowsFsEmulator } from '../../../test/windows-calls.ts';
import { startMember } from '../../embed/member/member.ts';
import { FileDisk } from './file-disk.ts';
import { realFileSystem } from './file-system.ts';
import { windowsFileSystem } from './windows-file-system.ts';

const OWNER = { cluster: 'test', member: 'a' };
let root: string;
let windows: WindowsFsEmulator;

beforeEach(() => {
  root = temporaryDirectory();
  windows = new WindowsFsEmulator();
});

function run(disk: FileDisk, operations: readonly DiskOperation[]): Promise<DiskResult[]> {
  return new Promise((resolve) => {
    const results: DiskResult[] = [];
    disk.onComplete((_, result) => {
      if (results.push(result) === operations.length) resolve(results);
    });
    for (const [token, operation] of operations.entries()) disk.submit(token, operation);
  });
}

const append = (file: string, bytes: string): DiskOperation => ({ type: 'append', file, bytes: utf8(bytes) });

test('all log operations work, including replacing, truncating and removing files that are in use', async () => {
  const fileSystem = windowsFileSystem(windows.calls);
  const disk = await FileDisk.open(join(root, 'new', 'data'), { ...OWNER, fileSystem });
  const results = await run(disk, [
    append('log', 'hello world'),
    { type: 'sync', file: 'log' },
    { type: 'truncate', file: 'log', length: 5 },
    append('log', '!'),
    append('other', 'old'),
    { type: 'rename', file: 'log', to: 'other' },
    append('other', '?'),
    { type: 'sync', file: 'other' },
    { type: 'syncDirectory' },
    { type: 'read', file: 'other', offset: 0, length: 100 },
    append('third', 'x'),
    { type: 'remove', file: 'third' },
    { type: 'list' },
  ]);
  expect(results.filter(({ type }) => type === 'error')).toEqual([]);
  const read = results.find((result) => result.type === 'bytes');
  expect(read?.type === 'bytes' && text(read.bytes)).toBe('hello!?');
  expect(results.at(-1)).toEqual({ type: 'names', names: ['other'] });
  await disk.close();
  expect([windows.rejectedCalls, windows.openFiles.size]).toEqual([[], 0]);
});

test('a data directory stays locked until its disk is closed, and the lock file remains', async () => {
  const options = { ...OWNER, fileSystem: windowsFileSystem(windows.calls) };
  const disk = await FileDisk.open(join(root, 'data'), options);
  await expect(FileDisk.open(join(root, 'data'), options)).rejects.toMatchObject({ code: 'DirectoryLocked' });
  await disk.close();
  await (await FileDisk.open(join(root, 'data'), options)).close();
  expect(existsSync(join(root, 'data', 'lock'))).toBe(true);
});

test('opens a data directory even if its parent directory is read-only', async () => {
  windows.readOnlyDirectories.add(root);
  const disk = await FileDisk.open(join(root, 'data'), { ...OWNER, fileSystem: windowsFileSystem(windows.calls) });
  await disk.close();
  expect(windows.rejectedCalls).toEqual(['EPERM open', 'EPERM fsync']);
});

test('a file is replaced or removed as soon as a virus scanner has closed it', async () => {
  const { rename, unlink } = windowsFileSystem(windows.calls);
  const [from, to] = [join(root, 'from'), join(root, 'to')];
  for (const path of [from, to]) await (await open(path, 'w')).close();
  for (const change of [() => rename(from, to), () => unlink(to)]) {
    const scanner = await windows.calls.open(to, 0);
    const pendingChange = change();
    await expect.poll(() => windows.rejectedCalls.length).toBeGreaterThan(0);
    await scanner.close();
    await pendingChange;
    windows.rejectedCalls.length = 0;
  }
  expect([existsSync(from), existsSync(to)]).toEqual([false, false]);
});

test('a member keeps its data across restarts and snapshots', async () => {
  const environment = {
    fileSystem: { ...realFileSystem, ...windowsFileSystem(windows.calls) },
    sizes: { snapshotEntries: 20, trailingEntries: 5, segmentBytes: 4_096 },
  };
  const options = { dataDirectory: join(root, 'data'), storage: 'memory' } as const;
  for (const [start, end] of [
    [0, 100],
    [100, 150],
  ] as const) {
    const member = await startMember(options, environment);
    for (let n = 0; n < start; n++) expect(text((await member.get(`k${n}`))?.value ?? utf8(''))).toBe(`${n}`);
    for (let n = start; n < end; n++) await member.put(`k${n}`, `${n}`);
    await member.close();
  }
  expect([windows.rejectedCalls, windows.openFiles.size]).toEqual([[], 0]);
});
