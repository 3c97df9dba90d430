import { readdirSync, rmSync } from 'node:fs';
import { Session } from 'node:inspector';
import { resolve } from 'node:path';
import { check, leaderChurn } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, type MockInstance, test, vi } from 'vitest';
import { createBookingScenario, createTicketShop } from '../../test/runner/ticket-shop.ts';
import { run } from './run.ts';
import { simulate } from './simulate.ts';

const buggyShop = createBookingScenario(createTicketShop(true));
const correctShop = createBookingScenario(createTicketShop(false));
const VITEST_CONTEXT = { task: { name: "one's seat (1)", file: { filepath: resolve('seats.test.ts') } } };

let outputDirectory: string;
let errorSpy: MockInstance;

beforeEach(() => {
  outputDirectory = temporaryDirectory();
  errorSpy = vi.spyOn(console, 'error').mockImplementation(() => {});
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function getFailureMessage(testResult: Promise<void>): Promise<string> {
  return testResult.then(
    () => 'passed',
    ({ code, message }) => `${code}: ${message}`,
  );
}

test(
  'returns a test function that passes if no seed violates an invariant',
  simulate({ scenario: correctShop, seeds: 2 }),
);

test('fails with the seed, the report and a rerun command, and prints the violation before shrinking', async () => {
  const message = await getFailureMessage(simulate({ scenario: buggyShop, out: outputDirectory })(VITEST_CONTEXT));
  const [, seed] = /^RuleBroken: Seed (\d+) violates the invariant "Once": /.exec(message) ?? [];
  expect(message).toContain('This violates the invariant "Once".');
  expect(message).toContain(`POLDER_SEED=${seed} npx vitest run seats.test.ts -t 'one'\\''s seat \\(1\\)$'`);
  expect(readdirSync(outputDirectory)).toEqual([`seats-one-s-seat-1-${seed}.trace.json`]);
  expect(errorSpy).toHaveBeenCalledWith(expect.stringContaining(`Seed ${seed} violates the invariant "Once"`));
  const nodeTestResult = simulate({ scenario: buggyShop, out: outputDirectory, shrinkForMs: 0 })({
    name: 'once',
    filePath: resolve('a b.mjs'),
  });
  expect(await getFailureMessage(nodeTestResult)).toMatch(
    /POLDER_SEED=\d+ node .*--test-name-pattern='\^once\$' 'a b.mjs'/,
  );
});

test('POLDER_SEED reproduces the failure with and without its trace, and passes once the bug is fixed', async () => {
  const failingTest = simulate({ scenario: buggyShop, out: outputDirectory, shrinkForMs: Number.POSITIVE_INFINITY });
  const firstMessage = await getFailureMessage(failingTest(VITEST_CONTEXT));
  vi.stubEnv('POLDER_SEED', /Seed (\d+)/.exec(firstMessage)?.[1]);
  expect(await getFailureMessage(failingTest(VITEST_CONTEXT))).toBe(firstMessage);
  rmSync(outputDirectory, { recursive: true });
  expect(await getFailureMessage(failingTest(VITEST_CONTEXT))).toBe(firstMessage);
  await simulate({ scenario: correctShop, out: outputDirectory })(VITEST_CONTEXT);
});

test('a POLDER_SEED rerun pauses the debugger before the last reported step, or at POLDER_STOP', async () => {
  let nowUs = 0;
  const observedShop = buggyShop.always({
    name: 'Clock',
    holds: ({ simulation }) => {
      nowUs = simulation.nowUs;
      return true;
    },
  });
  const failingTest = simulate({ scenario: observedShop, out: outputDirectory });
  const message = await getFailureMessage(failingTest(VITEST_CONTEXT));
  const stepTimesMs = [...message.matchAll(/^ *([\d.]+) ms {2}(?:Member|Client)/gm)].map(([, ms]) => Number(ms));
  vi.stubEnv('POLDER_SEED', /Seed (\d+)/.exec(message)?.[1]);
  const pauses: { stepMs: number; isBefore: boolean }[] = [];
  const session = new Session();
  session.connect();
  session.on('Debugger.paused', ({ params }) => {
    const callFrameId = params.callFrames[0]?.callFrameId ?? '';
    session.post('Debugger.evaluateOnCallFrame', { callFrameId, expression: '_step.atUs' }, (_, { result }) => {
      pauses.push({ stepMs: Number((result.value / 1_000).toFixed(1)), isBefore: nowUs < result.value });
    });
  });
  session.post('Debugger.enable');
  try {
    await getFailureMessage(failingTest(VITEST_CONTEXT));
    vi.stubEnv('POLDER_STOP', String(stepTimesMs.at(-2)));
    await getFailureMessage(failingTest(VITEST_CONTEXT));
  } finally {
    session.disconnect();
  }
  expect(pauses).toEqual([stepTimesMs.at(-1), stepTimesMs.at(-2)].map((stepMs) => ({ stepMs, isBefore: true })));
});

test('fails if the test times out, or if every seed is inconclusive', async () => {
  const timedOutResult = simulate({ scenario: correctShop })({ signal: AbortSignal.abort() });
  expect(await getFailureMessage(timedOutResult)).toMatch(/^OutOfTime: .* after 1 of 10 seeds.*timeout: \d+/);
  const undecidedScenario = correctShop.check(check('Unsure', () => ({ result: 'unknown', sentence: 'too hard' })));
  expect(await getFailureMessage(simulate({ scenario: undecidedScenario, seeds: 1 })())).toMatch(
    /^NothingShown: .*Unsure: too hard/,
  );
});

test('warns of faults that never happened', async () => {
  const warnSpy = vi.spyOn(console, 'warn').mockImplementation(() => {});
  await simulate({ scenario: correctShop.faults(leaderChurn()), seeds: 1 })();
  expect(warnSpy).toHaveBeenCalledWith(expect.stringContaining('never happened in 1 seed: leader churn'));
});

test('rejects invalid options and names them', async () => {
  expect(() => simulate(correctShop as never)).toThrow('needs a scenario');
  expect(() => simulate({ scenario: correctShop, seed: 3 } as never)).toThrow('no option "seed"');
  expect(() => simulate({ scenario: correctShop, seeds: 0 })).toThrow('`seeds` is 0');
  vi.stubEnv('POLDER_SEED', 'x');
  await expect(simulate({ scenario: correctShop })()).rejects.toThrow('POLDER_SEED is "x"');
});

test('if a seed throws, the error from `run` also reports the violation found by an earlier seed', async () => {
  const throwingScenario = buggyShop.always({
    name: 'Throws',
    holds: ({ simulation }) => {
      if (simulation.seed === 4) throw new Error('a bug in the scenario');
      return true;
    },
  });
  await expect(run(throwingScenario, { seeds: 5 })).rejects.toThrow(
    /scenario\nBefore that: Seed \d violates the invariant "Once": /,
  );
});

test('lists the violation first, even if Vitest timed out before the failure report was ready', async () => {
  const onTestFailed = vi.fn();
  const outcome = getFailureMessage(
    simulate({ scenario: buggyShop, out: outputDirectory })({ ...VITEST_CONTEXT, onTestFailed }),
  );
  const result = { errors: [{ message: 'Test timed out in 5000ms.' }] };
  const [hook] = onTestFailed.mock.lastCall ?? [];
  for (let calls = 0; calls < 2; calls++) await hook({ task: { result } });
  expect(result.errors.map(({ message }) => message)).toEqual([
    (await outcome).replace('RuleBroken: ', ''),
    'Test timed out in 5000ms.',
  ]);
});
