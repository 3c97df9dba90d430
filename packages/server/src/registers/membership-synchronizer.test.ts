import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { MembershipSynchronizer } from './membership-synchronizer.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/**
 * Creates the `MembershipSynchronizer` of a leader. The registers (the leaderless store) have their own set of voters,
 * which follows the cluster's.
 * - `members`: the cluster's voters.
 * - `voters`: the registers' voters.
 * - `voting`: those of `voters` that the leader has heard from in the current membership epoch.
 */
function createLeader(
  { members, voters, voting }: Record<'members' | 'voters' | 'voting', number[]>,
  phase = 'running',
) {
  const configuration = { joint: false, members: members.map((id) => ({ id, votes: true, directory: id - 1 })) };
  const machine = { registers: { epoch: 1, first: [1], members, voters, before: [1] }, rules: { agreed: 2 } };
  const submit = vi.fn();
  const synchronizer = new MembershipSynchronizer(
    { checks: SYSTEM_CLOCK, machine, requests: { submit }, status: () => ({ role: 'leader', configuration }) as never },
    1,
    {
      status: () => ({ phase, membership: machine.registers, voting }) as never,
      changeMembership() {},
      setRulesVersion() {},
      open() {},
      close() {},
    },
  );
  onTestFinished(() => synchronizer.stop());
  synchronizer.check();
  return { synchronizer, machine, submit };
}

describe('while the registers have fewer voters than the cluster', () => {
  it('no live voter is removed, so that the registers keep a live majority', () => {
    const { synchronizer, machine } = createLeader({ members: [1, 2, 3, 4], voters: [1, 2], voting: [1, 2] });
    vi.advanceTimersByTime(10_000);
    expect(synchronizer.findRemovalBlocker([1, 3, 4])).toContain('Cannot remove the member yet');
    machine.registers = { ...machine.registers, epoch: 3, voters: [1, 2, 3, 4] };
    expect(synchronizer.findRemovalBlocker([1, 2, 3])).toBeNull();
  });

  it('an unresponsive voter can be removed', () => {
    const { synchronizer } = createLeader({ members: [1, 2, 3], voters: [1, 2], voting: [1] });
    expect(synchronizer.findRemovalBlocker([1, 3])).toContain('Cannot remove the member yet');
    vi.advanceTimersByTime(3_000);
    expect(synchronizer.findRemovalBlocker([1, 3])).toBeNull();
  });

  it('the leader proposes one voter change per epoch, without delay when a new epoch begins', () => {
    const { synchronizer, machine, submit } = createLeader({ members: [1, 2, 3, 4], voters: [1, 2], voting: [1, 2] });
    synchronizer.check();
    expect(submit).toHaveBeenCalledTimes(1);
    machine.registers = { ...machine.registers, epoch: 2, voters: [1, 2, 3] };
    synchronizer.check();
    expect(submit).toHaveBeenCalledTimes(2);
  });
});

it('a leader whose registers have failed removes nobody but itself for a minute after a change', () => {
  const { synchronizer } = createLeader({ members: [1, 2, 3, 4], voters: [1, 2, 3], voting: [] }, 'failed');
  expect(synchronizer.findRemovalBlocker([1, 3, 4])).toContain("the leader's registers are not running");
  expect(synchronizer.findRemovalBlocker([2, 3, 4])).toBeNull();
  vi.advanceTimersByTime(60_000);
  expect(synchronizer.findRemovalBlocker([1, 3, 4])).toBeNull();
});
