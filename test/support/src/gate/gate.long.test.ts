import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../directories.ts';

const MODULES = resolve(import.meta.dirname, '../../../../node_modules');
const SETUP = resolve(import.meta.dirname, '../vitest/setup.ts');

/** Prepended to each generated test file. It counts the file's runs and defines `attempt`. */
const HEADER = `
import { beforeAll, describe, expect, test } from 'vitest';
import { appendFileSync, readFileSync } from 'node:fs';
appendFileSync(import.meta.filename + '.runs', 'x');
const attempt = readFileSync(import.meta.filename + '.runs').length;
`;

const PASSING_TEST = `test('passes', () => {});`;
/** Returns the source of a test that runs `work`, and fails until its file has been run `attempt` times. */
const passesOnAttempt = (attempt, work = '') =>
  `test('flaky', async () => { ${work}; expect(attempt).toBeGreaterThanOrEqual(${attempt}); });`;
const SPAWN_SYNC = `(await import('node:child_process')).execFileSync(process.execPath, ['--version'])`;

/**
 * Creates a project with these test files, and starts the CI gate (main.ts) in it. All the files run in one Vitest
 * worker. The gate's summary includes a line `counts PASSED FAILED`.
 */
function startGate(files, { allowedSkips = {}, command = ['vitest', 'run'], config = {} } = {}) {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, '.ci'));
  symlinkSync(MODULES, join(cwd, 'node_modules'), 'junction');
  writeFileSync(join(cwd, '.ci/allowed-skips.json'), JSON.stringify(allowedSkips));
  const experimental = { viteModuleRunner: false, nodeLoader: false };
  const options = { setupFiles: [SETUP], isolate: false, maxWorkers: 1, cache: false, experimental, ...config };
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(cwd, 'vitest.config.js'), `export default ${JSON.stringify({ test: options })};`);
  for (const [name, code] of Object.entries(files)) writeFileSync(join(cwd, `${name}.test.js`), HEADER + code);
  const env = { PATH: [join(MODULES, '.bin'), process.env['PATH']].join(delimiter) };
  const args = [join(import.meta.dirname, 'main.ts'), 'summary', ...command];
  const gate = spawn(process.execPath, args, { cwd, env, stdio: 'ignore', detached: true });
  const getRunCount = (name) => {
    const path = join(cwd, `${name}.test.js.runs`);
    return existsSync(path) ? readFileSync(path).length : 0;
  };
  const readSummary = () => readFileSync(join(cwd, 'summary'), 'utf8').trim().split('\n').toSorted();
  const result = once(gate, 'exit').then(([code]) => ({
    code,
    summary: readSummary().filter((line) => !line.startsWith('took ')),
  }));
  return { pid: gate.pid, runsOf: getRunCount, ended: result, readSummary };
}

test('a failing file is retried once, and reported, if it uses a process, thread or socket', async () => {
  const { ended, runsOf } = startGate({
    process: passesOnAttempt(2, `(await import('node:child_process')).spawn(process.execPath, ['--version'])`),
    socket: passesOnAttempt(2, `(await import('node:net')).createServer().listen(0, '127.0.0.1').unref()`),
    thread: passesOnAttempt(2, `new (await import('node:worker_threads')).Worker('', { eval: true })`),
    well: PASSING_TEST,
  });
  expect(await ended).toEqual({
    code: 0,
    summary: [...['process', 'socket', 'thread'].map((name) => `RETRIED ${name}.test.js: flaky`), 'counts 4 0'],
  });
  expect(['process', 'socket', 'thread', 'well'].map(runsOf)).toEqual([2, 2, 2, 1]);
});

test('the summary gives the duration of each file', async () => {
  const { ended, readSummary } = startGate({ a: PASSING_TEST, b: PASSING_TEST });
  await ended;
  expect(readSummary().join('\n')).toMatch(/^(?=.*^took \d+ a\.test\.js$)(?=.*^took \d+ b\.test\.js$)/ms);
});

test('a file that fails twice gets no third attempt', async () => {
  expect(await startGate({ a: passesOnAttempt(3, SPAWN_SYNC) }).ended).toEqual({
    code: 1,
    summary: ['FAILED a.test.js: flaky', 'RETRIED a.test.js: flaky', 'counts 0 1'],
  });
});

test('a deterministic file is never retried, whatever its worker ran before', async () => {
  // Vitest runs the larger file first, so `before` has spawned a process in the worker by the time `pure` runs.
  const { ended, runsOf } = startGate({ before: passesOnAttempt(1, SPAWN_SYNC), pure: passesOnAttempt(2) });
  expect(await ended).toEqual({ code: 1, summary: ['FAILED pure.test.js: flaky', 'counts 1 1'] });
  expect(runsOf('pure')).toBe(1);
});

test('an unhandled error is never retried, because it may belong to another file', async () => {
  const leak = `if (attempt === 1) Promise.reject(new Error('lost')); await new Promise(setImmediate)`;
  expect(await startGate({ a: passesOnAttempt(1, `${SPAWN_SYNC}; ${leak}`) }).ended).toEqual({
    code: 1,
    summary: ['FAILED a.test.js: Unhandled error: lost', 'counts 1 1'],
  });
});

test('an allowed skip does not fail the run, and the summary gives its reason', async () => {
  const allowedSkips = { 'a.test.js': 'No package has the program.' };
  expect(
    await startGate({ a: `test.skipIf(true)('absent', () => {}); ${PASSING_TEST}` }, { allowedSkips }).ended,
  ).toEqual({
    code: 0,
    summary: ['SKIPPED 1 in a.test.js: No package has the program.', 'counts 1 0'],
  });
});

test('the run fails if a test fails, does not finish, or is skipped without being on the allowlist', async () => {
  const files = {
    skipped: `test.skipIf(true)('absent', () => {});`,
    'skipped-while-running': `test('absent', ({ skip }) => skip()); ${PASSING_TEST}`,
    todo: `test['todo']('later'); ${PASSING_TEST}`,
    only: `test['only']('alone', () => {}); ${PASSING_TEST}`,
    retrying: `let tries = 0; test('again', { retry: 3 }, () => expect(++tries).toBe(2));`,
    'expected-to-fail': `test.fails('wrong', () => expect(1).toBe(2));`,
    'skipped-suite': `describe.skipIf(true)('absent', () => {}); ${PASSING_TEST}`,
    empty: '',
    'empty-table': `test.each([])('case', () => {}); ${PASSING_TEST}`,
    'empty-chained-table': `test.concurrent.for([])('case', () => {}); ${PASSING_TEST}`,
    'empty-suite-table': `describe.each([])('case', () => {}); ${PASSING_TEST}`,
    unloadable: `throw new Error('broken');`,
    hook: `beforeAll(() => { throw new Error('broken'); }); ${PASSING_TEST}`,
    listed: `test('wrong', () => expect(1).toBe(2));`,
    unhandled: `test('leaks', async () => { Promise.reject(new Error('lost')); await new Promise(setImmediate); });`,
    killed: `test('dies', () => { process.kill(process.pid, 'SIGKILL'); });`,
  };
  const { code, summary } = await startGate(files, {
    allowedSkips: { 'listed.test.js': 'This file may skip tests, but not fail.' },
  }).ended;
  expect(code).toBe(1);
  const failedFiles = summary.flatMap((line) => /^FAILED (\S+)\.test\.js:/.exec(line)?.[1] ?? []);
  expect(new Set(failedFiles)).toEqual(new Set(Object.keys(files)));
});

test('the run fails if its command runs no test, as after a broken build', async () => {
  const { code, summary } = await startGate({}, { command: [process.execPath, '-e', '0', '--'] }).ended;
  expect([code, summary]).toEqual([1, [expect.stringContaining('No test ran.'), 'counts 0 1']]);
});

test('the run fails if its command exits with an error after all tests have passed', async () => {
  const command = ['sh', '-c', 'vitest run "$@"; exit 3', 'sh'];
  const { code, summary } = await startGate({ a: PASSING_TEST }, { command }).ended;
  expect([code, summary]).toEqual([1, [expect.stringContaining('It ended with 3'), 'counts 1 1']]);
});

test('a retry does not mask a crash of the command', async () => {
  const command = ['sh', '-c', 'vitest run "$@"; exit 134', 'sh'];
  const { code, summary } = await startGate({ a: passesOnAttempt(2, SPAWN_SYNC) }, { command }).ended;
  expect([code, summary]).toEqual([1, expect.arrayContaining([expect.stringContaining('It ended with 134')])]);
});

test('the run fails if the list of allowed skips is too long', async () => {
  const allowedSkips = Object.fromEntries([1, 2, 3, 4, 5, 6].map((name) => [`${name}.test.js`, 'A reason.']));
  const { code, summary } = await startGate({ a: PASSING_TEST }, { allowedSkips }).ended;
  expect([code, summary]).toEqual([1, [expect.stringContaining('more than 5 files'), 'counts 1 1']]);
});

test('at the time limit, the summary names the file that hangs', async () => {
  const { pid, runsOf, ended } = startGate({ hangs: `test('never finishes', () => new Promise(() => {}), 200_000);` });
  await expect.poll(() => runsOf('hangs')).toBe(1);
  process.kill(-Number(pid), 'SIGTERM');
  expect(await ended).toEqual({
    code: 1,
    summary: ['FAILED hangs.test.js: The file did not run to its end.', 'counts 0 1'],
  });
});
