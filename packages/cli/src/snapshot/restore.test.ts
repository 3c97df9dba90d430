import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { restoreSnapshot } from './restore.ts';

test('treats a directory as empty if it contains only ext4’s lost+found', async () => {
  const directory = temporaryDirectory();
  const silentTerminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
  const dataDirectory = join(directory, 'disk');
  mkdirSync(join(dataDirectory, 'lost+found'), { recursive: true });
  const file = join(directory, 'backup');
  writeFileSync(file, 'no backup');
  const restore = () =>
    restoreSnapshot(
      file,
      { data: dataDirectory, name: 'm1', cluster: 'new', consensus: 'raft', bumpRevision: 0 },
      silentTerminal,
    );
  // This error shows that the directory was accepted, because the backup file is read only after that check.
  await expect(restore()).rejects.toThrow('This is not a Polder backup.');
  writeFileSync(join(dataDirectory, 'other'), '');
  await expect(restore()).rejects.toThrow(`${dataDirectory} is not empty (other).`);
});
