import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  ELECTION_US,
  effectsOfType,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';

/** Returns the leader of a three-member cluster, after member 2 has acknowledged its latest heartbeat round. */
function leaderWithLease(): RaftHarness {
  const leader = new RaftHarness({ leaseReads: true }).leadAndCommit();
  leader.advanceClock(HEARTBEAT_US);
  leader.receiveAck(2);
  return leader;
}

describe('lease reads', () => {
  it('are off by default, so each read needs a heartbeat round', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(1), 'readReady')).toEqual([]);
  });

  it('a leader serves reads immediately if a majority has just acknowledged a round (RI30)', () => {
    const leader = leaderWithLease();
    const effects = leader.read(1);
    expect(effectsOfType(effects, 'readReady')).toMatchObject([{ id: 1, index: leader.commitIndex }]);
    expect(filterSendEffects(effects, 'append')).toEqual([]);
  });

  it('a lease lasts 0.9 election timeouts from sending the heartbeat, not from its ack (R10, RI30)', () => {
    const leader = new RaftHarness({ leaseReads: true }).leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.nowUs += ELECTION_US * 0.9 - 1;
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(1), 'readReady')).toHaveLength(1);
    leader.nowUs += 1;
    expect(effectsOfType(leader.read(2), 'readReady')).toEqual([]);
  });

  it('a leader that has asked another member to campaign has no lease for the rest of its term (R25, RI30)', () => {
    const leader = leaderWithLease();
    leader.receiveAck(3);
    leader.step({ type: 'control', command: { type: 'transferLeadership', to: 2 } });
    expect(leader.sentMessages('timeoutNow')).toHaveLength(1);
    expect(effectsOfType(leader.read(1), 'readReady')).toEqual([]);
    leader.advanceClock(ELECTION_US - 1);
    leader.receiveAck(2);
    leader.advanceClock(HEARTBEAT_US);
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(2), 'readReady')).toEqual([]);
  });

  it('a member grants no vote for an election timeout after it starts (R25, RI30)', () => {
    const voteRequest = {
      type: 'requestVote',
      term: 9,
      preVote: true,
      transfer: false,
      lastLogIndex: 9,
      lastLogTerm: 9,
    } as const;
    const member = new RaftHarness({ leaseReads: true });
    member.nowUs = ELECTION_US - 1;
    expect(filterSendEffects(member.receive(2, voteRequest), 'voteReply')[0]?.message.granted).toBe(false);
    member.nowUs = ELECTION_US;
    expect(filterSendEffects(member.receive(2, voteRequest), 'voteReply')[0]?.message.granted).toBe(true);
  });

  it('a member grants no vote for an election timeout after a heartbeat, even in a later term (R25, RI30)', () => {
    const voter = new RaftHarness({ leaseReads: true, term: 3 });
    voter.nowUs = ELECTION_US;
    voter.receiveAppend(2, { round: 1 });
    // The voter learns of member 3's later term from a delayed rejection of its own pre-vote.
    voter.receive(3, { type: 'voteReply', term: 7, preVote: true, granted: false });
    const isGranted = (preVote: boolean) => {
      const request = { type: 'requestVote', transfer: false, lastLogIndex: 9, lastLogTerm: 9 } as const;
      const effects = voter.receive(3, { ...request, preVote, term: preVote ? 8 : 7 });
      return filterSendEffects(effects, 'voteReply')[0]?.message.granted ?? false;
    };
    voter.nowUs += ELECTION_US - 1;
    expect([isGranted(true), isGranted(false)]).toEqual([false, false]);
    voter.nowUs += 1;
    expect([isGranted(true), isGranted(false)]).toEqual([true, true]);
  });
});

describe('the reluctance option', () => {
  it('delays a member’s campaign by half an election timeout per unit', () => {
    const [eager, reluctant] = [new RaftHarness(), new RaftHarness({ reluctance: 2 })];
    expect(eager.campaign()).not.toEqual([]);
    expect(filterSendEffects(reluctant.campaign(), 'requestVote')).toEqual([]);
    expect(filterSendEffects(reluctant.campaign(), 'requestVote')).not.toEqual([]);
  });
});
