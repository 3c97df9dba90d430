import { expect, test } from 'vitest';
import { checkRequest, type RegisterRequest } from './request.ts';

const COMMON_OPTIONS = { level: 'eventual', degradeTo: null, timeoutUs: 1_000, token: null } as const;
const EMPTY = new Uint8Array(0);
const READ = { ...COMMON_OPTIONS, type: 'read', key: 'key' } as const;
const WRITE = { ...COMMON_OPTIONS, type: 'write', key: 'key', value: EMPTY, tag: null } as const;
const SIBLING_WRITE = { ...COMMON_OPTIONS, type: 'writeSibling', key: 'key', value: EMPTY, context: EMPTY } as const;
const RANGE = { ...COMMON_OPTIONS, type: 'range', prefix: '', limit: 1 } as const;

const isInvalid = (request: RegisterRequest): boolean =>
  checkRequest(request, { admits: () => 'siblings', hasSiblings: () => false }) === 'InvalidRequest';

test.each<[name: string, max: number, requestOf: (size: number) => RegisterRequest]>([
  ['bytes of a key', 4_096, (bytes) => ({ ...READ, key: 'k'.repeat(bytes) })],
  ['three-byte characters of a key', 1_365, (count) => ({ ...READ, key: '€'.repeat(count) })],
  ['bytes of a prefix', 4_096, (bytes) => ({ ...RANGE, prefix: 'k'.repeat(bytes) })],
  ['bytes of a value', 1_048_576, (bytes) => ({ ...WRITE, value: new Uint8Array(bytes) })],
  ['bytes of a sibling', 1_048_576, (bytes) => ({ ...SIBLING_WRITE, value: new Uint8Array(bytes) })],
  ['bytes of a context', 65_536, (bytes) => ({ ...SIBLING_WRITE, context: new Uint8Array(bytes) })],
  ['entries of a range', 10_000, (limit) => ({ ...RANGE, limit })],
  ['microseconds of a timeout', 86_400_000_000, (timeoutUs) => ({ ...READ, timeoutUs })],
])('the limit on the %s is %i', (_, max, buildRequest) => {
  expect([max, max + 1].map((size) => isInvalid(buildRequest(size)))).toEqual([false, true]);
});
