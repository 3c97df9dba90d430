import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import { resolveProgram } from './node-process.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

function createFile(name: string, mode: number): string {
  const path = join(directory, name);
  writeFileSync(path, '');
  chmodSync(path, mode);
  return path;
}

test('a usage error exits with code 2, explains the problem and prints nothing to stdout', async () => {
  const bin = createFile('node.mjs', 0o644);
  for (const [flags, message] of [
    ['', 'workload'],
    ['-w echo', '--bin'],
    [`-w tango --bin ${bin}`, 'Allowed choices are echo, unique-ids'],
    [`-w echo --bin ${join(directory, 'nothing')}`, 'nothing does not exist'],
    // Windows has no executable bit.
    ...(process.platform === 'win32' ? [] : [[`-w echo --bin ${createFile('node', 0o644)}`, 'chmod +x'] as const]),
    [`-w echo --bin ${bin} --node-count 0`, 'an integer from 1'],
    [`-w echo --bin ${bin} --rate much`, 'a number from'],
    [`-w echo --bin ${bin} --concurrency n`, 'such as 10, or 2n'],
    [`-w echo --bin ${bin} --availability most`, 'a number from 0 to 1'],
    [`-w echo --bin ${bin} --latency-dist normal`, 'constant, uniform, exponential'],
    [`-w echo --bin ${bin} --nemesis kill`, 'Allowed choices are partition'],
    [`-w txn-rw-register --bin ${bin} --consistency-models serializable`, 'read-uncommitted, read-committed'],
    [`-w echo --bin ${bin} --log-dir ${bin}/logs`, 'Cannot write to --log-dir'],
  ] as const) {
    let [stdout, stderr] = ['', ''];
    const code = await runProgram(['maelstrom', ...flags.split(' ').filter((flag) => flag !== '')], {
      data: (text) => {
        stdout += text;
      },
      bytes: () => undefined,
      progress: (text) => {
        stderr += text;
      },
      style: (_style, text) => text,
    });
    expect(stderr, flags).toContain(message);
    expect([code, stdout], flags).toEqual([2, '']);
  }
});

test('runs JavaScript and TypeScript with the current Node binary, and other files directly', () => {
  const [script, typeScriptFile, binary] = [
    createFile('a.mjs', 0o644),
    createFile('a.ts', 0o644),
    createFile('a', 0o755),
  ];
  expect(resolveProgram(script, ['x'])).toEqual({ command: process.execPath, args: [script, 'x'] });
  const { command, args } = resolveProgram(typeScriptFile, ['x']);
  expect([command, args.slice(-2)]).toEqual([process.execPath, [typeScriptFile, 'x']]);
  expect(resolveProgram(binary, ['x'])).toEqual({ command: binary, args: ['x'] });
});
