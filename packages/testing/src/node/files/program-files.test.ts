import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { toSimulatedPath } from './host-paths.ts';
import { ProgramFiles } from './program-files.ts';

test('a simulated program sees the real files of its package, but not those of sibling directories', () => {
  const parent = temporaryDirectory();
  for (const name of ['app', 'app-secrets', 'other']) {
    mkdirSync(join(parent, name));
    writeFileSync(join(parent, name, 'file'), name);
  }
  const root = join(parent, 'app');
  const files = new ProgramFiles(root, [root]);
  const visibleParent = toSimulatedPath(parent);
  expect(files.find(`${visibleParent}/app/file`)).toMatchObject({ isDirectory: false, size: 3 });
  expect(new Set(files.list(visibleParent))).toEqual(new Set(['app']));
  for (const name of ['app-secrets', 'other']) {
    expect([files.find(`${visibleParent}/${name}/file`), files.list(`${visibleParent}/${name}`)]).toEqual([null, []]);
  }
});
