import { readdirSync, rmSync } from 'node:fs';
import { Session } from 'node:inspector';
import { resolve } from 'node:path';
import { check, leaderChurn } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, type MockInstance, test, vi } from 'vitest';
import { run } from './run.ts';
import { simulate } from './simulate.ts';
import { seats, theatre } from './ticket-shop.test-support.ts';

const buggyShop = theatre(seats(true));
const correctShop = theatre(seats(false));
const IN_VITEST = { task: { name: "one's seat (1)", file: { filepath: resolve('seats.test.ts') } } };

let out: string;
let errorSpy: MockInstance;

beforeEach(() => {
  out = temporaryDirectory();
  errorSpy = vi.spyOn(console, 'error').mockImplementation(() => {});
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function getFailureMessage(tested: Promise<void>): Promise<string> {
  return tested.then(
    () => 'passed',
    ({ code, message }) => `${code}: ${message}`,
  );
}

test(
  'returns a test function that passes if no seed violates an invariant',
  simulate({ scenario: correctShop, seeds: 2 }),
);

test('fails with the seed, the story and the command of the runner, and prints the violation before it shrinks', async () => {
  const message = await getFailureMessage(simulate({ scenario: buggyShop, out })(IN_VITEST));
  const [, seed] = /^RuleBroken: Seed (\d+) violates the invariant "Once": /.exec(message) ?? [];
  expect(message).toContain('This violates the invariant "Once".');
  expect(message).toContain(`POLDER_SEED=${seed} npx vitest run seats.test.ts -t 'one'\\''s seat \\(1\\)$'`);
  expect(readdirSync(out)).toEqual([`seats-one-s-seat-1-${seed}.trace.json`]);
  expect(errorSpy).toHaveBeenCalledWith(expect.stringContaining(`Seed ${seed} violates the invariant "Once"`));
  const inNode = simulate({ scenario: buggyShop, out, shrinkForMs: 0 })({ name: 'once', filePath: resolve('a b.mjs') });
  expect(await getFailureMessage(inNode)).toMatch(/POLDER_SEED=\d+ node .*--test-name-pattern='\^once\$' 'a b.mjs'/);
});

test('POLDER_SEED reproduces the failure with and without its trace, and passes once the bug is fixed', async () => {
  const failing = simulate({ scenario: buggyShop, out, shrinkForMs: Number.POSITIVE_INFINITY });
  const first = await getFailureMessage(failing(IN_VITEST));
  vi.stubEnv('POLDER_SEED', /Seed (\d+)/.exec(first)?.[1]);
  expect(await getFailureMessage(failing(IN_VITEST))).toBe(first);
  rmSync(out, { recursive: true });
  expect(await getFailureMessage(failing(IN_VITEST))).toBe(first);
  await simulate({ scenario: correctShop, out })(IN_VITEST);
});

test('a rerun with POLDER_SEED stops in the debugger before the last step of the story, or at POLDER_STOP', async () => {
  let nowUs = 0;
  const watched = buggyShop.always({
    name: 'Clock',
    holds: ({ simulation }) => {
      nowUs = simulation.nowUs;
      return true;
    },
  });
  const failing = simulate({ scenario: watched, out });
  const message = await getFailureMessage(failing(IN_VITEST));
  const times = [...message.matchAll(/^ *([\d.]+) ms {2}(?:Member|Client)/gm)].map(([, ms]) => Number(ms));
  vi.stubEnv('POLDER_SEED', /Seed (\d+)/.exec(message)?.[1]);
  const stops: { stepMs: number; isBefore: boolean }[] = [];
  const session = new Session();
  session.connect();
  session.on('Debugger.paused', ({ params }) => {
    const callFrameId = params.callFrames[0]?.callFrameId ?? '';
    session.post('Debugger.evaluateOnCallFrame', { callFrameId, expression: '_step.atUs' }, (_, { result }) => {
      stops.push({ stepMs: Number((result.value / 1_000).toFixed(1)), isBefore: nowUs < result.value });
    });
  });
  session.post('Debugger.enable');
  try {
    await getFailureMessage(failing(IN_VITEST));
    vi.stubEnv('POLDER_STOP', String(times.at(-2)));
    await getFailureMessage(failing(IN_VITEST));
  } finally {
    session.disconnect();
  }
  expect(stops).toEqual([times.at(-1), times.at(-2)].map((stepMs) => ({ stepMs, isBefore: true })));
});

test('fails if the test times out, or if every seed is inconclusive', async () => {
  const late = simulate({ scenario: correctShop })({ signal: AbortSignal.abort() });
  expect(await getFailureMessage(late)).toMatch(/^OutOfTime: .* after 1 of 10 seeds.*timeout: \d+/);
  const unsure = correctShop.check(check('Unsure', () => ({ result: 'unknown', sentence: 'too hard' })));
  expect(await getFailureMessage(simulate({ scenario: unsure, seeds: 1 })())).toMatch(/^NothingShown: .*Unsure: too hard/);
});

test('warns of faults that never happened', async () => {
  const warnSpy = vi.spyOn(console, 'warn').mockImplementation(() => {});
  await simulate({ scenario: correctShop.faults(leaderChurn()), seeds: 1 })();
  expect(warnSpy).toHaveBeenCalledWith(expect.stringContaining('never happened in 1 seeds: leader churn'));
});

test('rejects invalid options and names them', async () => {
  expect(() => simulate(correctShop as never)).toThrow('needs a scenario');
  expect(() => simulate({ scenario: correctShop, seed: 3 } as never)).toThrow('no option "seed"');
  expect(() => simulate({ scenario: correctShop, seeds: 0 })).toThrow('`seeds` is 0');
  vi.stubEnv('POLDER_SEED', 'x');
  await expect(simulate({ scenario: correctShop })()).rejects.toThrow('POLDER_SEED is "x"');
});

test('`run` names an earlier violation if a later seed cannot run', async () => {
  const failing = buggyShop.always({
    name: 'Throws',
    holds: ({ simulation }) => {
      if (simulation.seed === 4) throw new Error('a mistake of the scenario');
      return true;
    },
  });
  await expect(run(failing, { seeds: 5 })).rejects.toThrow(
    /scenario\nBefore that: Seed \d violates the invariant "Once": /,
  );
});

test("reports a violation first, although Vitest's limit ended the test before its story was ready", async () => {
  const onTestFailed = vi.fn();
  const outcome = getFailureMessage(simulate({ scenario: buggyShop, out })({ ...IN_VITEST, onTestFailed }));
  const result = { errors: [{ message: 'Test timed out in 5000ms.' }] };
  const [hook] = onTestFailed.mock.lastCall ?? [];
  for (let calls = 0; calls < 2; calls++) await hook({ task: { result } });
  expect(result.errors.map(({ message }) => message)).toEqual([
    (await outcome).replace('RuleBroken: ', ''),
    'Test timed out in 5000ms.',
  ]);
});
