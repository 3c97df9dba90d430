import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@polder/core/internal';
import { encodeKvRequest, KvStateMachine } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { AuthCache } from './auth-cache.ts';

let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

function createMachineWithRoot(): KvStateMachine {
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

test('after a restart, cached users stay in effect until the state machine has caught up', () => {
  const { auth } = createMachineWithRoot();
  new AuthCache(directory).save(auth);
  const reopenedCache = new AuthCache(directory);
  const cachedUsers = reopenedCache.getUsersIfNewerThan(new KvStateMachine().auth);
  if (cachedUsers === null || cachedUsers === 'unreadable') throw new Error('expected cached users');
  expect([cachedUsers.auth.enabled, cachedUsers.auth.user('root')?.roles]).toEqual([true, ['root']]);
  expect(reopenedCache.getUsersIfNewerThan(auth)).toBeNull();
});

test('a cluster that never had authentication stores nothing', () => {
  new AuthCache(directory).save(new KvStateMachine().auth);
  expect(readdirSync(directory)).toEqual([]);
});

test('a damaged file is reported as unreadable, and is replaced later', () => {
  writeFileSync(join(directory, 'access'), 'torn');
  const cache = new AuthCache(directory);
  const { auth } = createMachineWithRoot();
  expect(cache.getUsersIfNewerThan(auth)).toBe('unreadable');
  cache.save(auth);
  expect(cache.getUsersIfNewerThan(auth)).toBeNull();
});

test('if saving fails, the users stay cached in memory, and the next save writes them', () => {
  const missingDirectory = join(directory, 'missing');
  const cache = new AuthCache(missingDirectory);
  const { auth } = createMachineWithRoot();
  expect(() => cache.save(auth)).toThrow('ENOENT');
  expect(cache.getUsersIfNewerThan(new KvStateMachine().auth)).toMatchObject({ auth: { enabled: true } });
  mkdirSync(missingDirectory);
  cache.save(auth);
  expect(readdirSync(missingDirectory)).toEqual(['access']);
});
