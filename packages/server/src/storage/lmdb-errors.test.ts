import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { translateCommitError } from './lmdb-errors.ts';

it('a short write on a full disk is reported as ENOSPC, even if space has since been freed (T8)', async () => {
  const incompleteWriteError = Object.assign(new Error('Input/output error'), { code: 5 });
  const path = join(tmpdir(), 'store-0-0');
  expect(await translateCommitError(path, incompleteWriteError, true)).toMatchObject({ code: 'ENOSPC' });
  expect(await translateCommitError(path, incompleteWriteError, false)).toMatchObject({ code: 'EIO' });
});

it('an aborted transaction is reported as corruption, unless the disk was full (T8 T10)', async () => {
  const badTxnError = Object.assign(new Error('MDB_BAD_TXN'), { code: -30_782 });
  const path = join(tmpdir(), 'store-0-0');
  expect(await translateCommitError(path, badTxnError, true)).toMatchObject({ code: 'ENOSPC' });
  expect(await translateCommitError(path, badTxnError, false)).toMatchObject({ code: 'CorruptStore' });
});
