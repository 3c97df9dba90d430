import { expect, test } from 'vitest';
import { pipeline } from '../pipeline/pipeline.ts';
import { retry } from '../retry/retry.ts';
import { prometheusText } from './prometheus.ts';

test('escapes quotes, backslashes and newlines in a pipeline name', () => {
  const text = prometheusText({ inspect: () => [{ ...pipeline('users', retry()).inspect(), name: '\\"\n\\"\n' }] });
  expect(text.split('\n')).toContain(String.raw`resilience_retries_total{pipeline="\\\"\n\\\"\n"} 0`);
});
