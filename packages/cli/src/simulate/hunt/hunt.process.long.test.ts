/** Runs `polder hunt` in a user's project, with scenarios that crash or hang after a violation has been found. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseTrace, type Trace } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';

const PACKAGES = fileURLToPath(new URL('../../../..', import.meta.url));

/** The `…WhenShort` scenarios misbehave only during shrinking, and the `…Later` ones only at seed 3. */
const SCENARIOS = `
import { check, directWorkload, leaderChurn, linearizable, participants, scenario } from '@polder/core/simulation';
const replicasWith = (onOperation) => participants({ name: 'own', members: 1, messages: [],
  create: (self) => ({ state: {}, onStart() {}, onMessage() {}, onOperation: (id, op) => onOperation(self, id, op) }) });
const echo = scenario({ replicas: replicasWith((self, id) => self.ok(id, 1)), faultPhaseUs: 200_000 })
  .workload(directWorkload('asks', 'none', () => ({ f: 'ask', key: '', value: null })));
const wrong = { result: 'invalid', sentence: 'it is wrong' };
const whenShort = (act) => echo.check(check('Never', (history) => (history.length < 12 && act(), wrong)));
const atSeed = (seed, act) => echo.check(check('Never', () => wrong))
  .always({ name: 'x', holds: ({ simulation }) => (simulation.seed === seed && act(), true) });
const fail = () => { throw new Error('a bug in the scenario'); };
// Blocks the thread without using a core.
const idle = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
const spin = () => { process.getBuiltinModule('fs').writeSync(2, 'spinning\\n'); for (;;) idle(); };
export const plain = whenShort(() => {});
export const throwsWhenShort = whenShort(fail);
export const exitsWhenShort = plain.eventually('x', { withinUs: 1, holds: ({ operations }) => operations.ok > 5 || process.exit(3) });
export const spinsWhenShort = whenShort(spin);
export const throwsLater = atSeed(3, fail);
export const spinsLater = atSeed(3, spin);
export const unusedFault = echo.faults(leaderChurn()).check(check('Anything', () => ({ result: 'valid' })));
export const hardToCheck = scenario({ clients: 1, thinkUs: 1_000, faultPhaseUs: 1_000_000,
  replicas: replicasWith((self, id, { f }) => (f === 'add' ? self.answer(id, { completion: 'info', value: null }) : self.ok(id, 300))) })
  .workload(directWorkload('counter', 'counter', ({ draw, fresh }) =>
    fresh() <= 400 ? { f: 'add', key: 'x', value: 1 + draw(3) } : { f: 'read', key: 'x', value: null }))
  .check(linearizable());
`;

function createProject(): string {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'node_modules/@polder'), { recursive: true });
  for (const name of ['core', 'testing']) symlinkSync(join(PACKAGES, name), join(folder, 'node_modules/@polder', name));
  writeFileSync(join(folder, 'own.mjs'), SCENARIOS);
  return folder;
}

/** Runs the command. If `signal` is given, sends it once the scenario prints that it is in an endless loop. */
async function polder(folder: string, commandLine: string, signal?: NodeJS.Signals) {
  const child = spawn(process.execPath, [join(PACKAGES, 'cli/bin/polder.js'), ...commandLine.split(' ')], {
    cwd: folder,
  });
  let [out, progress] = ['', ''];
  child.stdout.on('data', (chunk) => (out += chunk));
  child.stderr.on('data', (chunk) => {
    progress += chunk;
    if (signal !== undefined && String(chunk).includes('spinning')) child.kill(signal);
  });
  const [code] = await once(child, 'close');
  return { code, out, progress };
}

function hunt(folder: string, exportName: string, extraFlags = '', signal?: NodeJS.Signals): ReturnType<typeof polder> {
  return polder(
    folder,
    `hunt --scenario own.mjs --export ${exportName} --threads 1 --seeds 5 ${extraFlags}`.trim(),
    signal,
  );
}

function readSavedTrace(folder: string): Trace {
  return parseTrace(readFileSync(join(folder, 'polder-traces/never-1.trace.json'), 'utf8'));
}

test('prints the violation and saves the trace before shrinking, so both survive a kill', async () => {
  const folder = createProject();
  const { progress } = await hunt(folder, 'spinsWhenShort', '', 'SIGKILL');
  expect(progress).toContain('Seed 1 violates the invariant "Never": it is wrong\n');
  expect(readSavedTrace(folder).violation?.rule).toBe('Never');
});

test.each([
  ['during shrinking', 'spinsWhenShort', ''],
  ['during a later seed', 'spinsLater', '--keep-going'],
])('Ctrl-C %s prints the violation and keeps its trace', async (_, name, extraFlags) => {
  const folder = createProject();
  const { code, out } = await hunt(folder, name, extraFlags, 'SIGINT');
  expect(out).toContain('Seed 1 violates the invariant "Never":');
  expect(out).toContain('(interrupted)');
  expect([code, readSavedTrace(folder).seed]).toEqual([1, 1]);
});

test('builds the failure report on a new thread if shrinking kills the first thread', async () => {
  const folder = createProject();
  const { code, out, progress } = await hunt(folder, 'exitsWhenShort');
  expect(progress).toContain('Shrinking stopped early');
  expect(out).toContain('This violates the invariant "Never".');
  expect([code, readSavedTrace(folder).seed]).toEqual([1, 1]);
});

test('shrinking skips candidate traces that make the scenario throw', async () => {
  const folder = createProject();
  const { code, out } = await hunt(folder, 'throwsWhenShort');
  expect(out).toMatch(/shrunk to a minimal trace.* 6 operations/);
  expect(out).toContain('This violates the invariant "Never".');
  expect(code).toBe(1);
});

test('keeps an earlier violation when a later seed cannot run', async () => {
  const folder = createProject();
  const { code, out } = await hunt(folder, 'throwsLater', '--keep-going --json');
  expect(JSON.parse(out)).toMatchObject({ traces: [{ seed: 1, size: 'minimal' }], seeds: 2 });
  expect(JSON.parse(out).failure).toContain('Seed 3 could not run');
  expect(code).toBe(1);
});

test('shrinking stops at its time limit, and `replay --shrink` resumes it', async () => {
  const folder = createProject();
  const { out } = await hunt(folder, 'plain', '--shrink-for 1ms');
  expect(out).toContain('not yet minimal');
  const replay = await polder(
    folder,
    'replay polder-traces/never-1.trace.json --scenario own.mjs --export plain --shrink',
  );
  expect(replay.out).toContain('shrunk.trace.json: minimal');
});

test('with several threads, only the files of the lowest failing seed remain', async () => {
  const folder = createProject();
  await hunt(folder, 'plain', '--threads 3 --keep-going');
  expect(readdirSync(join(folder, 'polder-traces')).filter((name) => !name.startsWith('never-1.'))).toEqual([]);
});

test('a history that is too hard to check is undecided, and is not reported as a hang', async () => {
  const folder = createProject();
  const { code, out } = await hunt(folder, 'hardToCheck', '--seeds 1');
  expect(out).toMatch(
    /undecided +1 history could not be checked\n +seed 1: Linearizability: key "x": no answer within/,
  );
  expect(code).toBe(0);
});

test('lists the faults that were never injected', async () => {
  const folder = createProject();
  expect((await hunt(folder, 'unusedFault')).out).toMatch(/These faults were never injected.*: leader churn\./);
});

// These tests mostly wait for the hang detector, so they overlap.
test.concurrent('prints the violation even if a check hangs both while shrinking and while reporting', async () => {
  const folder = createProject();
  const { code, out, progress } = await hunt(folder, 'spinsWhenShort');
  expect(progress).toMatch(/Shrinking stopped early: Seed 1 hangs.*Cannot explain the run: .* at own\.mjs/s);
  expect(out).toContain('Seed 1 violates the invariant "Never":');
  expect([code, readSavedTrace(folder).seed]).toEqual([1, 1]);
});

test.concurrent('the scenario from --init runs, and a busy loop is reported with its line in the program', async () => {
  const folder = createProject();
  const serverSource = (loop: string): string => `require('./long.cjs');
    require('node:http').createServer((request, response) => {
      ${loop}
      response.statusCode = request.url === '/broken' ? 500 : 200;
      response.end();
    }).listen(8080);`;
  writeFileSync(join(folder, 'long.cjs'), 'exports.n = 1;\n'.repeat(30));
  writeFileSync(join(folder, 'server.cjs'), serverSource(''));
  const [, command = ''] = /polder (hunt .*)/.exec((await polder(folder, 'hunt --init')).out) ?? [];
  expect((await polder(folder, `${command} --threads 1 --shrink-for 1ms`)).out).toContain(
    'GET /broken was answered with 500',
  );
  writeFileSync(join(folder, 'server.cjs'), serverSource('for (const end = Date.now() + 5; Date.now() < end; );'));
  expect((await polder(folder, `${command} --threads 1`)).progress).toMatch(/hangs: .*, at server\.cjs:3\./);
});
