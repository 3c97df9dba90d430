import { constants } from 'node:os';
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
