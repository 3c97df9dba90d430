import { describe, expect, it } from 'vitest';
import { encodeConfiguration, initialConfiguration, RESERVED_FOR_VOTER } from './configuration.ts';
import { applyEpochChange, encodeEpochChange, initialMembership, type Membership } from './epochs.ts';
import type { Configuration, ConfiguredMember } from './replica.ts';

const initialMembers = [1, 2, 3];

function makeConfiguration(
  voters: readonly number[],
  overrides: Partial<Record<number, Partial<ConfiguredMember>>> = {},
) {
  const base = initialConfiguration([...voters, ...Object.keys(overrides).map(Number)]);
  const members = base.members.map((member) => {
    return { ...member, directory: initialMembers.includes(member.id) ? 0 : 7, ...overrides[member.id] };
  });
  return { ...base, members };
}

function advanceEpoch(current: Membership | null, configuration: Configuration, caughtUpVoters = [1, 2, 3], epoch = 0) {
  return applyEpochChange(
    current,
    encodeEpochChange({ epoch, first: initialMembers, voting: caughtUpVoters }),
    encodeConfiguration(configuration),
  );
}

describe('the epoch-numbered membership that is derived from the cluster configuration', () => {
  it('adopts the configuration’s members, including learners but not reserved IDs (K23)', () => {
    const configuration = makeConfiguration([2, 3], {
      4: { votes: false },
      5: { votes: false, directory: RESERVED_FOR_VOTER },
    });
    expect(advanceEpoch(null, configuration)).toEqual({
      epoch: 1,
      first: initialMembers,
      members: [2, 3, 4],
      voters: [2, 3],
      before: [1, 2, 3],
    });
  });

  it('promotes one voter per epoch (K23)', () => {
    const fiveVoters = makeConfiguration([1, 2, 3, 4, 5]);
    const next = advanceEpoch(null, fiveVoters);
    expect(next).toMatchObject({ epoch: 1, members: [1, 2, 3, 4, 5], voters: [1, 2, 3, 4] });
    expect(advanceEpoch(next, fiveVoters, [1, 2, 3], 1)).toMatchObject({ epoch: 2, voters: [1, 2, 3, 4, 5] });
  });

  it('ignores a proposal from an earlier epoch (K23)', () => {
    const current = { ...initialMembership(initialMembers), epoch: 1 };
    expect(advanceEpoch(current, makeConfiguration([2, 3]))).toBe(current);
  });

  it('ignores a proposal with different initial members (K23)', () => {
    const command = encodeEpochChange({ epoch: 0, first: [1], voting: [1] });
    expect(applyEpochChange(null, command, encodeConfiguration(makeConfiguration([1, 2])))).toBeNull();
  });

  it('does not advance while the configuration is joint or unchanged (K23)', () => {
    expect(advanceEpoch(null, { ...makeConfiguration([2, 3]), joint: true })).toBeNull();
    expect(advanceEpoch(null, makeConfiguration([1, 2, 3]))).toBeNull();
  });

  it('does not advance if too few caught-up voters would remain (K23)', () => {
    expect(advanceEpoch(null, makeConfiguration([3, 4, 5]))).toBeNull();
    expect(advanceEpoch(null, makeConfiguration([2, 3, 4]), [1, 2])).toBeNull();
    expect(advanceEpoch(null, makeConfiguration([2, 3, 4]), [2, 3])).toMatchObject({ voters: [2, 3, 4] });
  });
});
