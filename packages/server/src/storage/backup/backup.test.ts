import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32c } from '@polder/core';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, expect, it } from 'vitest';
import { Backup, readBackup } from './backup.ts';

let directory = '';
beforeAll(() => {
  directory = temporaryDirectory();
});

const makeSnapshot = (length: number): Uint8Array => new Uint8Array(length).map((_, i) => i % 251);

async function makeBackup(snapshot: Uint8Array): Promise<Buffer> {
  let at = 0;
  const readBackupBytes = (sizeMax: number): Uint8Array => {
    const piece = snapshot.subarray(at, at + sizeMax);
    at += piece.length;
    return piece;
  };
  const backup = new Backup({ read: readBackupBytes, close: () => undefined });
  const pieces: Uint8Array[] = [];
  while (!backup.isComplete) pieces.push(await backup.read());
  expect(await backup.read()).toHaveLength(0);
  return Buffer.concat(pieces);
}

async function readBackupBytes(bytes: Uint8Array): Promise<Buffer> {
  const path = join(directory, 'backup');
  await writeFile(path, bytes);
  const pieces: Uint8Array[] = [];
  for await (const piece of readBackup(path)) pieces.push(piece);
  return Buffer.concat(pieces);
}

it('a backup has a size that etcdctl accepts, and contains the snapshot', async () => {
  for (const length of [0, 1, 503, 504, 505, 512, 300_000]) {
    const backup = await makeBackup(makeSnapshot(length));
    expect(backup.length % 512).toBe(32);
    expect((await readBackupBytes(backup)).equals(makeSnapshot(length))).toBe(true);
  }
});

it('an incomplete or damaged backup, or an unrelated file, is rejected', async () => {
  const backup = await makeBackup(makeSnapshot(700));
  const damagedAt = (at: number): Uint8Array => backup.map((byte, i) => (i === at ? byte ^ 1 : byte));
  const damaged = [0, 699, 700, 1_000, 1_016, 1_024, backup.length - 1].map(damagedAt);
  const truncated = [0, 39, 544, backup.length - 1].map((length) => backup.subarray(0, length));
  for (const bytes of [...damaged, ...truncated, makeSnapshot(1_056)]) {
    await expect(readBackupBytes(bytes)).rejects.toMatchObject({ code: 'MalformedBytes' });
  }
});

it('a backup in the old format, which has no trailer, is not reported as damaged', async () => {
  const snapshot = Buffer.concat([Buffer.from('PLDS'), makeSnapshot(700)]);
  const end = Buffer.alloc(4);
  end.writeUInt32LE(crc32c(snapshot));
  const whole = Buffer.concat([snapshot, end]);
  await expect(readBackupBytes(whole)).rejects.toMatchObject({
    code: 'UnknownFormat',
    message: expect.stringContaining('with the version that wrote it'),
  });
  await expect(readBackupBytes(whole.subarray(0, -1))).rejects.toMatchObject({ code: 'MalformedBytes' });
});

it('backups yield to the event loop after each chunk, however fast they are read', async () => {
  let [iterations, activeReaders] = [0, 2];
  const count = (): void => {
    iterations++;
    if (activeReaders > 0) setImmediate(count);
  };
  setImmediate(count);
  const backups = [1, 2].map(async () => {
    await makeBackup(makeSnapshot(640 * 1024));
    activeReaders--;
  });
  await Promise.all(backups);
  expect(iterations).toBeGreaterThanOrEqual(20);
});
