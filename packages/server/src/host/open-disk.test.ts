import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { realFileSystem } from '../storage/disk/file-system.ts';
import { openDisk } from './open-disk.ts';

test('an interrupted quarantine is finished by the next start that can move files', async () => {
  const dataDirectory = temporaryDirectory();
  mkdirSync(join(dataDirectory, 'replaced.part'));
  writeFileSync(join(dataDirectory, 'snapshot-1'), 'old');
  const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
  const options = { cluster: 'c', state: 'store', dataDirectory, members, self: members[0], logger: { warn() {} } };
  const rename = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  await expect(openDisk(options as never, { ...realFileSystem, rename })).rejects.toMatchObject({ code: 'DiskFull' });
  const disk = await openDisk(options as never, realFileSystem);
  await disk.close();
  expect(disk).toMatchObject({ identity: { replaces: true } });
  expect(readdirSync(join(dataDirectory, 'replaced-1'))).toEqual(['snapshot-1']);
});
