import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { root } from '@polder/test-support/tree';
import { beforeAll, expect, test } from 'vitest';

const COMPILER = `const fs = require('node:fs');
  fs.cpSync('packages/a/src', 'packages/a/dist', { recursive: true });
  console.log('compiled');
  process.exitCode = Number(fs.existsSync('packages/a/src/broken.ts'));`;

const cwd = temporaryDirectory();
const inPackage = (path: string) => join(cwd, 'packages/a', path);
const build = () => spawnSync(process.execPath, [join(root, 'scripts/build.mjs')], { cwd, encoding: 'utf8' });

beforeAll(() => {
  for (const folder of ['scripts', 'packages/a/src']) mkdirSync(join(cwd, folder), { recursive: true });
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts: { compile: 'node scripts/compile.cjs' } }));
  writeFileSync(join(cwd, 'scripts/compile.cjs'), COMPILER);
  for (const name of ['kept', 'deleted']) writeFileSync(inPackage(`src/${name}.ts`), 'old');
  expect(build()).toMatchObject({ status: 0, stdout: 'compiled\n' });
});

test('a current build is not repeated, even after a test has changed', () => {
  writeFileSync(inPackage('src/kept.test.ts'), 'new');
  expect(build()).toMatchObject({ status: 0, stdout: '' });
});

test('a changed source is built, even with the same size and an old modification time', () => {
  writeFileSync(inPackage('src/kept.ts'), 'new');
  utimesSync(inPackage('src/kept.ts'), 0, 0);
  build();
  expect(readFileSync(inPackage('dist/kept.ts'), 'utf8')).toBe('new');
});

test('the output of a deleted source is removed, and a deleted output is restored', () => {
  rmSync(inPackage('src/deleted.ts'));
  build();
  expect(readdirSync(inPackage('dist'))).not.toContain('deleted.ts');
  rmSync(inPackage('dist/kept.ts'));
  build();
  expect(readdirSync(inPackage('dist'))).toContain('kept.ts');
});

test('a failed build never counts as current', () => {
  writeFileSync(inPackage('src/broken.ts'), '');
  expect([build().status, build().status]).toEqual([1, 1]);
});
