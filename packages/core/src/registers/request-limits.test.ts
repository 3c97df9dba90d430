import { expect, test } from 'vitest';
import { checkRequest, type RegisterRequest } from './request.ts';

const COMMON_OPTIONS = { level: 'eventual', degradeTo: null, timeoutUs: 1_000, token: null } as const;
const EMPTY = new Uint8Array(0);
const READ = { ...COMMON_OPTIONS, type: 'read', key: 'key' } as const;
const WRITE = { ...COMMON_OPTIONS, type: 'write', key: 'key', value: EMPTY, tag: null } as const;
const SIBLING_WRITE = { ...COMMON_OPTIONS, type: 'writeSibling', key: 'key', value: EMPTY, context: EMPTY } as const;
const RANGE = { ...COMMON_OPTIONS, type: 'range', prefix: '', limit: 1 } as const;

const isInvalid = (request: RegisterRequest): boolean =>
  checkRequest(request, {
    policyFor: () => 'siblings',
    hasSiblings: () => false,
    voters: [1],
    store: { isLeftover: () => false },
  }) === 'InvalidRequest';

test.each<[name: string, max: number, requestOf: (size: number) => RegisterRequest]>([
  ['key size in bytes', 4_096, (bytes) => ({ ...READ, key: 'k'.repeat(bytes) })],
  ['key length in three-byte characters', 1_365, (count) => ({ ...READ, key: '€'.repeat(count) })],
  ['prefix size in bytes', 4_096, (bytes) => ({ ...RANGE, prefix: 'k'.repeat(bytes) })],
  ['value size in bytes', 1_048_576, (bytes) => ({ ...WRITE, value: new Uint8Array(bytes) })],
  ['sibling size in bytes', 1_048_576, (bytes) => ({ ...SIBLING_WRITE, value: new Uint8Array(bytes) })],
  ['context size in bytes', 65_536, (bytes) => ({ ...SIBLING_WRITE, context: new Uint8Array(bytes) })],
  ['number of entries in a range', 10_000, (limit) => ({ ...RANGE, limit })],
  ['timeout in microseconds', 86_400_000_000, (timeoutUs) => ({ ...READ, timeoutUs })],
])('the limit on the %s is %i', (_, max, buildRequest) => {
  expect([max, max + 1].map((size) => isInvalid(buildRequest(size)))).toEqual([false, true]);
});

test('a key with a lone surrogate is invalid, because it would be stored as another key', () => {
  expect(['a\ud83d', '\ude00a', '😀'].map((key) => isInvalid({ ...WRITE, key }))).toEqual([true, true, false]);
});
