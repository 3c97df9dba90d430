import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@polder/core';
import { encodeKvRequest, KvStateMachine } from '@polder/core/kv';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { AuthCache } from './auth-cache.ts';

let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

function withRoot(): KvStateMachine {
  const machine = new KvStateMachine();
  for (const command of [
    { do: 'addUser', user: 'root', password: utf8('#') },
    { do: 'grantRole', user: 'root', role: 'root' },
    { do: 'enable' },
  ] as const) {
    const index = machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    machine.apply({ term: 1, index, origin, command: encodeKvRequest({ type: 'auth', command }) });
  }
  return machine;
}

test('the next process uses the stored users until its own state is as new', () => {
  const { auth } = withRoot();
  new AuthCache(directory).keep(auth);
  const next = new AuthCache(directory);
  const found = next.newerThan(new KvStateMachine().auth);
  if (found === null || found === 'unreadable') throw new Error('there is a note');
  expect([found.auth.enabled, found.auth.user('root')?.roles]).toEqual([true, ['root']]);
  expect(next.newerThan(auth)).toBeNull();
});

test('a cluster that never had authentication stores nothing', () => {
  new AuthCache(directory).keep(new KvStateMachine().auth);
  expect(readdirSync(directory)).toEqual([]);
});

test('a damaged file counts as unknown users, and is replaced later', () => {
  writeFileSync(join(directory, 'access'), 'torn');
  const note = new AuthCache(directory);
  const { auth } = withRoot();
  expect(note.newerThan(auth)).toBe('unreadable');
  note.keep(auth);
  expect(note.newerThan(auth)).toBeNull();
});

test('users that the disk rejects still count against an empty machine, and are stored later', () => {
  const missing = join(directory, 'missing');
  const note = new AuthCache(missing);
  const { auth } = withRoot();
  expect(() => note.keep(auth)).toThrow('ENOENT');
  expect(note.newerThan(new KvStateMachine().auth)).toMatchObject({ auth: { enabled: true } });
  mkdirSync(missing);
  note.keep(auth);
  expect(readdirSync(missing)).toEqual(['access']);
});
