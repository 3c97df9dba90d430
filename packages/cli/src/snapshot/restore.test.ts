import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { restoreSnapshot } from './restore.ts';

test('a new disk counts as an empty directory, although ext4 has created lost+found there', async () => {
  const directory = temporaryDirectory();
  const silentTerminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
  const data = join(directory, 'disk');
  mkdirSync(join(data, 'lost+found'), { recursive: true });
  const file = join(directory, 'backup');
  writeFileSync(file, 'no backup');
  const restore = () =>
    restoreSnapshot(file, { data, name: 'm1', cluster: 'new', consensus: 'raft', bumpRevision: 0 }, silentTerminal);
  // The file is read only after the directory was accepted.
  await expect(restore()).rejects.toThrow('This is not a Polder backup.');
  writeFileSync(join(data, 'other'), '');
  await expect(restore()).rejects.toThrow(`${data} is not empty (other).`);
});
