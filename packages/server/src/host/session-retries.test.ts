/** Tests the outcome that a caller gets when retries end without a result. */
import { expect, test } from 'vitest';
import { abortError, OperationError } from '../base/errors.ts';
import { retryUntilSettled } from './session.ts';

const lost = new OperationError('Unknown', 'unknown', 'The leader changed.');
const noLeader = new OperationError('NoLeader', 'notApplied', 'There is no leader.');

test.each([
  ['notApplied', [noLeader, noLeader]],
  ['unknown', [lost, noLeader]],
])('an abort during the backoff has the outcome %s', async (outcome, errors) => {
  const stop = new AbortController();
  const left = [...errors];
  const attempt = (): Promise<never> => {
    if (left.length === 1) stop.abort();
    return Promise.reject(left.shift());
  };
  await expect(retryUntilSettled(attempt, { signal: stop.signal })).rejects.toMatchObject({ code: 'Aborted', outcome });
});

test('a retry that is aborted before it is sent does not hide that an earlier attempt may have been applied', async () => {
  const signal = AbortSignal.abort();
  const retry = retryUntilSettled(() => Promise.reject(abortError(signal, false)), { signal }, true);
  await expect(retry).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
});
