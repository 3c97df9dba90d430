import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, test } from 'vitest';
import { toHostPath, toSimulatedPath } from './host-paths.ts';

test.each([
  ['C:\\my app\\main.js', '/C:/my app/main.js'],
  ['d:\\', '/d:'],
  ['\\\\server\\share\\main.js', '/UNC/server/share/main.js'],
  ['node:fs', 'node:fs'],
  ['./main.js', './main.js'],
  ['/tmp', '/tmp'],
])('on Windows, a program sees %s as %s', (hostPath, simulatedPath) => {
  stubPlatform('win32');
  expect([toSimulatedPath(hostPath), toHostPath(simulatedPath)]).toEqual([simulatedPath, hostPath]);
});

test('on other systems, names that look like Windows paths are not converted', () => {
  stubPlatform('linux');
  expect([toSimulatedPath('C:\\a'), toHostPath('/C:/a')]).toEqual(['C:\\a', '/C:/a']);
});

test('on Windows, a program finds its own files and modules', () => {
  const folder = temporaryDirectory();
  const files = {
    'package.json': '{}',
    'config.txt': 'found',
    'library.cjs': `module.exports = require('fs').readFileSync(require('path').join(__dirname, 'config.txt'), 'utf8');`,
    'child.cjs': `console.log('child', require(__dirname + '/library.cjs'));`,
    'main.mjs': `
      import { fork } from 'node:child_process';
      import fs from 'node:fs';
      import os from 'node:os';
      import path from 'node:path';
      import { fileURLToPath, pathToFileURL } from 'node:url';
      import library from './library.cjs';
      console.log(process.platform, os.platform(), path.basename(import.meta.filename), fs.readdirSync('.').length);
      console.log(library, fs.readFileSync('config.txt', 'utf8'), fs.readFileSync(new URL('config.txt', import.meta.url), 'utf8'));
      console.log(fileURLToPath(import.meta.url) === process.argv[1], (await import(pathToFileURL('library.cjs'))).default);
      fork(new URL('child.cjs', import.meta.url));
      setInterval(() => {}, 1000);`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const args = [join(import.meta.dirname, '../../../test/node/files/windows-host.ts'), join(folder, 'main.mjs')];
  expect(JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))).toEqual({
    lines: ['linux linux main.mjs 5', 'found found found', 'true found', 'child found'],
    violation: null,
  });
});
