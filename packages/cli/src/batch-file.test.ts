import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { stubPlatform } from '@polder/test-support/platform';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { wrapBatchFile } from './batch-file.ts';

let directory: string;

beforeEach(() => {
  const root = temporaryDirectory();
  directory = join(root, 'my tools');
  mkdirSync(directory);
  // Like npm, `tool` has a POSIX script beside its batch file.
  for (const name of ['tool', 'both.exe', 'both.cmd', 'early.exe', '../early.cmd'])
    writeFileSync(join(directory, name), '');
  writeFileSync(
    join(directory, 'tool.cmd'),
    `@"${process.execPath}" -p "JSON.stringify(process.argv.slice(1))" %*\r\n`,
  );
  vi.stubEnv('PATH', [join(root, 'missing'), `"${directory}"`, root].join(delimiter));
  vi.stubEnv('SystemRoot', process.env['SystemRoot'] ?? 'C:\\Windows');
});

afterEach(() => void vi.unstubAllEnvs());

test('a batch file is found by its name or path, and runs through cmd.exe', () => {
  stubPlatform('win32');
  for (const command of ['tool', 'tool.cmd', join(directory, 'tool')]) {
    expect(wrapBatchFile(command, ['run', '', 'a&b', 'say "x" | y', 'my dir\\', 'a=b'])).toEqual({
      file: `${process.env['SystemRoot']}\\System32\\cmd.exe`,
      args: ['/d', '/s', '/c', `""${join(directory, 'tool.cmd')}" run "" "a&b" "say ""x"" | y" "my dir\\\\" "a=b""`],
      options: { windowsVerbatimArguments: true },
    });
  }
});

test.each([
  ['win32', 'both'],
  ['win32', 'early'],
  ['win32', 'unknown'],
  ['linux', 'tool.cmd'],
] as const)('on %s, the command %s is spawned directly', (platform, command) => {
  stubPlatform(platform);
  expect(wrapBatchFile(command, ['%PATH%'])).toEqual({ file: command, args: ['%PATH%'], options: {} });
});

test.each(['%PATH%', '!PATH!', 'a\nb', 'a\rb'])('the argument %j is refused for a batch file', (argument) => {
  stubPlatform('win32');
  expect(() => wrapBatchFile('tool', [argument])).toThrow(expect.objectContaining({ code: 'UnsafeArgument' }));
});

// This test needs cmd.exe. It is not declared elsewhere, because a skipped test fails CI.
if (process.platform === 'win32') {
  test('cmd.exe passes shell syntax on as text', () => {
    const words = ['run', '', 'a & echo b', 'a|b', '^', '(<a>)', '"& echo b', 'a\\"b', 'my dir\\', 'a=b,c;d'];
    const { file, args, options } = wrapBatchFile('tool', words);
    expect(JSON.parse(execFileSync(file, args, { ...options, encoding: 'utf8' }))).toEqual(words);
  });
}
