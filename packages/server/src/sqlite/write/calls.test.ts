import { expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { PendingTransactions, settleSkippedCall } from './calls.ts';

/** Starts a call, and proposes one run for each value. */
function proposeRuns(...values: string[]) {
  const calls = new PendingTransactions(SYSTEM_CLOCK, 1, () => undefined);
  calls.incarnation = 2;
  const result = calls.call(() => undefined, {});
  const [call = expect.unreachable()] = calls.values();
  const [first = expect.unreachable(), second = first] = values.flatMap((value) =>
    calls.recordRuns([{ call, result: { threw: false, value } }]),
  );
  return { calls, call, result, outcomes: [first, second] as const };
}

it('a call gets the result of the run that was applied, even if it has run again since', async () => {
  const { calls, result, outcomes } = proposeRuns('first', 'second');
  calls.onOutcome(outcomes[0]);
  expect(await result).toBe('first');
});

it.each([{ boot: 1 }, { member: 2 }])('a call ignores an outcome of %o with its sequence number', async (other) => {
  const { calls, result, outcomes } = proposeRuns('first', 'second');
  calls.onOutcome({ ...outcomes[0], id: { ...outcomes[0].id, ...other } });
  calls.onOutcome(outcomes[1]);
  expect(await result).toBe('second');
});

it('a call whose effect arrived in a snapshot gets the result of its only run', async () => {
  const { call, result } = proposeRuns('only');
  settleSkippedCall(call);
  expect(await result).toBe('only');
});

it('a call whose effect arrived in a snapshot is never reported as not applied (R23)', async () => {
  const { call, result } = proposeRuns('first', 'second');
  settleSkippedCall(call);
  await expect(result).rejects.toMatchObject({ code: 'ResultLost', outcome: 'unknown' });
});
