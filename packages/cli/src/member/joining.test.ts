import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { sendUntilKnown } from './joining.ts';
import { MembershipRejection, UnknownMembershipOutcome } from './membership-call.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const UNKNOWN = new UnknownMembershipOutcome('No answer (other side closed)');
const UNDER_WAY = new MembershipRejection('ChangeUnderWay', 'Another change is under way.');
const INVALID = new MembershipRejection('InvalidChange', 'There is already a member named m4.');

test.each([
  ['is repeated after an unknown outcome', [UNKNOWN, UNKNOWN], 4],
  ['waits for its own earlier attempt to commit', [UNKNOWN, UNDER_WAY], 4],
  ['is not repeated after a first rejection', [UNDER_WAY], UNDER_WAY],
  [
    'stays unknown, and gives the reason, if a later attempt is rejected',
    [UNKNOWN, INVALID],
    expect.objectContaining({ message: expect.stringMatching(/named m4.*may have been made/) }),
  ],
  ['stays unknown once the time is up', [UNKNOWN, ...Array(100).fill(UNDER_WAY)], UNKNOWN],
])('the addition of a learner %s', async (_, errors, expected) => {
  const remaining = [...errors];
  const send = () => (remaining.length === 0 ? Promise.resolve(4) : Promise.reject(remaining.shift()));
  const outcome = sendUntilKnown(send, 5_000).catch((error: unknown) => error);
  await vi.runAllTimersAsync();
  expect(await outcome).toEqual(expected);
});
