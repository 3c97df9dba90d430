/** Tests which outcome is reported when a session’s operation is aborted or fails. */
import { expect, test } from 'vitest';
import { abortError, OperationError } from '../base/errors.ts';
import { retryUntilSettled, SessionSequencer } from './session.ts';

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

test('an operation that times out behind a stuck one is not applied', async () => {
  const sequencer = new SessionSequencer({ id: 'session', settled: 0 }, true);
  const stuck = Promise.withResolvers<void>();
  const first = sequencer.run({ checksum: 1, attempt: () => stuck.promise });
  const second = sequencer.run({ checksum: 2, attempt: () => expect.unreachable() }, { timeoutMs: 1 });
  await expect(second).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
  stuck.resolve();
  await first;
});

test('a session whose end has failed can be ended again', async () => {
  const sequencer = new SessionSequencer({ id: 'session', settled: 0 }, true);
  await expect(sequencer.end(() => Promise.reject(noLeader))).rejects.toBe(noLeader);
  await expect(sequencer.end(async () => {})).resolves.toBeUndefined();
});

test('a retry that times out unsent still has an unknown outcome', async () => {
  const unsent = new OperationError('Timeout', 'notApplied', 'Timed out.');
  const retry = retryUntilSettled(() => Promise.reject(unsent), { timeoutMs: 1 }, true);
  await expect(retry).rejects.toMatchObject({ code: 'Timeout', outcome: 'unknown' });
});
