import { expect, test } from 'vitest';
import { ClusterInstance, RESPONSE_HEADERS } from './cluster-instance.ts';

const TENTATIVE = 2 ** 48;
const LEGACY = TENTATIVE - 1;
const naming = (id: string) => ({ 'polder-cluster-instance': id });

test.each([
  ['a final id is sent, and refuses another', 0xab, 'ab', true],
  ['a tentative id is not sent, but refuses another', TENTATIVE + 0xab, undefined, true],
  ['the id of earlier releases is not sent, and refuses every random id', LEGACY, undefined, false],
  ['so does its tentative form', TENTATIVE + LEGACY, undefined, false],
  ['so does a member without any id', 0, undefined, false],
])('%s', (_, advertisedId, finalId, isNamed) => {
  const instance = new ClusterInstance(0x1fn, () => advertisedId);
  expect(instance.finalId).toBe(finalId);
  expect(instance.getResponseHeaders({}) !== RESPONSE_HEADERS).toBe(finalId !== undefined);
  expect(instance.getResponseHeaders(naming('ab'))).toBe(RESPONSE_HEADERS);
  const isServed = [{}, naming('ab'), naming('cd')].map((request) => instance.findRefusal(request) === null);
  expect(isServed).toEqual([true, isNamed, false]);
});

test('a request that names the id of another name is refused, and is told who has refused it', () => {
  const instance = new ClusterInstance(0x1fn, () => 0xab);
  expect(instance.findRefusal({ 'polder-cluster-id': '1f' })).toBeNull();
  expect(instance.findRefusal({ 'polder-cluster-id': '2e' })?.message).toBe(
    'the request is meant for another cluster than id 1f, instance ab',
  );
});
