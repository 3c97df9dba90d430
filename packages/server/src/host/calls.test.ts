import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { noQuorumError, timeoutError } from '../base/errors.ts';
import { retryWhileRejected } from './calls.ts';

test('only the named rejection is retried, and only until the deadline', async () => {
  const attempt = vi
    .fn()
    .mockRejectedValueOnce(noQuorumError())
    .mockRejectedValueOnce(timeoutError(1))
    .mockRejectedValue(noQuorumError());
  const retry = (timeoutMs: number) =>
    retryWhileRejected(SYSTEM_CLOCK, { code: 'NoLeader', timeoutMs, intervalMs: 1 }, attempt);
  await expect(retry(60_000)).rejects.toMatchObject({ code: 'Timeout' });
  await expect(retry(0)).rejects.toMatchObject({ code: 'NoLeader' });
  expect(attempt).toHaveBeenCalledTimes(3);
});
