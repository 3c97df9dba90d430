import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32c } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, expect, it } from 'vitest';
import { Backup, readBackup } from './backup.ts';

let directory = '';
beforeAll(() => {
  directory = temporaryDirectory();
});

const makeSnapshot = (length: number): Uint8Array => new Uint8Array(length).map((_, i) => i % 251);

async function makeBackup(snapshot: Uint8Array): Promise<Buffer> {
  let offset = 0;
  const readSnapshotChunk = (maxBytes: number): Uint8Array => {
    const chunk = snapshot.subarray(offset, offset + maxBytes);
    offset += chunk.length;
    return chunk;
  };
  const backup = new Backup({ read: readSnapshotChunk, close: () => undefined });
  const chunks: Uint8Array[] = [];
  while (!backup.isComplete) chunks.push(await backup.read());
  expect(await backup.read()).toHaveLength(0);
  return Buffer.concat(chunks);
}

async function readBackupBytes(bytes: Uint8Array): Promise<Buffer> {
  const path = join(directory, 'backup');
  await writeFile(path, bytes);
  const chunks: Uint8Array[] = [];
  for await (const chunk of readBackup(path)) chunks.push(chunk);
  return Buffer.concat(chunks);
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
  const flipBitAt = (offset: number): Uint8Array => backup.map((byte, i) => (i === offset ? byte ^ 1 : byte));
  const damaged = [0, 699, 700, 1_000, 1_016, 1_024, backup.length - 1].map(flipBitAt);
  const truncated = [0, 39, 544, backup.length - 1].map((length) => backup.subarray(0, length));
  for (const bytes of [...damaged, ...truncated, makeSnapshot(1_056)]) {
    await expect(readBackupBytes(bytes)).rejects.toMatchObject({ code: 'MalformedBytes' });
  }
});

it('a backup in the old format, which has no trailer, is rejected as UnknownFormat, not as damaged', async () => {
  const snapshot = Buffer.concat([Buffer.from('PLDS'), makeSnapshot(700)]);
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(crc32c(snapshot));
  const oldBackup = Buffer.concat([snapshot, checksum]);
  await expect(readBackupBytes(oldBackup)).rejects.toMatchObject({
    code: 'UnknownFormat',
    message: expect.stringContaining('with the version that wrote it'),
  });
  await expect(readBackupBytes(oldBackup.subarray(0, -1))).rejects.toMatchObject({ code: 'MalformedBytes' });
});

it('backups yield to the event loop between chunks, even with a fast reader', async () => {
  let [iterations, activeReaders] = [0, 2];
  const countIteration = (): void => {
    iterations++;
    if (activeReaders > 0) setImmediate(countIteration);
  };
  setImmediate(countIteration);
  const backups = [1, 2].map(async () => {
    await makeBackup(makeSnapshot(640 * 1024));
    activeReaders--;
  });
  await Promise.all(backups);
  expect(iterations).toBeGreaterThanOrEqual(20);
});
