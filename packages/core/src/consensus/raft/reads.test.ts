import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  ELECTION_US,
  effectsOfType,
  entry,
  filterSendEffects,
  PROPOSAL_TIMEOUT_US,
} from '../../../test/consensus/replica-harness.ts';
import { LOG_END_BATCH } from '../reads.ts';
import { RAFT_RULES, type RaftRules } from './index.ts';

describe('a linearizable read', () => {
  it('is answered only after the leader has committed an entry of its own term (R8, RI11)', () => {
    const leaderAfterAcks = (rules: Partial<RaftRules>): RaftHarness => {
      const leader = new RaftHarness({ log: [1, 1], rules }).becomeLeader();
      leader.read(1);
      leader.receiveAck(2, 0);
      leader.receiveAck(3, 0);
      return leader;
    };
    const leader = leaderAfterAcks({});
    expect(effectsOfType(leader.effects, 'readReady')).toEqual([]);
    expect(effectsOfType(leaderAfterAcks({ mayServeReads: () => true }).effects, 'readReady')).toEqual([
      { type: 'readReady', id: 1, index: 0 },
    ]);
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.receiveAck(2);
    expect(effectsOfType(leader.effects, 'readReady')).toEqual([{ type: 'readReady', id: 1, index: 3 }]);
  });

  it('is never answered by an isolated leader, and fails with NoLeader (R9, RI12)', () => {
    const isolatedLeader = (majority: RaftRules['majority']): RaftHarness => {
      const leader = new RaftHarness({ rules: { majority } }).leadAndCommit();
      leader.read(1);
      for (let us = 0; us < PROPOSAL_TIMEOUT_US; us += ELECTION_US) leader.advanceClock(ELECTION_US);
      return leader;
    };
    const leader = isolatedLeader(RAFT_RULES.majority);
    expect(effectsOfType(leader.effects, 'readReady')).toEqual([]);
    expect(effectsOfType(leader.effects, 'rejected')).toEqual([{ type: 'rejected', id: 1, reason: 'NoLeader' }]);
    expect(effectsOfType(isolatedLeader(() => 1).effects, 'readReady')).toHaveLength(1);
  });

  it.each([
    [3, 1],
    [4, 2],
    [5, 2],
  ])('needs a majority including the leader: %i members need %i heartbeat acks (R9, RI12)', (members, acks) => {
    const leader = new RaftHarness({ members }).leadAndCommit();
    leader.read(1);
    for (let peer = 2; peer <= acks + 1; peer++) {
      expect(effectsOfType(leader.effects, 'readReady')).toEqual([]);
      leader.receiveAck(peer);
      // A second reply from the same peer does not count.
      if (peer <= acks) leader.receiveAck(peer);
    }
    expect(effectsOfType(leader.effects, 'readReady')).toHaveLength(1);
  });

  it('is not confirmed by replies to a heartbeat round that began before the read arrived (R9, RI12)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.read(1);
    leader.read(2);
    leader.receiveAck(2);
    const { term, lastIndex: matchIndex } = leader.status();
    expect(effectsOfType(leader.effects, 'readReady').map((ready) => ready.id)).toEqual([1]);
    leader.receive(3, { type: 'appended', term, round: 1, matchIndex });
    expect(effectsOfType(leader.effects, 'readReady').map((ready) => ready.id)).toEqual([1]);
    leader.receiveAck(3);
    expect(effectsOfType(leader.effects, 'readReady').map((ready) => ready.id)).toEqual([1, 2]);
  });

  it('on a follower, accepts only a read index with matching incarnation and batch numbers (R8, RI11)', () => {
    const follower = new RaftHarness({ term: 1 });
    follower.receiveAppend(2);
    const [request] = filterSendEffects(follower.read(7), 'readIndex', 2);
    expect(request?.message).toMatchObject({ boot: 1, batch: 1 });
    follower.receive(2, { type: 'readIndexReply', boot: 0, batch: 1, index: 4 });
    follower.receive(2, { type: 'readIndexReply', boot: 1, batch: 2, index: 4 });
    expect(effectsOfType(follower.effects, 'readReady')).toEqual([]);
    follower.receive(2, { type: 'readIndexReply', boot: 1, batch: 1, index: 5 });
    expect(effectsOfType(follower.effects, 'readReady')).toEqual([{ type: 'readReady', id: 7, index: 5 }]);
  });

  it('is not released by the reply about the end of the log, whether it was sent or not (RI11)', () => {
    const follower = new RaftHarness({ term: 1 });
    const logEnd = { type: 'readIndexReply', boot: 1, batch: LOG_END_BATCH, index: 4 } as const;
    expect(filterSendEffects(follower.read(7), 'readIndex')).toEqual([]);
    follower.receive(2, logEnd);
    follower.receiveAppend(2);
    expect(follower.sentMessages('readIndex', 2)).toHaveLength(1);
    follower.receive(2, logEnd);
    expect(effectsOfType(follower.effects, 'readReady')).toEqual([]);
  });

  it.each([
    [1, [7]],
    [2, [7]],
    [3, [7, 8]],
  ])('after a retransmission, reply %i releases the reads that began before its request (RI11)', (batch, ids) => {
    const follower = new RaftHarness({ term: 1 });
    follower.receiveAppend(2);
    follower.read(7);
    for (let half = 1; half <= 2; half++) {
      follower.advanceClock(ELECTION_US / 2);
      follower.receiveAppend(2);
    }
    follower.read(8);
    expect(follower.sentMessages('readIndex', 2)).toMatchObject([{ batch: 1 }, { batch: 2 }, { batch: 3 }]);
    follower.receive(2, { type: 'readIndexReply', boot: 1, batch, index: 5 });
    expect(effectsOfType(follower.effects, 'readReady').map(({ id }) => id)).toEqual(ids);
  });

  it('is confirmed by a quorum even when a follower requests it (R9, RI12)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.receive(3, { type: 'readIndex', boot: 6, batch: 9 });
    expect(leader.sentMessages('readIndexReply')).toEqual([]);
    leader.receiveAck(2);
    expect(leader.sentMessages('readIndexReply', 3)).toEqual([{ type: 'readIndexReply', boot: 6, batch: 9, index: 1 }]);
  });
});

describe('a proposal', () => {
  it('fails with Unknown if the leader disappears after receiving it (R21, R23, RI13)', () => {
    const follower = new RaftHarness({ term: 1 });
    follower.receiveAppend(2);
    expect(filterSendEffects(follower.propose(1), 'forward', 2)).toHaveLength(1);
    expect(effectsOfType(follower.advanceClock(PROPOSAL_TIMEOUT_US - 1), 'rejected')).toEqual([]);
    expect(effectsOfType(follower.advanceClock(1), 'rejected')).toEqual([
      { type: 'rejected', id: 1, reason: 'Unknown' },
    ]);
  });

  it('fails with Unknown if it is in the log of a deposed leader (R21, R23, RI13)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.propose(1);
    leader.receiveAppend(2, { term: leader.term + 1 });
    expect(effectsOfType(leader.advanceClock(PROPOSAL_TIMEOUT_US), 'rejected')).toEqual([
      { type: 'rejected', id: 1, reason: 'Unknown' },
    ]);
  });

  it('fails with Unknown if it commits but a stalled disk prevents applying it (R23, RI13)', () => {
    const followerWithCommit = (): RaftHarness => {
      const follower = new RaftHarness({ term: 1 });
      follower.receiveAppend(2);
      follower.propose(1);
      const origin = { member: 1, boot: 1, sequence: 1, acknowledgedThrough: 0 };
      follower.receiveAppend(2, { entries: [{ ...entry(1, 1, 'command 1'), origin }], commitIndex: 1 });
      return follower;
    };
    expect(effectsOfType(followerWithCommit().advanceClock(PROPOSAL_TIMEOUT_US), 'rejected')).toEqual([
      { type: 'rejected', id: 1, reason: 'Unknown' },
    ]);
    const healthyFollower = followerWithCommit();
    healthyFollower.confirmPersisted();
    healthyFollower.step({ type: 'applied', index: 1 });
    expect(effectsOfType(healthyFollower.advanceClock(PROPOSAL_TIMEOUT_US), 'rejected')).toEqual([]);
  });

  it('fails with NoLeader if never sent, so the client knows that it had no effect (R23, RI13)', () => {
    const isolatedMember = new RaftHarness();
    expect(isolatedMember.propose(1)).toEqual([]);
    expect(effectsOfType(isolatedMember.advanceClock(PROPOSAL_TIMEOUT_US), 'rejected')).toEqual([
      { type: 'rejected', id: 1, reason: 'NoLeader' },
    ]);
    expect(isolatedMember.sentMessages('forward')).toEqual([]);
  });

  it('is resent to the next leader with the same sequence number (R27, RI14)', () => {
    const follower = new RaftHarness({ term: 1 });
    follower.receiveAppend(2);
    follower.propose(1);
    follower.receiveAppend(3, { term: 2 });
    const forwards = filterSendEffects(follower.effects, 'forward');
    expect(forwards.map((send) => send.to)).toEqual([2, 3]);
    expect(forwards.map((send) => send.message.proposals[0]?.origin.sequence)).toEqual([1, 1]);
  });
});
