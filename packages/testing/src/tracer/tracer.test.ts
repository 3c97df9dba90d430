import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SourceLines } from './source-lines.ts';
import { Tracer } from './tracer.ts';

test('locates the frames of a package once per file, not once per position', () => {
  const positions: string[] = [];
  const sourceLines = new SourceLines(({ stack = '' }) => {
    positions.push(stack);
    return null;
  });
  sourceLines.captureStack([]);
  const countAfterFirst = positions.length;
  sourceLines.captureStack([]);
  expect(positions).toHaveLength(countAfterFirst);
});

test('captures no stack when V8 resolves the promise of a reaction', async () => {
  // Lets the test runner's own promises settle.
  await setImmediate();
  const tracer = new Tracer(() => null);
  onTestFinished(() => tracer.end());
  const captureCallSite = vi.spyOn(tracer, 'captureCallSite');
  const counts: number[] = [];
  const count = (): void => void counts.push(captureCallSite.mock.calls.length);
  let chain = Promise.resolve();
  tracer.onEvent({ name: 'member 1', report: () => {} }, () => {
    chain = chain.then(count).then(count).then(count);
  });
  await chain;
  expect(new Set(counts).size).toBe(1);
});
