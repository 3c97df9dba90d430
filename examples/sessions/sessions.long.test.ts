import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

test('a cart that changes on both sides of a partition keeps the addition and the removal', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [`${import.meta.dirname}/run.ts`]);
  expect(stdout.match(/\[.*\]/g)).toEqual([
    '["bread","milk"]',
    '["bread"]',
    '["bread","milk","tea"]',
    '["bread","tea"]',
  ]);
});
