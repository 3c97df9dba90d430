import { expect, test } from 'vitest';
import { pollUntil, runScript, type Step } from './script.ts';

const HOUR_MS = 3_600_000;
const failingStep: Step<string> = {
  description: 'fail',
  verify: () => Promise.reject(new Error('expectation not met')),
};
const step = (fault: string, delayMs = 0): Step<string> => ({ description: fault, delayMs, getFaults: () => [fault] });

test('injects a step’s faults before verifying the step, and continues after a failed step', async () => {
  const calls: string[] = [];
  const steps = [
    { description: 'cut', getFaults: async () => ['a', 'b'], verify: async () => `after ${calls.join()}` },
    failingStep,
    step('c'),
  ];
  await runScript(steps, {
    apply: (fault) => calls.push(fault),
    onStep: (description, { isOk, text }) => calls.push(`${description} ${isOk} ${text}`),
  });
  expect(calls).toEqual(['a', 'b', 'cut true after a,b', 'fail false expectation not met', 'c', 'c true ']);
});

test('a failed step ends the script if there is no onStep callback', async () => {
  const calls: string[] = [];
  await expect(runScript([failingStep, step('a')], { apply: (fault) => calls.push(fault) })).rejects.toThrow(
    'expectation not met',
  );
  expect(calls).toEqual([]);
});

test('skips the remaining steps after its time limit or an abort', async () => {
  const steps = [step('a'), step('b', HOUR_MS)];
  expect(await runScript(steps, { apply: () => undefined, forMs: 1 })).toBe(1);
  const stop = new AbortController();
  expect(await runScript(steps, { apply: () => stop.abort(), signal: stop.signal })).toBe(1);
});

test('pollUntil returns the probe’s result, even 0, and null on timeout', async () => {
  const results = [null, 0];
  expect(await pollUntil(() => results.shift() as number | null)).toBe(0);
  expect(await pollUntil(() => false, { limitMs: 0 })).toBeNull();
});
