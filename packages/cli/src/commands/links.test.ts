import { prefixEnd } from '@polder/client/internal/operations';
import { expect, test } from 'vitest';
import { parseGroup, planPartition } from './links.ts';

test('a partition blocks all links between the groups, at both ends, and none within a group', () => {
  const plan = planPartition([['a', 'b'], ['c']], false);
  const block = (peer: string) => ({ peer, direction: 'both', mode: 'block' });
  expect(plan.get('a')).toEqual([block('c')]);
  expect(plan.get('b')).toEqual([block('c')]);
  expect(plan.get('c')).toEqual([block('a'), block('b')]);
});

test('with --one-way, only messages from the first group to the second are lost', () => {
  const plan = planPartition([['a'], ['b']], true);
  expect(plan.get('a')).toEqual([{ peer: 'b', direction: 'out', mode: 'block' }]);
  expect(plan.get('b')).toEqual([{ peer: 'a', direction: 'in', mode: 'block' }]);
});

test('rejects unknown and repeated members, and members in two groups', () => {
  expect(() => parseGroup('a,x', ['a', 'b'])).toThrow('There is no member "x". The members are a, b.');
  expect(() => parseGroup('a,a', ['a', 'b'])).toThrow('twice');
  expect(() => planPartition([['a'], ['a', 'b']], false)).toThrow('in two groups');
  expect(() => planPartition([['a']], false)).toThrow('at least two groups');
});

test('prefixEnd returns the first key that sorts after all keys with the prefix', () => {
  expect([...prefixEnd(Uint8Array.of(1, 2))]).toEqual([1, 3]);
  expect([...prefixEnd(Uint8Array.of(1, 0xff))]).toEqual([2]);
  expect([...prefixEnd(Uint8Array.of(0xff))]).toEqual([0]);
});
