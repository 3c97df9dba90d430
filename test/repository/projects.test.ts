import { execFile } from 'node:child_process';
import { join, relative, sep } from 'node:path';
import { promisify } from 'node:util';
import { listRepositoryPaths, root } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

test('every test file belongs to exactly one project, so CI runs it once', async () => {
  const listArgs = [join(root, 'node_modules/vitest/vitest.mjs'), 'list', '--filesOnly', '--json'];
  const { stdout } = await promisify(execFile)(process.execPath, listArgs, { cwd: root });
  const filesInProjects = JSON.parse(stdout).map(({ file }) => relative(root, file).replaceAll(sep, '/'));
  const filesInRepository = listRepositoryPaths().filter((path) => /\.(test|spec)\.[cm]?[jt]sx?$/.test(path));
  expect(filesInProjects.toSorted()).toEqual(filesInRepository.toSorted());
});
