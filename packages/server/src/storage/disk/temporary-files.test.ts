import { readdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { checkRoom } from './free-space.ts';
import { withTemporaryFile } from './temporary-files.ts';

test('a write that does not fit leaves nothing behind, and removes only abandoned attempts at its own target', async () => {
  const directory = temporaryDirectory();
  for (const name of ['a', 'a.00000000.part', 'b.00000000.part']) {
    writeFileSync(join(directory, name), '');
    utimesSync(join(directory, name), 0, 0);
  }
  writeFileSync(join(directory, 'a.11111111.part'), '');
  const writing = withTemporaryFile(join(directory, 'a'), async (tempPath) => {
    writeFileSync(tempPath, 'start');
    await checkRoom(directory, 2 ** 70);
  });
  await expect(writing).rejects.toMatchObject({ code: 'ENOSPC' });
  expect(readdirSync(directory).sort()).toEqual(['a', 'a.11111111.part', 'b.00000000.part']);
});
