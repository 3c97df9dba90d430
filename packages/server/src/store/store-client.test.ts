import { text } from '@polder/core/internal';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Member, startMember } from '../embed/member/member.ts';
import { SESSION_PREFIX } from './store-session.ts';

let member: Member;

beforeEach(async () => {
  member = await startMember();
});
afterEach(() => member.close());

test('a range with a prefix ending in 0xff returns exactly the keys with that prefix', async () => {
  const keys = [[1, 254], [1, 255], [1, 255, 255], [2], [255], [255, 7]];
  for (const key of keys) await member.put(Uint8Array.from(key), '');
  const listKeysWithPrefix = async (...prefix: number[]) =>
    (await member.range({ prefix: Uint8Array.from(prefix) })).kvs.map(({ key }) => [...key]);
  expect(await listKeysWithPrefix(1, 255)).toEqual(keys.slice(1, 3));
  expect(await listKeysWithPrefix(255)).toEqual(keys.slice(4));
});

test('a nested transaction accepts strings and lease objects', async () => {
  const lease = await member.grantLease({ ttlSeconds: 600 });
  await member.put('a', 'old');
  const compare = [{ key: 'a', target: 'value', result: 'equal', value: 'old' }] as const;
  const success = [{ type: 'put', key: 'a', value: 'new', lease }] as const;
  await member.txn({ success: [{ type: 'txn', compare, success, failure: [] }] });
  const pair = await member.get('a');
  expect([pair && text(pair.value), pair?.lease]).toEqual(['new', lease.id]);
});

test('a delete retried with the same session token is deduplicated', async () => {
  const session = await member.session();
  const { token } = session;
  await member.put('a', 'first');
  await session.delete('a');
  expect(await member.get('a')).toBeNull();
  await member.put('a', 'second');
  await (await member.session(token)).delete('a');
  expect(await member.get('a')).not.toBeNull();
});

test('disposing a session deletes its key', async () => {
  const session = await member.session();
  const countSessionKeys = async () => (await member.range({ prefix: SESSION_PREFIX })).count;
  expect(await countSessionKeys()).toBe(1);
  await session[Symbol.asyncDispose]();
  expect(await countSessionKeys()).toBe(0);
});
