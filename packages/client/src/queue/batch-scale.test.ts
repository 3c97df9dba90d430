import { expect, test } from 'vitest';
import { ClientError } from '../support/error.ts';
import { BatchScale } from './batch-scale.ts';

test('batches halve after a request was too large, and grow back', async () => {
  const scale = new BatchScale();
  await scale.attempt(Promise.reject(new ClientError('TooLarge', 'notApplied', 'Too large.')));
  expect(scale.apply(64)).toBe(32);
  for (let round = 0; round < 10; round++) await scale.attempt(Promise.resolve());
  expect(scale.apply(64)).toBe(64);
});
