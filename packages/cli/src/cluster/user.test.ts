import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { resolveUser } from './user.ts';

test('reads the user from flags or the environment; the password may contain a colon', () => {
  expect(resolveUser({}, {})).toBeNull();
  expect(resolveUser({ user: 'ann:a:b' }, { POLDER_USER: 'bob:c' })).toEqual({ name: 'ann', password: 'a:b' });
  expect(resolveUser({}, { POLDER_USER: 'bob', POLDER_PASSWORD: 'c' })).toEqual({ name: 'bob', password: 'c' });
});

test('strips the trailing newline from a password file, and reports a missing password', () => {
  const directory = temporaryDirectory();
  const passwordFile = join(directory, 'password');
  writeFileSync(passwordFile, ' secret \n');
  expect(resolveUser({ user: 'ann', passwordFile }, {})).toEqual({ name: 'ann', password: ' secret ' });
  expect(resolveUser({ user: 'ann:ops', passwordFile }, {})).toEqual({ name: 'ann:ops', password: ' secret ' });
  writeFileSync(passwordFile, Buffer.from('päss', 'latin1'));
  expect(() => resolveUser({ user: 'ann', passwordFile }, {})).toThrow(/not UTF-8/);
  rmSync(passwordFile);
  expect(() => resolveUser({ user: 'ann', passwordFile }, {})).toThrow(/^Cannot read the password file/);
  expect(() => resolveUser({ user: 'ann' }, {})).toThrow(/--password-file or POLDER_PASSWORD/);
});
