import { readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { FaultyDisk } from './faulty-disk.ts';
import { UnsyncedData } from './unsynced-data.ts';

let directory: string;
let dataDirectory: string;
let syncRecordPath: string;
let disk: FaultyDisk;

beforeEach(async () => {
  directory = temporaryDirectory();
  [dataDirectory, syncRecordPath] = [join(directory, 'm1'), join(directory, 'm1-synced')];
  restartDisk();
  await disk.fileSystem.mkdir(dataDirectory);
});

/** Creates a new disk wrapper, as a restarted process would. */
function restartDisk(): void {
  disk = new FaultyDisk(new UnsyncedData(dataDirectory, syncRecordPath));
}

function cutPower(): void {
  new UnsyncedData(dataDirectory, syncRecordPath).losePower();
  restartDisk();
}

async function append(name: string, text: string, shouldSync: boolean): Promise<void> {
  const file = await disk.fileSystem.open(join(dataDirectory, name), 'append');
  try {
    await file.write(Buffer.from(text), 0, text.length);
    if (shouldSync) await file.datasync();
  } finally {
    await file.close();
  }
}

async function syncDirectory(): Promise<void> {
  const handle = await disk.fileSystem.open(dataDirectory, 'directory');
  await handle.sync();
  await handle.close();
}

const readContent = (name: string): string => readFileSync(join(dataDirectory, name), 'utf8');

test('a power loss drops unsynced bytes, but a process kill does not', async () => {
  await append('log', 'synced,', true);
  await syncDirectory();
  const unsyncedText = 'x'.repeat(10_000);
  await append('log', unsyncedText, false);
  restartDisk();
  expect(readContent('log')).toBe(`synced,${unsyncedText}`);
  cutPower();
  expect(readContent('log')).toMatch(/^synced,x*$/);
  // A random prefix of the unsynced text survives. With a probability of 1 in 10,000, that prefix is the whole text.
  // To avoid flakiness, cut the power a second time, and require only that one of the two cuts lost data.
  const survivingText = readContent('log');
  await append('log', unsyncedText, false);
  cutPower();
  expect(readContent('log').startsWith(survivingText)).toBe(true);
  expect(readContent('log').length).toBeLessThan('synced,'.length + 2 * unsyncedText.length);
});

test('data that survived a power loss survives the next one', async () => {
  await append('log', 'synced', true);
  await syncDirectory();
  await append('log', 'x'.repeat(1_000), false);
  cutPower();
  const survivingText = readContent('log');
  cutPower();
  expect(readContent('log')).toBe(survivingText);
});

test('a power loss reverts every create, rename and unlink since the last directory sync', async () => {
  for (const name of ['renamed', 'removed', 'replaced']) await append(name, name, true);
  await syncDirectory();
  await append('new', 'new', true);
  await disk.fileSystem.rename(join(dataDirectory, 'renamed'), join(dataDirectory, 'other'));
  await disk.fileSystem.unlink(join(dataDirectory, 'removed'));
  await disk.fileSystem.rename(join(dataDirectory, 'new'), join(dataDirectory, 'replaced'));
  expect(readdirSync(dataDirectory).sort()).toEqual(['other', 'replaced']);
  cutPower();
  expect(readdirSync(dataDirectory).sort()).toEqual(['removed', 'renamed', 'replaced']);
  expect(readContent('replaced')).toBe('replaced');
  expect(readContent('removed')).toBe('removed');
});

test('directory entries are durable once the directory is synced', async () => {
  await append('draft', 'text', true);
  await syncDirectory();
  await disk.fileSystem.rename(join(dataDirectory, 'draft'), join(dataDirectory, 'final'));
  await syncDirectory();
  cutPower();
  expect(readdirSync(dataDirectory)).toEqual(['final']);
  expect(readContent('final')).toBe('text');
});

test('a full disk rejects writes, and failNext fails only one operation', async () => {
  disk.conditions = { isFull: true, syncSlowdown: 1, stalledPrefix: null };
  await expect(append('log', 'text', false)).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(await disk.getDiskSpace()).toMatchObject({ freeBytes: 0 });
  disk.conditions = { isFull: false, syncSlowdown: 1, stalledPrefix: null };
  disk.failNext({ operation: 'sync', code: 'EIO' });
  await expect(append('log', 'text', true)).rejects.toMatchObject({ code: 'EIO' });
  await append('log', ', more', true);
  expect(readContent('log')).toBe('text, more');
});

test('a renamed directory keeps its files, and a new directory with the old name starts empty', async () => {
  await append('log', 'text', true);
  await syncDirectory();
  await disk.fileSystem.rename(dataDirectory, join(directory, 'aside'));
  cutPower();
  await disk.fileSystem.mkdir(dataDirectory);
  cutPower();
  expect([readdirSync(dataDirectory), readdirSync(join(directory, 'aside'))]).toEqual([[], ['log']]);
});

test('overlapping syncs of two directories make the files of both durable', async () => {
  await disk.fileSystem.mkdir(join(dataDirectory, 'registers'));
  await append('log', 'first', true);
  await append('registers/log', 'second', true);
  const data = new UnsyncedData(dataDirectory, syncRecordPath);
  const finishFirst = data.beforeDirectorySync(dataDirectory);
  const finishSecond = data.beforeDirectorySync(join(dataDirectory, 'registers'));
  finishFirst();
  finishSecond();
  cutPower();
  expect([readContent('log'), readContent('registers/log')]).toEqual(['first', 'second']);
});

test('a directory sync that finishes late does not undo a later one', async () => {
  await append('old', 'text', true);
  const data = new UnsyncedData(dataDirectory, syncRecordPath);
  const finishFirst = data.beforeDirectorySync(dataDirectory);
  renameSync(join(dataDirectory, 'old'), join(dataDirectory, 'new'));
  data.beforeDirectorySync(dataDirectory)();
  finishFirst();
  cutPower();
  expect(readdirSync(dataDirectory)).toEqual(['new']);
});
