import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { stubStatfs } from '../../../test/storage/disk/free-space.ts';
import { ReplacementStopError, startWithReplacement } from './self-replacement.ts';

const stepError = new ReplacementStopError(new PolderError('CorruptLog', 'The log is damaged.'), true);

function replaceWithoutProgress(freeBlocks: number, dataDirectory = 'data'): Promise<never> {
  stubStatfs({ bsize: 4_096, blocks: 10_000, bavail: freeBlocks });
  return startWithReplacement({ replace: true, dataDirectory }, () => Promise.reject(stepError));
}

test('a replacement that repeats on a full disk names the directory and the remedy', async () => {
  await expect(replaceWithoutProgress(0)).rejects.toMatchObject({
    code: 'DiskFull',
    message: expect.stringMatching(/cannot be replaced: .*no space left in data .*Free some space, then restart/),
  });
});

test('a replacement that repeats on a disk with room fails with its own error', async () => {
  const directory = temporaryDirectory();
  await expect(replaceWithoutProgress(5_000, directory)).rejects.toBe(stepError);
  expect(readdirSync(directory)).toEqual([]);
});

test('a replacement that repeats blames a disk that reports room but takes no writes', async () => {
  await expect(replaceWithoutProgress(5_000, join(temporaryDirectory(), 'gone'))).rejects.toThrow('cannot be replaced');
});

test('a replacement continues if the disk has recovered just after several starts', async () => {
  let failures = 6;
  const start = () => (failures-- > 0 ? Promise.reject(stepError) : Promise.resolve('member'));
  expect(await startWithReplacement({ replace: true, dataDirectory: temporaryDirectory() }, start)).toBe('member');
});
