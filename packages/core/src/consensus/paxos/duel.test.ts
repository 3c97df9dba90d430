import { describe, expect, it } from 'vitest';
import { PaxosHarness } from '../../../test/consensus/paxos/paxos-harness.ts';
import { ELECTION_US, entry, filterSendEffects } from '../../../test/consensus/replica-harness.ts';

describe('duelling candidates', () => {
  it('the candidate with the lower ballot backs off for an election timeout (M7, PI12)', () => {
    const candidate = new PaxosHarness();
    candidate.advanceClock(ELECTION_US);
    const effects = candidate.receive(2, { type: 'preempted', ballot: 2, leader: 0 });
    expect([candidate.role, filterSendEffects(effects, 'prepare').length]).toEqual(['follower', 0]);
    candidate.advanceClock(ELECTION_US - 1);
    expect(candidate.role).toBe('follower');
    candidate.advanceClock(1);
    expect(candidate.sentMessages('prepare').at(-1)?.ballot).toBe(4);
    const mutant = new PaxosHarness({ rules: { backOffUs: () => 0 } });
    mutant.advanceClock(ELECTION_US);
    mutant.receive(2, { type: 'preempted', ballot: 2, leader: 0 });
    expect(filterSendEffects(mutant.advanceClock(0), 'prepare')).toHaveLength(2);
  });

  it('a candidate pre-empts a lower ballot even before promising its own (M7, PI12)', () => {
    const candidate = new PaxosHarness({ member: 2 });
    candidate.advanceClock(ELECTION_US);
    expect(filterSendEffects(candidate.prepare(1, 1), 'preempted')[0]?.message).toEqual({
      type: 'preempted',
      ballot: 2,
      leader: 0,
    });
    expect(candidate.role).toBe('candidate');
    expect(filterSendEffects(candidate.prepare(3, 3), 'promise')).toHaveLength(1);
    expect(candidate.role).toBe('follower');
  });
});

describe('a member with a live leader', () => {
  it('ignores other candidates, unless the leader itself asked them to campaign (M7, R12, PI12)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, []);
    expect(member.prepare(3, 6)).toEqual([]);
    expect(member.ballot).toBe(2);
    expect(filterSendEffects(member.prepare(3, 6, 1, 1), 'promise')).toHaveLength(1);
  });

  it('sends a promise if its current leader prepares a higher ballot (M7, PI12)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, []);
    expect(filterSendEffects(member.prepare(2, 5), 'promise')).toHaveLength(1);
  });
});

describe('a leader that is pre-empted', () => {
  it('campaigns immediately with a higher ballot if nobody else leads, and otherwise backs off (M7, PI12)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    const effects = leader.receive(3, { type: 'preempted', ballot: 3, leader: 0 });
    expect(filterSendEffects(effects, 'prepare', 2)[0]?.message.ballot).toBe(4);
    const supersededLeader = new PaxosHarness().leadAndCommit();
    expect(
      filterSendEffects(supersededLeader.receive(3, { type: 'preempted', ballot: 3, leader: 3 }), 'prepare'),
    ).toEqual([]);
    expect(supersededLeader.role).toBe('follower');
  });

  it('ignores `preempted` messages that name its own ballot or a lower one (M7, PI12)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    leader.receive(3, { type: 'preempted', ballot: leader.ballot, leader: 0 });
    expect(leader.role).toBe('leader');
  });

  it('keeps leading until its transfer target prepares a higher ballot (R22)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    const effects = leader.step({ type: 'control', command: { type: 'transferLeadership', to: 2 } });
    expect(filterSendEffects(effects, 'takeOver', 2)).toHaveLength(1);
    leader.propose(1);
    expect(leader.sentMessages('accept', 3).at(-1)?.entries).toHaveLength(1);
    expect(filterSendEffects(leader.prepare(2, 5, 1, 1), 'promise')[0]?.message.accepted).toHaveLength(2);
    expect(leader.role).toBe('follower');
    const target = new PaxosHarness({ member: 2 });
    target.accept(1, 1, [entry(1, 1)]);
    expect(
      filterSendEffects(target.receive(1, { type: 'takeOver', ballot: 1 }), 'prepare', 3)[0]?.message.handover,
    ).toBe(1);
  });
});

describe('a leadership transfer', () => {
  const startTransfer = (): PaxosHarness => {
    const target = new PaxosHarness({ member: 2 });
    target.accept(1, 1, [entry(1, 1)]);
    target.receive(1, { type: 'takeOver', ballot: 1 });
    return target;
  };

  it('does not end when late messages of the old leader arrive (R22, PI12)', () => {
    const target = startTransfer();
    expect(target.accept(1, 1, [entry(2, 1)])).toEqual([]);
    target.promise(3);
    target.confirmPersisted();
    expect(target.role).toBe('leader');
  });

  it('is abandoned after an election timeout, and the target follows the old leader again (R22)', () => {
    const target = startTransfer();
    target.advanceClock(ELECTION_US);
    expect(target.role).toBe('follower');
    expect(filterSendEffects(target.accept(1, 1, [entry(2, 1)]), 'accepted')).toHaveLength(1);
  });

  it('is not undone if the old leader learns of the higher ballot before the prepare arrives (R22, PI12)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    leader.step({ type: 'control', command: { type: 'transferLeadership', to: 2 } });
    expect(filterSendEffects(leader.receive(3, { type: 'preempted', ballot: 2, leader: 0 }), 'prepare')).toEqual([]);
    expect(filterSendEffects(leader.prepare(2, 2, 1, 1), 'promise')).toHaveLength(1);
  });
});
