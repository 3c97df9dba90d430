/** Tests which outcome is reported when a caller aborts during retries. */
import { expect, test } from 'vitest';
import { abortError, OperationError } from '../base/errors.ts';
import { retryUntilSettled } from './session.ts';

const unknownOutcome = new OperationError('Unknown', 'unknown', 'The leader changed.');
const noLeader = new OperationError('NoLeader', 'notApplied', 'There is no leader.');

test.each([
  ['notApplied', [noLeader, noLeader]],
  ['unknown', [unknownOutcome, noLeader]],
])('an abort during the backoff has the outcome %s', async (outcome, errors) => {
  const controller = new AbortController();
  const remainingErrors = [...errors];
  const attempt = (): Promise<never> => {
    if (remainingErrors.length === 1) controller.abort();
    return Promise.reject(remainingErrors.shift());
  };
  await expect(retryUntilSettled(attempt, { signal: controller.signal })).rejects.toMatchObject({
    code: 'Aborted',
    outcome,
  });
});

test('aborting an unsent retry gives an unknown outcome: an earlier attempt may have been applied', async () => {
  const signal = AbortSignal.abort();
  const retry = retryUntilSettled(() => Promise.reject(abortError(signal, false)), { signal }, true);
  await expect(retry).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
});
