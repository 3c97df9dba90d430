import { PolderError } from '@polder/core';
import { expect, test } from 'vitest';
import { stubStatfs } from '../../storage/disk/free-space.test-support.ts';
import { ReplacementStopError, startWithReplacement } from './self-replacement.ts';

const stepError = new ReplacementStopError(new PolderError('CorruptLog', 'The log is damaged.'), true);

function replaceWithoutProgress(freeBlocks: number): Promise<never> {
  stubStatfs({ bsize: 4_096, blocks: 10_000, bavail: freeBlocks });
  return startWithReplacement({ replace: true, dataDirectory: 'data' }, () => Promise.reject(stepError));
}

test('a replacement that repeats on a full disk names the directory and the remedy', async () => {
  await expect(replaceWithoutProgress(0)).rejects.toMatchObject({
    code: 'DiskFull',
    message: expect.stringMatching(/cannot be replaced: .*no space left in data .*Free some space, then restart/),
  });
});

test('a replacement that repeats on a disk with room fails with its own error', async () => {
  await expect(replaceWithoutProgress(5_000)).rejects.toBe(stepError);
});
