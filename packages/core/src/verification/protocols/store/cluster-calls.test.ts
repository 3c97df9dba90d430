import { expect, test } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { cluster } from '../../index.ts';

const withFields = (fields: object) => expect.objectContaining(fields);

test('put and get wait for a leader, and fail with a true outcome in a minority', () => {
  const three = cluster(3);
  expect(three.get(1, 'x').entry).toBeNull();
  expect(three.put(1, 'x', '"é"')).toEqual({ revision: 2 });
  const leader = three.leader();
  three.partition(
    [leader],
    three.ids.filter((id) => id !== leader),
  );
  expect(() => three.put(leader, 'x', 'lost', { timeout: '3s' })).toThrow(withFields({ outcome: 'unknown' }));
  expect(() => three.get(leader, 'x')).toThrow(withFields({ outcome: 'notApplied' }));
  three.crash(leader);
  expect(() => three.put(leader, 'x', 'down')).toThrow(withFields({ code: 'NoLeader', outcome: 'notApplied' }));
  expect(three.get(three.leader(), 'x').entry?.json()).toBe('é');
});

test('durations are texts with units, or microseconds', () => {
  const one = cluster(1);
  one.run('1s500ms');
  one.runUntil(() => false, '0.5s');
  one.run(20);
  expect(one.nowUs).toBe(2_000_020);
  for (const text of ['', '5', '-1s', '1s ', 'x1s'])
    expect(() => one.run(text)).toThrow(withFields({ code: 'InvalidArgument' }));
});

const key = utf8('k');

test.each([
  ['read', { type: 'get', key }],
  ['read', { type: 'put', key, value: key }],
  ['propose', { type: 'put', value: key }],
  ['propose', { type: 'txn', compare: [], success: [{ type: 'set', key }], failure: [] }],
] as const)('%s rejects %o as an invalid argument', (method, request) => {
  expect(() => cluster(3)[method](1, request as never)).toThrow(withFields({ code: 'InvalidArgument' }));
});
