import { constants } from 'node:os';
import { ByteWriter } from '@polder/core/internal';
import { expect, test } from 'vitest';
import { translateOpenError } from './lmdb-errors.ts';
import { checkOwner } from './store-state.ts';

/** The directory does not exist, so that the result does not depend on this machine's free space. */
const PATH = 'missing-directory/store-0-0';

test.each([
  ['MDB_INVALID', -30_793, 'ForeignStore'],
  ['MDB_VERSION_MISMATCH', -30_794, 'UnknownFormat'],
  ['ENOSPC', 28, 'DiskFull'],
  ['EDQUOT', process.platform === 'win32' ? 1295 : constants.errno.EDQUOT, 'DiskFull'],
  ['EACCES', 13, 'DiskError'],
])('a store that LMDB cannot open because of %s (%i) is reported as %s', async (_, errno, code) => {
  const cause = Object.assign(new Error('cannot open'), { code: errno });
  expect(await translateOpenError(PATH, cause)).toMatchObject({ code, cause, message: expect.stringContaining(PATH) });
});

test('a store in a newer format is reported as UnknownFormat, not as ForeignStore', () => {
  const writer = new ByteWriter();
  writer.string('polder store');
  writer.varint(2);
  expect(() => checkOwner(PATH, 'me', writer.finish())).toThrow(expect.objectContaining({ code: 'UnknownFormat' }));
  expect(() => checkOwner(PATH, 'me', undefined)).toThrow(expect.objectContaining({ code: 'ForeignStore' }));
});
