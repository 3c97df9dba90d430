import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test, vi } from 'vitest';
import { readChecksummedJson, reportFailedWrite, writeChecksummedJsonSync } from './small-files.ts';

test('a file is missing, intact or damaged, and one that cannot be read is an error', () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'file');
  expect(readChecksummedJson(path)).toBe('missing');
  writeChecksummedJsonSync(path, [7]);
  expect(readChecksummedJson(path)).toEqual([7]);
  writeFileSync(path, '');
  expect(readChecksummedJson(path)).toBe('damaged');
  appendFileSync(path, '1\n[7]\n');
  expect(readChecksummedJson(path)).toBe('damaged');
  expect(() => readChecksummedJson(directory)).toThrow(`Cannot read ${directory}`);
});

test.each([
  ['fsync', 1],
  ['write', 0],
])('a failed %s causes a warning and %i stops', (syscall, stops) => {
  const owner = { options: { logger: { warn: vi.fn() } }, onStopped: vi.fn() };
  reportFailedWrite(owner, Object.assign(new Error('failed'), { code: 'EIO', syscall }), 'cannot store the file');
  expect(owner.onStopped).toHaveBeenCalledTimes(stops);
  expect(owner.options.logger.warn).toHaveBeenCalledOnce();
});
