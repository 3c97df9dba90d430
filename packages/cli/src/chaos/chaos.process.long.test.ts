/** Runs `polder chaos` against real clusters. These tests are part of `npm run test:long`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { readHistory } from '@polder/core/checkers';
import { readShiViz } from '@polder/core/clocks';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import type { WorkloadEvent } from './workload/workload.ts';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));
const README = new URL('README.md', import.meta.url);

interface ChaosOptions {
  readonly env?: NodeJS.ProcessEnv;
  /** Called for each line of progress output. */
  readonly onLine?: (line: string, interrupt: () => void) => void;
}

/** Runs `polder chaos`, which writes its reports to `directory`. */
async function runChaos(directory: string, args: readonly string[], { env, onLine }: ChaosOptions = {}) {
  const child = spawn(process.execPath, [COMMAND, 'chaos', ...args, '--out', directory], {
    env: { ...process.env, NO_COLOR: '1', ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const exit = once(child, 'exit');
  let out = '';
  const stderr: string[] = [];
  child.stdout.setEncoding('utf8').on('data', (text: string) => void (out += text));
  for await (const line of createInterface({ input: child.stderr })) {
    stderr.push(line);
    onLine?.(line, () => child.kill('SIGINT'));
  }
  const [code] = await exit;
  return { code, out, stderr: stderr.join('\n') };
}

test('the README’s fault script runs on a real cluster without data loss, then cleans up', async () => {
  const directory = temporaryDirectory();
  const [, script = ''] = /```json\n(\{\n {2}"members".*?)```/s.exec(readFileSync(README, 'utf8')) ?? [];
  const path = join(directory, 'faults.json');
  writeFileSync(path, script);
  const { code, out, stderr } = await runChaos(directory, [path, '--json']);
  expect(code, out + stderr).toBe(0);
  const result = JSON.parse(out);
  expect(result).toMatchObject({ outcome: 'valid', leftOut: {}, failures: [], interrupted: false });
  expect(result.faults).toEqual({
    'power cut': 1,
    partition: 1,
    pause: 1,
    diskFull: 1,
    diskSlow: 1,
    clock: 1,
    crash: 1,
  });
  const runDirectory = join(directory, 'faults');
  expect(readdirSync(runDirectory).sort()).toEqual(['faults.json', 'history.jsonl', 'result.json', 'timeline.shiviz']);
  const history = readHistory(readFileSync(result.files.history, 'utf8'));
  expect(history.events.filter(({ type }) => type === 'ok').length).toBeGreaterThan(400);
  const [timeline] = readShiViz(readFileSync(result.files.timeline, 'utf8'));
  expect(timeline?.result.type).toBe('valid');
  expect(readFileSync(result.files.timeline, 'utf8')).toContain('member 1 loses power');
});

test('no stale state is served after all members restart or a new member joins', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'restarts.json');
  const script = [
    { type: 'join' },
    ...(['stop', 'kill', 'power'] as const).map((how) => ({ type: 'restartAll', how })),
    { type: 'pause', member: 4 },
  ].map((fault, i) => ({ atUs: (1 + 3 * i) * 1_000_000, do: 'fault', fault }));
  writeFileSync(path, JSON.stringify({ script }));
  const { code, out, stderr } = await runChaos(directory, [path, '--json']);
  expect(code, out + stderr).toBe(0);
  const { faults, revisions, leftOut } = JSON.parse(out);
  expect([faults, leftOut]).toEqual([{ join: 1, restartAll: 3, pause: 1 }, {}]);
  expect(revisions).toBeGreaterThan(20);
});

test('members recover from successive disk stalls, bit rot and wipes', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'disks.json');
  const script = [
    { type: 'diskStall', member: 1 },
    { type: 'heal', all: true },
    { type: 'wipe', member: 2 },
    { type: 'restart', member: 2 },
    { type: 'storeRot', member: 1 },
    { type: 'heal', all: true },
    { type: 'storeRot', member: 3, pick: 100_000 },
  ].map((fault, i) => ({ atUs: (1 + i) * 1_000_000, do: 'fault', fault }));
  writeFileSync(path, JSON.stringify({ script }));
  const { code, out, stderr } = await runChaos(directory, [path, '--json']);
  expect(code, out + stderr).toBe(0);
  const { faults, leftOut } = JSON.parse(out);
  expect(faults).toEqual({ diskStall: 1, wipe: 1, storeRot: 1 });
  expect(leftOut).toEqual({ 'storeRot (another member is still damaged)': 1 });
});

test('a wipe together with a log that ends early needs no operator', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'torn.json');
  const script = [
    { type: 'crash', member: 1, power: false },
    { type: 'wipe', member: 2 },
  ].map((fault, i) => ({ atUs: (1 + 2 * i) * 1_000_000, do: 'fault', fault }));
  writeFileSync(path, JSON.stringify({ script }));
  let isTorn = false;
  const onLine = (line: string) => {
    if (isTorn || !/^\d+\.\d s: .*member 1/.test(line)) return;
    isTorn = true;
    appendFileSync(join(directory, 'torn', 'members', 'm1', 'log-1.wal'), 'POBT');
  };
  const { code, out, stderr } = await runChaos(directory, [path], { onLine });
  expect([isTorn, code], out + stderr).toEqual([true, 0]);
});

test('Ctrl-C ends the run, stops its members and removes their data', async () => {
  const directory = temporaryDirectory();
  const { code, out, stderr } = await runChaos(directory, ['--seed', '1', '--faults', '20'], {
    onLine: (line, interrupt) => {
      if (/^\d+\.\d s: member/.test(line)) interrupt();
    },
  });
  expect(code, stderr).toBe(2);
  expect(out).toContain('Interrupted, with no violation so far');
  expect(existsSync(join(directory, 'seed-1', 'members'))).toBe(false);
});

/**
 * Runs a fixture workload under faults, which are given as `[timeInSeconds, fault]` pairs. `mistakes` enables
 * the fixture's injected bugs.
 */
async function runWorkload(
  fixture: string,
  faults: readonly (readonly [number, object])[],
  mistakes?: 'yes' | 'stall',
) {
  const directory = temporaryDirectory();
  const path = join(directory, 'own.json');
  const script = faults.map(([second, fault]) => ({ atUs: second * 1_000_000, do: 'fault', fault }));
  writeFileSync(path, JSON.stringify({ members: 1, script }));
  const workload = fileURLToPath(new URL(`../../test/chaos/workload/${fixture}.ts`, import.meta.url));
  const { code, out, stderr } = await runChaos(directory, [path, '--workload', workload, '--json'], {
    env: { MISTAKES: mistakes },
  });
  return { code, output: out + stderr, result: JSON.parse(out) };
}

// The jobs workload mostly waits, so its tests overlap. Their scripts leave time for all processes to start.
test.concurrent('the jobs workload passes when a worker and a lock holder pause for longer than their leases', async () => {
  const { code, output, result } = await runWorkload('mistakes', [[25, { type: 'heal' }]]);
  expect(code, output).toBe(0);
  expect(result.summary.join()).toMatch(/told of [1-9]\d* lost locks? and [1-9]\d* lost job/);
});

test.concurrent('the jobs workload detects a missing job.held check, a lost job, and use of a lost lock', async () => {
  const { code, output, result } = await runWorkload('mistakes', [[25, { type: 'heal' }]], 'yes');
  expect(code, output).toBe(1);
  for (const finding of [
    / is duplicated: it was done ([2-9]|[1-9]\d+) times/,
    /^The keyed job p3\.1-1 is lost/,
    /^Two held the lock at the same time: p2\.1 /,
    /^p2\.1 wrote under the lock with token \d+ at revision \d+, after a holder/,
  ]) {
    expect(result.failures).toContainEqual(expect.stringMatching(finding));
  }
});

test.concurrent('the jobs workload detects a job that stalls while workers are idle', async () => {
  const { code, output, result } = await runWorkload('mistakes', [[25, { type: 'heal' }]], 'stall');
  expect(code, output).toBe(1);
  expect(result.failures).toContainEqual(expect.stringMatching(/^The job p\d\.1-1 stalled: it was ready from /));
});

test('a workload process can be killed, paused, partitioned, and have its clock shifted', async () => {
  // The heal-all step waits until operations succeed, so the process is running again before the next fault.
  const healAll = { type: 'heal', all: true };
  const { code, output, result } = await runWorkload('probe', [
    [0, healAll],
    [0, { type: 'cutOff', process: 1, how: 'reset' }],
    [2, healAll],
    [2, { type: 'shiftClock', process: 1, aheadMs: 3_600_000 }],
    [4, healAll],
    [4, { type: 'pauseProcess', process: 1 }],
    [7, healAll],
    [7, { type: 'killProcess', process: 1 }],
    [8, healAll],
  ]);
  expect(code, output).toBe(0);
  expect(result.faults).toEqual({ cutOff: 1, shiftClock: 1, pauseProcess: 1, killProcess: 1 });
  const lines = readFileSync(result.files.events, 'utf8').trim().split('\n');
  const events = lines.map((line) => JSON.parse(line) as WorkloadEvent & { value: { wallAheadMs: number } });
  expect(result.summary).toEqual([`${events.length} looks`]);
  expect([...new Set(events.map(({ process }) => process))]).toEqual(['p1.1', 'p1.2']);
  expect([...new Set(events.map(({ type }) => type))]).toEqual(['ok', 'fail']);
  const clockShiftsHours = events.map(
    ({ value }) => (value.wallAheadMs - (events[0]?.value.wallAheadMs ?? 0)) / 3_600_000,
  );
  expect([...new Set(clockShiftsHours.map((each) => Math.abs(Math.round(each))))]).toEqual([0, 1]);
  const firstIncarnation = events.filter(({ process }) => process === 'p1.1');
  expect(firstIncarnation.some(({ atMs }, i) => atMs - (firstIncarnation[i - 1]?.atMs ?? atMs) > 2_000)).toBe(true);
});

test('the README’s workload runs under random faults for the requested duration', async () => {
  const directory = temporaryDirectory();
  const [, module = ''] =
    /```js\n([^`]*?export default \{\n {2}processes.*?)```/s.exec(readFileSync(README, 'utf8')) ?? [];
  writeFileSync(join(directory, 'counter.mjs'), module);
  symlinkSync(fileURLToPath(new URL('../../../../node_modules', import.meta.url)), join(directory, 'node_modules'));
  const { code, out, stderr } = await runChaos(directory, [
    '--workload',
    join(directory, 'counter.mjs'),
    '--for',
    '15s',
    '--seed',
    '3',
  ]);
  expect(code, out + stderr).toBe(0);
  expect(out).toMatch(/found nothing wrong after [1-9]\d* faults.*counted to [1-9]/s);
});

test('an exception in a workload process is reported as a failure', async () => {
  const { code, result } = await runWorkload('probe', [[1, { type: 'heal' }]], 'yes');
  expect(code).toBe(1);
  expect(result.failures).toEqual([expect.stringMatching(/^p1 exited unexpectedly.*The probe gives up/s)]);
});

test.each([
  ['missing.mjs', null, 'there is no such file. Pass a module path or a built-in workload: jobs'],
  ['empty.mjs', '', 'its default export needs the functions "run" and "check"'],
  ['many.mjs', 'export default { processes: 99, run() {}, check() {} }', 'must be an integer from 1 to 32'],
])('rejects the workload %s before it starts a member', async (name, text, reason) => {
  const directory = temporaryDirectory();
  if (text !== null) writeFileSync(join(directory, name), text);
  const { code, stderr } = await runChaos(directory, ['--workload', join(directory, name)]);
  expect([code, stderr]).toEqual([2, expect.stringContaining(reason)]);
});
