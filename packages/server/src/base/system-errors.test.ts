import { constants } from 'node:os';
import { stubPlatform } from '@polder/test-support/platform';
import { expect, test, vi } from 'vitest';
import { classifyError, retryReadSync, toStoreFailure } from './system-errors.ts';

const errorWith = (fields: object): Error => Object.assign(new Error('failed'), fields);

test.each([
  [{ code: 'EMFILE', syscall: 'open' }, 'noResources'],
  [{ code: constants.errno.ENOMEM }, 'noResources'],
  [{ code: 'EDQUOT', syscall: 'write' }, 'noSpace'],
  [{ code: 'UNKNOWN', errno: -constants.errno.ENOSPC, syscall: 'write' }, 'noSpace'],
  [{ code: 'ERR_SQLITE_ERROR', errcode: 13 }, 'noSpace'],
  [{ cause: { code: 'SQLITE_FULL' } }, 'noSpace'],
  [{ code: 'ENOSPC', syscall: 'fdatasync' }, 'failedSync'],
  [{ errcode: 1034 }, 'failedSync'],
  [{ code: 'EIO', syscall: 'write' }, 'other'],
  [{ code: 'ERR_SQLITE_ERROR', errcode: 19 }, null],
  [{ code: 'InsufficientFunds' }, null],
])('%j is classified as %s', (fields, expected) => {
  expect(classifyError(errorWith(fields))).toBe(expected);
});

test.each([
  ['ERROR_DISK_FULL', 112, 'noSpace'],
  ['ERROR_HANDLE_DISK_FULL', 39, 'noSpace'],
  ['ERROR_DISK_QUOTA_EXCEEDED', 1295, 'noSpace'],
  ['ERROR_TOO_MANY_OPEN_FILES', 4, 'noResources'],
  ['ERROR_COMMITMENT_LIMIT', 1455, 'noResources'],
  ['ERROR_CRC, which has the number of ENFILE', 23, 'other'],
  ['ERROR_BAD_LENGTH, which has the number of EMFILE', 24, null],
])('on Windows, LMDB’s %s (%i) is classified as %s', (_, code, expected) => {
  stubPlatform('win32');
  expect(classifyError(errorWith({ code }))).toBe(expected);
});

test('a sync that lacked space is not reported as retryable', () => {
  expect(toStoreFailure(errorWith({ code: 'ENOSPC', syscall: 'fsync' })).code).toBe('DiskError');
});

test('only a repeated read error counts as damage', () => {
  const fail = (): number => {
    throw errorWith({ code: 'EIO', syscall: 'read' });
  };
  expect(retryReadSync(vi.fn(() => 1).mockImplementationOnce(fail))).toBe(1);
  expect(() => retryReadSync(fail)).toThrow(expect.objectContaining({ code: 'Unreadable' }));
});
