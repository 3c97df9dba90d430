import { describe, expect, it } from 'vitest';
import { PaxosHarness } from '../../test/consensus/paxos/paxos-harness.ts';
import { RaftHarness } from '../../test/consensus/raft/raft-harness.ts';
import { ELECTION_US, effectsOfType, filterSendEffects, HEARTBEAT_US } from '../../test/consensus/replica-harness.ts';

const LARGE_COMMAND = 'x'.repeat(200_000);
const HEARTBEATS_PER_ELECTION = ELECTION_US / HEARTBEAT_US;

/** Calls `heartbeat` once per heartbeat interval for two election timeouts, and returns the sum of the results. */
function sumOverHeartbeats(heartbeat: () => number): number {
  return Array.from({ length: 2 * HEARTBEATS_PER_ELECTION }, heartbeat).reduce((sum, count) => sum + count);
}

describe('large data that a peer has not acknowledged', () => {
  it('is omitted from retransmitted Raft probes, and sent once the peer responds', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.propose(1, LARGE_COMMAND);
    leader.confirmPersisted();
    const conflict = {
      type: 'conflict',
      term: leader.term,
      round: 0,
      previousIndex: 2,
      hintTerm: 0,
      hintIndex: 2,
    } as const;
    expect(filterSendEffects(leader.receive(3, conflict), 'append', 3)[0]?.message.entries).toHaveLength(1);
    const retransmittedCount = sumOverHeartbeats(() => {
      leader.receiveAck(2);
      return filterSendEffects(leader.advanceClock(HEARTBEAT_US), 'append', 3).flatMap(({ message }) => message.entries)
        .length;
    });
    expect(retransmittedCount).toBe(0);
    expect(filterSendEffects(leader.receiveAck(3, 1), 'append', 3)[0]?.message.entries).toHaveLength(1);
  });

  it('is retransmitted by a Paxos leader only while the peer responds', () => {
    const leader = new PaxosHarness().leadAndCommit();
    const ackedIndex = leader.lastIndex;
    leader.propose(1, LARGE_COMMAND);
    leader.confirmPersisted();
    const heartbeat = (): number => {
      leader.receiveAck(2);
      return filterSendEffects(leader.advanceClock(HEARTBEAT_US), 'accept', 3).flatMap(({ message }) => message.entries)
        .length;
    };
    expect(sumOverHeartbeats(heartbeat)).toBe(0);
    const heartbeatWithResponse = (): number => {
      leader.receiveAck(3, ackedIndex);
      return heartbeat();
    };
    expect(sumOverHeartbeats(heartbeatWithResponse)).toBeGreaterThan(0);
  });

  it('is reread from the snapshot for retransmission only while the peer responds', () => {
    const leader = new RaftHarness({ snapshotIndex: 4, entries: [], term: 1 }).becomeLeader();
    const { term } = leader;
    leader.confirmPersisted();
    leader.receive(3, { type: 'conflict', term, round: 0, previousIndex: 4, hintTerm: 0, hintIndex: 1 });
    const data = new Uint8Array(256 * 1024);
    leader.step({ type: 'snapshotRead', to: 3, index: 4, term: 1, offset: 0, data, sizeBytes: 10_000_000 });
    const heartbeat = (): number => {
      leader.receiveAck(2);
      return effectsOfType(leader.advanceClock(HEARTBEAT_US), 'readSnapshot').length;
    };
    expect(sumOverHeartbeats(heartbeat)).toBe(0);
    const heartbeatWithResponse = (): number => {
      leader.receiveAck(3, 0);
      return heartbeat();
    };
    expect(sumOverHeartbeats(heartbeatWithResponse)).toBeGreaterThan(0);
  });
});
