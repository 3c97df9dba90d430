import { expect, test } from 'vitest';
import { replaceFile } from './replace-file.ts';

test('retries the rename while Windows reports the file as open, and throws other errors immediately', () => {
  const errors = ['EPERM', 'EBUSY'];
  const calls: string[] = [];
  const rename = (from: string, to: string): void => {
    calls.push(`${from} ${to}`);
    const code = errors.shift();
    if (code !== undefined) throw Object.assign(new Error(code), { code });
  };
  replaceFile('a', 'b', rename);
  expect(calls).toEqual(['a b', 'a b', 'a b']);
  errors.push('ENOSPC');
  expect(() => replaceFile('a', 'b', rename)).toThrow('ENOSPC');
  expect(calls).toHaveLength(4);
});
