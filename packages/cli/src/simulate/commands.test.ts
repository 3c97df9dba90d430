import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generalRaft } from '@polder/core/protocols/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import { loadScenario } from './scenarios.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

async function run(...args: string[]): Promise<{ code: number; out: string; progress: string }> {
  let out = '';
  let progress = '';
  const code = await runProgram(args, {
    data: (text) => void (out += `${text}\n`),
    bytes: () => {},
    progress: (text) => void (progress += `${text}\n`),
    style: (_, text) => text,
  });
  return { code, out, progress };
}

function writeFile(name: string, content: string): string {
  const path = join(directory, name);
  writeFileSync(path, content);
  return path;
}

test('wrong usage exits with 2, explains on stderr what to do and prints no data', async () => {
  const trace = { polder: 'trace', version: 1, scenario: 'mine', seed: 1, members: 3, troubleUs: 1 };
  const customTrace = writeFile('mine.trace.json', JSON.stringify({ ...trace, script: [], frames: [], hashes: [] }));
  const invalidFile = writeFile('garbage.json', '{"polder":"something else"}');
  for (const [args, message] of [
    [['hunt'], 'Set one, such as --seeds 1000 or --for 10m'],
    [['hunt', '--seeds', '0'], 'integer from 1'],
    [['hunt', '--for', '10'], 'such as 30s, 10m or 2h'],
    [['hunt', '--seeds', '1', '--threads', '0'], 'integer from 1 to 256'],
    [['hunt', '--seeds', '1', '--protocol', 'gossip'], 'Allowed choices are paxos'],
    [['hunt', '--seeds', '1', '--protocol', 'raft', '--scenario', invalidFile], 'not both'],
    [['hunt', '--seeds', '1', '--scenario', '/nowhere/mine.ts'], '/nowhere/mine.ts does not exist'],
    [['hunt', '--seeds', '1', '--export', 'mine'], '--export requires --scenario'],
    [['hunt', '--seeds', '1', '--resume', invalidFile], 'was not written by "polder hunt --resume"'],
    [['replay', '/nowhere/x.trace.json'], 'Cannot read /nowhere/x.trace.json: no such file or directory\n'],
    [['replay', invalidFile], 'does not say "polder": "trace"'],
    [['replay', customTrace], 'scenario "mine", which is not built in. Add its file with --scenario'],
    [['replay', customTrace, '--out', 'x'], '--out requires --shrink'],
    [['sim', '--members', '32'], 'integer from 1 to 31'],
    [['sim', '--for', 'long'], 'such as 30s'],
    [['zoo', '--bug', 'unicorn'], 'Unknown bug "unicorn". Use one of '],
    [['zoo', '--trials', 'many'], 'integer from 1 to'],
  ] as const) {
    const { code, out, progress } = await run(...args);
    expect(progress, args.join(' ')).toContain(message);
    expect(code, args.join(' ')).toBe(2);
    expect(out, args.join(' ')).toBe('');
  }
});

test('an unexpected error does not get the exit code of a violation', async () => {
  const part = { index: 1, count: 1, from: 1, seeds: 1, whole: { from: 1, seeds: 1 } };
  const damaged = { polder: 'hunt', version: 1, hash: '', done: [], report: {}, realMs: 0, part };
  expect((await run('hunt', 'merge', writeFile('part.json', JSON.stringify(damaged)))).code).toBe(2);
});

test('rejects an export that is not a scenario, and lists the module’s scenarios', async () => {
  const path = writeFile(
    'mine.mjs',
    'export default 1; export const one = { spec: 1, run: 1, record: 1, replay: 1, shrink: 1 };',
  );
  await expect(loadScenario({ type: 'file', path, exportName: 'default' })).rejects.toThrow(
    'use --export with one of: one',
  );
  const throwingModule = writeFile('broken.mjs', 'throw new Error("out of order")');
  await expect(loadScenario({ type: 'file', path: throwingModule, exportName: 'default' })).rejects.toThrow(
    'out of order',
  );
});

test('the built-in scenario "raft" is the default random-fault scenario, generalRaft()', async () => {
  expect((await loadScenario({ type: 'builtIn', name: 'raft' })).name).toBe(generalRaft().name);
});
