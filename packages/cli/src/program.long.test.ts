import { execFile, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { Command } from 'commander';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { unusedAddress } from '../test/unused-address.ts';
import { GROUPS } from './command-groups.ts';
import { runProgram } from './program.ts';
import type { Terminal } from './terminal.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
  vi.stubEnv('XDG_STATE_HOME', directory);
  vi.stubEnv('POLDER_DATA', '');
  vi.stubEnv('POLDER_ENDPOINTS', '');
});

afterEach(() => {
  vi.unstubAllEnvs();
});

async function run(...args: string[]): Promise<{ code: number; out: string; progress: string }> {
  let out = '';
  let progress = '';
  const terminal: Terminal = {
    data: (text) => {
      out += `${text}\n`;
    },
    bytes: (bytes) => {
      out += Buffer.from(bytes).toString();
    },
    progress: (text) => {
      progress += `${text}\n`;
    },
    style: (_style, text) => text,
  };
  const code = await runProgram(args, terminal);
  return { code, out, progress };
}

test('every command group lists exactly the commands that it adds', async () => {
  for (const { commands, load } of GROUPS) {
    const program = new Command();
    (await load())(program, { data() {}, bytes() {}, progress() {}, style: (_, text) => text }, () => {});
    expect(program.commands.map((command) => command.name())).toEqual(commands);
  }
});

test('wrong usage exits with 2, explains the problem on stderr and prints no data', async () => {
  for (const [args, message] of [
    [['frobnicate'], 'unknown command'],
    [['get', 'caf\uFFFD'], 'not valid UTF-8'],
    [['put', 'key'], "missing required argument 'value'"],
    [['up', '--members', 'many'], 'integer from 1 to 31'],
    [['up', '--members', '0'], 'integer from 1 to 31'],
    [['up', '3'], 'Usage: polder up [options]'],
    [['lease', 'grant'], 'Usage: polder lease grant [options] <'],
    [['up', '--tour'], '--tour requires --breakable'],
    [['slow', 'm1'], '--delay-ms'],
    [['lossy', 'm1', '--rate', '1.5'], 'from 0 to 1'],
    [['compact', 'now'], 'integer from 1'],
    [['lease', 'show', 'mine'], 'hexadecimal'],
    [['put', 'key', 'value', '--lease', '0'], 'hexadecimal'],
    [['get', 'key', '--endpoints', 'nonsense'], '"nonsense" is not an endpoint'],
    [['get', 'key', '--endpoints', 'http://root:secret@host'], '"host" is not an endpoint'],
    [['del', 'key', '', '--endpoints', '127.0.0.1:1'], 'The end of the range is empty'],
    [['txn', '--endpoints', '127.0.0.1:1'], 'The transaction is empty'],
    [['txn', '--endpoints', '127.0.0.1:1', '--if', 'height("a") = 3', '--then', 'get a'], 'is not a comparison'],
    [['serve', '--name', 'm1', '--data', 'x'], 'Missing members'],
    [['serve', '--name', 'm9', '--data', 'x', '--members', 'm1=1@h:1/h:2'], '"m9" is not in the list of members: m1'],
    [['serve', '--name', 'm1', '--data', 'x', '--members', 'm1'], 'Invalid member "m1"'],
    [['serve', '--config', '/nowhere/polder.json'], 'Cannot read the configuration'],
    [['set', 'a', 'b'], 'polder put KEY VALUE'],
    [['stop'], 'press Ctrl-C'],
    [['down'], 'press Ctrl-C'],
    [['ls'], 'polder member list'],
    [['list'], 'polder get --prefix ""'],
    [['version'], 'polder --version'],
    [['up', '--no-lab', '--lab-port', '80'], 'cannot be used with'],
    [['check', '/nowhere/history.jsonl'], 'Cannot check /nowhere/history.jsonl: no such file or directory\n'],
    [['fail', 'm1', '--endpoints', '127.0.0.1:1'], 'Run it on the machine where'],
  ] as const) {
    const { code, out, progress } = await run(...args);
    expect(progress, args.join(' ')).toContain(message);
    expect(code, args.join(' ')).toBe(2);
    expect(out, args.join(' ')).toBe('');
  }
});

test('help shows the help of a nested command', async () => {
  expect(await run('help', 'member', 'add')).toEqual(await run('member', 'add', '--help'));
});

test('names the line of a trailing comma in a member’s configuration', async () => {
  const path = join(directory, 'comma.json');
  writeFileSync(path, '{\n  "name": "m1",\n}');
  expect((await run('serve', '--config', path)).progress).toContain('line 2 has a comma before a closing bracket');
});

test('rejects unknown fields in a member’s configuration, because they may be typos', async () => {
  const path = join(directory, 'm1.json');
  writeFileSync(path, JSON.stringify({ name: 'm1', quotaByte: 1 }));
  const { code, progress } = await run('serve', '--config', path);
  expect(progress).toContain('"quotaByte"');
  expect(code).toBe(2);
});

test('without a cluster, commands exit with 3 and explain how to start one', async () => {
  for (const args of [['status'], ['get', 'key'], ['heal'], ['fail', 'm1'], ['tour']]) {
    const { code, progress } = await run(...args);
    expect(code).toBe(3);
    expect(progress).toContain('polder up');
  }
});

test('if no member answers, status still prints JSON, and commands exit with 3', async () => {
  const unreachableAddress = await unusedAddress();
  const { code, out } = await run('status', '--json', '--endpoints', unreachableAddress);
  expect(code).toBe(3);
  expect(JSON.parse(out).members[0].state).toBe('failed');
  expect((await run('put', 'a', 'b', '--endpoints', unreachableAddress)).code).toBe(3);
});

test('rejects a cluster file with an unsupported version', async () => {
  writeFileSync(join(directory, 'cluster.json'), '{"version":99}');
  const { code, progress } = await run('status', '--data', directory);
  expect(code).toBe(1);
  expect(progress).toContain('version 99');
});

test('"polder check" exits with 0 for a linearizable history, and with 1 for a violation', async () => {
  const event = (index: number, type: string, f: string, value: unknown) =>
    JSON.stringify({ index, process: 0, type, f, key: 'k', value, time: index });
  const path = join(directory, 'history.jsonl');
  const historyPrefix = [
    event(0, 'invoke', 'write', 'a'),
    event(1, 'ok', 'write', 'a'),
    event(2, 'invoke', 'read', null),
  ];
  writeFileSync(path, [...historyPrefix, event(3, 'ok', 'read', 'a')].join('\n'));
  expect((await run('check', path)).code).toBe(0);
  writeFileSync(path, [...historyPrefix, event(3, 'ok', 'read', null)].join('\n'));
  const { code, out } = await run('check', path);
  expect(code).toBe(1);
  expect(out).toContain('NOT linearizable');
});

const PROGRAM = fileURLToPath(new URL('../bin/polder.js', import.meta.url));

test('the command runs when Node’s compile cache is not writable', async () => {
  const env = { ...process.env, NODE_COMPILE_CACHE: join(PROGRAM, 'no directory'), NO_COLOR: '1' };
  const start = (...args: string[]) => promisify(execFile)(process.execPath, [PROGRAM, ...args], { env });
  await expect(start('serve', '--help')).resolves.toMatchObject({
    stderr: '',
    stdout: expect.stringContaining('--join'),
  });
  await expect(start('zoo', '--help')).resolves.toMatchObject({ stderr: '', stdout: expect.stringContaining('zoo') });
  await expect(start('status')).rejects.toMatchObject({ code: 3, stderr: expect.stringMatching(/^error: No cluster/) });
});

test.each([[['--help']], [['--version']], [['hnut', 'get']], [[]]])(
  'polder %j prints what the whole program would, without loading it',
  async (args) => {
    const hook = `import m from 'node:module';
      m.registerHooks({ load(url, context, next) { if (url.endsWith('/main.js')) process.exit(99); return next(url, context); } })`;
    const flags = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`];
    const start = (...command: string[]) => {
      const { status, stdout, stderr } = spawnSync(process.execPath, [...command, ...args], { encoding: 'utf8' });
      return { status, stdout, stderr };
    };
    expect(start(...flags, PROGRAM)).toEqual(start(join(PROGRAM, '../../dist/main.js')));
  },
);

test.each(['24.21.0', '26.14.9'])('Node %s gets a clear error', async (version) => {
  const oldNodeShim = `Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  const execution = promisify(execFile)(process.execPath, ['--import', `data:text/javascript,${oldNodeShim}`, PROGRAM]);
  await expect(execution).rejects.toMatchObject({ code: 1, stderr: expect.stringMatching(/^polder needs Node 26.15/) });
});

test('--version prints the version', async () => {
  expect(await run('--version')).toMatchObject({ code: 0, out: expect.stringMatching(/^\d+\.\d+\.\d+\n$/) });
});

test('--help prints grouped commands and the exit codes to stdout', async () => {
  const { code, out } = await run('--help');
  expect(code).toBe(0);
  expect(out).toMatch(
    /^Commands to run a cluster:\n {2}up [^]*^Commands to use it:\n {2}get [^]*^Commands to break it:\n[^]*^Exit codes:/m,
  );
});
