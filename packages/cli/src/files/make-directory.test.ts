import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeDirectory } from './make-directory.ts';

function failSyncs(code: string): void {
  const spy = vi.spyOn(fs, 'fsyncSync').mockImplementation(() => {
    throw Object.assign(new Error(code), { code, syscall: 'fsync' });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

test('a directory is created although Windows refuses to sync its parent', () => {
  stubPlatform('win32');
  failSyncs('EPERM');
  const path = join(temporaryDirectory(), 'a', 'b');
  makeDirectory(path);
  expect(fs.existsSync(path)).toBe(true);
});

test('an I/O error in the sync of the parent is thrown', () => {
  failSyncs('EIO');
  expect(() => makeDirectory(join(temporaryDirectory(), 'a'))).toThrow('EIO');
});
