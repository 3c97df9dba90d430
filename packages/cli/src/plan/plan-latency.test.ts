import { expect, test } from 'vitest';
import { parseLatency } from './plan-latency.ts';

test.each([
  ['exponentialMs', { mean: 36 }],
  ['paretoMs', { alpha: 3 }],
])('%s accepts "min" or its former name "least", but not both', (kind, otherFields) => {
  const parse = (fields: object) => parseLatency({ [kind]: { ...otherFields, ...fields } }, 'oneWay');
  expect(parse({ least: 30 })).toEqual(parse({ min: 30 }));
  expect(parse({ min: 30 })).toMatchObject({ minUs: 30_000 });
  expect(() => parse({ least: 30, min: 30 })).toThrow('has both "min" and its former name "least"');
});
