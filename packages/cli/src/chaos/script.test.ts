import { expect, test } from 'vitest';
import { pollUntil, runScript, type Step } from './script.ts';

const HOUR_MS = 3_600_000;
const failing: Step<string> = { description: 'fail', expects: () => Promise.reject(new Error('it did not follow')) };
const step = (fault: string, afterMs = 0): Step<string> => ({ description: fault, afterMs, do: () => [fault] });

test('does the faults of a step before it waits for what follows, and goes on after a step that fails', async () => {
  const seen: string[] = [];
  const steps = [
    { description: 'cut', do: async () => ['a', 'b'], expects: async () => `after ${seen.join()}` },
    failing,
    step('c'),
  ];
  await runScript(steps, {
    apply: (fault) => seen.push(fault),
    onStep: (description, { isOk, text }) => seen.push(`${description} ${isOk} ${text}`),
  });
  expect(seen).toEqual(['a', 'b', 'cut true after a,b', 'fail false it did not follow', 'c', 'c true ']);
});

test('a step that fails ends the script if nobody hears of steps', async () => {
  const seen: string[] = [];
  await expect(runScript([failing, step('a')], { apply: (fault) => seen.push(fault) })).rejects.toThrow(
    'did not follow',
  );
  expect(seen).toEqual([]);
});

test('leaves out the steps after the end of its time, and after its signal', async () => {
  const steps = [step('a'), step('b', HOUR_MS)];
  expect(await runScript(steps, { apply: () => undefined, forMs: 1 })).toBe(1);
  const stop = new AbortController();
  expect(await runScript(steps, { apply: () => stop.abort(), signal: stop.signal })).toBe(1);
});

test('a wait returns what it found, also 0, and null when its time is up', async () => {
  const answers = [null, 0];
  expect(await pollUntil(() => answers.shift() as number | null)).toBe(0);
  expect(await pollUntil(() => false, { limitMs: 0 })).toBeNull();
});
