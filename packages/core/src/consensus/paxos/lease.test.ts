import { describe, expect, it } from 'vitest';
import { PaxosHarness } from '../../../test/consensus/paxos/paxos-harness.ts';
import {
  ELECTION_US,
  effectsOfType,
  entry,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';

/** Returns the leader of a three-member cluster, after member 2 has acknowledged the latest heartbeat round. */
function leaderWithLease(): PaxosHarness {
  const leader = new PaxosHarness({ leaseReads: true }).leadAndCommit();
  leader.advanceClock(HEARTBEAT_US);
  leader.receiveAck(2);
  return leader;
}

describe('lease reads', () => {
  it('are off by default, so each read needs a heartbeat round', () => {
    const leader = new PaxosHarness().leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(1), 'readReady')).toEqual([]);
  });

  it('a leader serves reads immediately if a majority has just acknowledged a round (PI17)', () => {
    const leader = leaderWithLease();
    const effects = leader.read(1);
    expect(effectsOfType(effects, 'readReady')).toMatchObject([{ id: 1, index: leader.commitIndex }]);
    expect(filterSendEffects(effects, 'accept')).toEqual([]);
  });

  it('a lease lasts 0.9 election timeouts from sending the heartbeat, not from its ack (R10, PI17)', () => {
    const leader = new PaxosHarness({ leaseReads: true }).leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.nowUs += ELECTION_US * 0.9 - 1;
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(1), 'readReady')).toHaveLength(1);
    leader.nowUs += 1;
    expect(effectsOfType(leader.read(2), 'readReady')).toEqual([]);
  });

  it('a leader that starts a leadership transfer gives up its lease for the rest of the ballot (R25, PI17)', () => {
    const leader = leaderWithLease();
    leader.step({ type: 'control', command: { type: 'transferLeadership', to: 2 } });
    expect(effectsOfType(leader.read(1), 'readReady')).toEqual([]);
    leader.advanceClock(HEARTBEAT_US);
    leader.receiveAck(2);
    leader.receiveAck(2);
    expect(effectsOfType(leader.read(2), 'readReady')).toEqual([]);
  });
});

describe('a member that granted a lease', () => {
  const grantsPromise = (member: PaxosHarness, ballot: number, transferBallot = 0) =>
    filterSendEffects(member.prepare(3, ballot, 1, transferBallot), 'promise').length > 0;

  it('makes no promise to another candidate for an election timeout, even after a restart (R25, PI17)', () => {
    const restarted = new PaxosHarness({ leaseReads: true, recovered: { term: 2 } });
    restarted.nowUs = ELECTION_US - 1;
    expect(grantsPromise(restarted, 6)).toBe(false);
    restarted.nowUs = ELECTION_US;
    expect(grantsPromise(restarted, 6)).toBe(true);
  });

  it('does not treat a broken connection as the end of the lease (PI17)', () => {
    const member = new PaxosHarness({ leaseReads: true });
    member.accept(2, 2, [entry(1, 2)]);
    member.step({ type: 'unreachable', peer: 2 });
    expect(grantsPromise(member, 6)).toBe(false);
    expect(filterSendEffects(member.advanceClock(ELECTION_US - 1), 'prepare')).toEqual([]);
  });

  it('grants a promise to a transfer target only if the current leader started the transfer (R25, PI17)', () => {
    const member = new PaxosHarness({ leaseReads: true });
    member.accept(2, 5, [entry(1, 5)]);
    expect(grantsPromise(member, 6, 4)).toBe(false);
    expect(grantsPromise(member, 6, 5)).toBe(true);
  });
});
