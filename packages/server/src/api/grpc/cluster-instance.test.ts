import { expect, test } from 'vitest';
import { ClusterInstance, RESPONSE_HEADERS } from './cluster-instance.ts';

const TENTATIVE = 2 ** 48;
const LEGACY = TENTATIVE - 1;
const naming = (id: string) => ({ 'polder-cluster-instance': id });

test.each([
  ['a final id is sent, and refuses another', 0xab, true, true],
  ['a tentative id is not sent, but refuses another', TENTATIVE + 0xab, false, true],
  ['the id of earlier releases is neither', LEGACY, false, false],
  ['nor is its tentative form', TENTATIVE + LEGACY, false, false],
])('%s', (_, clusterId, isSent, refusesOthers) => {
  const instance = new ClusterInstance(() => clusterId);
  expect(instance.getResponseHeaders({}) !== RESPONSE_HEADERS).toBe(isSent);
  expect(instance.getResponseHeaders(naming('ab'))).toBe(RESPONSE_HEADERS);
  expect([{}, naming('ab'), naming('cd')].map((request) => instance.isMeantForAnother(request))).toEqual([
    false,
    false,
    refusesOthers,
  ]);
});

test('a member without any id refuses every request that names one', () => {
  const instance = new ClusterInstance(() => 0);
  expect([{}, naming('ab')].map((request) => instance.isMeantForAnother(request))).toEqual([false, true]);
  expect(instance.getResponseHeaders({})).toBe(RESPONSE_HEADERS);
});
