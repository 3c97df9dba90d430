import { expect, test } from 'vitest';
import { stubStatfs } from '../../../test/storage/disk/free-space.ts';
import { RoomChecker } from './free-space.ts';

test('a file that fills the disk is measured for few of its chunks, and stops exactly at the margin', async () => {
  const disk = { bsize: 2 ** 16, blocks: 10_000, bavail: 10_000 };
  const statfs = stubStatfs(disk);
  const room = new RoomChecker('data');
  const fill = async () => {
    for (; disk.bavail > 0; disk.bavail--) await room.check(disk.bsize);
  };
  await expect(fill()).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(disk.bavail * disk.bsize).toBe(2 ** 20);
  expect(statfs.mock.calls.length).toBeLessThan(disk.blocks / 20);
});
