import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { FaultyDisk } from './faulty-disk.ts';
import { UnsyncedData } from './unsynced-data.ts';

let directory: string;
let data: string;
let keep: string;
let disk: FaultyDisk;

beforeEach(async () => {
  directory = temporaryDirectory();
  [data, keep] = [join(directory, 'm1'), join(directory, 'm1-synced')];
  start();
  await disk.fileSystem.mkdir(data);
});

/** As a new process does. */
function start(): void {
  disk = new FaultyDisk(new UnsyncedData(data, keep));
}

function cutPower(): void {
  new UnsyncedData(data, keep).losePower();
  start();
}

async function append(name: string, text: string, sync: boolean): Promise<void> {
  const file = await disk.fileSystem.open(join(data, name), 'append');
  try {
    await file.write(Buffer.from(text), 0, text.length);
    if (sync) await file.datasync();
  } finally {
    await file.close();
  }
}

async function syncDirectory(): Promise<void> {
  const opened = await disk.fileSystem.open(data, 'directory');
  await opened.sync();
  await opened.close();
}

const contentOf = (name: string): string => readFileSync(join(data, name), 'utf8');

test('a loss of power takes bytes that were not synced, and a kill takes none', async () => {
  await append('log', 'synced,', true);
  await syncDirectory();
  const lost = 'x'.repeat(10_000);
  await append('log', lost, false);
  start();
  expect(contentOf('log')).toBe(`synced,${lost}`);
  cutPower();
  expect(contentOf('log')).toMatch(/^synced,x*$/);
  // A random part survives. That all of it does has a chance of 1 in 10,000 each time.
  const left = contentOf('log');
  await append('log', lost, false);
  cutPower();
  expect(contentOf('log').startsWith(left)).toBe(true);
  expect(contentOf('log').length).toBeLessThan('synced,'.length + 2 * lost.length);
});

test('what survived a loss of power survives the next one', async () => {
  await append('log', 'synced', true);
  await syncDirectory();
  await append('log', 'x'.repeat(1_000), false);
  cutPower();
  const left = contentOf('log');
  cutPower();
  expect(contentOf('log')).toBe(left);
});

test('a loss of power undoes names that were created, changed or removed since the directory was synced', async () => {
  for (const name of ['renamed', 'removed', 'replaced']) await append(name, name, true);
  await syncDirectory();
  await append('new', 'new', true);
  await disk.fileSystem.rename(join(data, 'renamed'), join(data, 'other'));
  await disk.fileSystem.unlink(join(data, 'removed'));
  await disk.fileSystem.rename(join(data, 'new'), join(data, 'replaced'));
  expect(readdirSync(data).sort()).toEqual(['other', 'replaced']);
  cutPower();
  expect(readdirSync(data).sort()).toEqual(['removed', 'renamed', 'replaced']);
  expect(contentOf('replaced')).toBe('replaced');
  expect(contentOf('removed')).toBe('removed');
});

test('names stay as they are once the directory is synced', async () => {
  await append('draft', 'text', true);
  await syncDirectory();
  await disk.fileSystem.rename(join(data, 'draft'), join(data, 'final'));
  await syncDirectory();
  cutPower();
  expect(readdirSync(data)).toEqual(['final']);
  expect(contentOf('final')).toBe('text');
});

test('a full disk takes no bytes, and an announced failure happens once', async () => {
  disk.conditions = { isFull: true, times: 1, stalledPrefix: null };
  await expect(append('log', 'text', false)).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(await disk.spaceOf()).toMatchObject({ freeBytes: 0 });
  disk.conditions = { isFull: false, times: 1, stalledPrefix: null };
  disk.failNext({ operation: 'sync', code: 'EIO' });
  await expect(append('log', 'text', true)).rejects.toMatchObject({ code: 'EIO' });
  await append('log', ', more', true);
  expect(contentOf('log')).toBe('text, more');
});

test('a directory that was moved keeps its files, and a new one under its name gets none of them', async () => {
  await append('log', 'text', true);
  await syncDirectory();
  await disk.fileSystem.rename(data, join(directory, 'aside'));
  cutPower();
  await disk.fileSystem.mkdir(data);
  cutPower();
  expect([readdirSync(data), readdirSync(join(directory, 'aside'))]).toEqual([[], ['log']]);
});
