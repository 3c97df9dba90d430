import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';
import { Raft, type RaftTiming } from './index.ts';

/**
 * Returns whether an isolated follower starts campaigning exactly at `atUs`. The random source is fixed at `fraction`
 * of its range.
 */
function campaignsAt(atUs: number, timing: Partial<RaftTiming>, fraction: number): boolean {
  const random = { below: (_: number, bound: number) => Math.floor(bound * fraction) };
  const options = { member: 1, directory: directoryIdOf(1), members: [1, 2, 3], random, timing };
  const raft = new Raft(options, { put: () => {} });
  const log = { boot: 1, term: 0, votedFor: 0, snapshotIndex: 0, snapshotTerm: 0, snapshotFile: '', entries: [] };
  const directories = new Map([1, 2, 3].map((member) => [member, directoryIdOf(member)]));
  raft.step(0, {
    type: 'start',
    recovered: { ...log, directories, registered: true },
    configuration: new Uint8Array(0),
  });
  raft.step(atUs - 1, { type: 'tick' });
  const roleBefore = raft.status().role;
  raft.step(atUs, { type: 'tick' });
  return roleBefore === 'follower' && raft.status().role === 'precandidate';
}

describe('an election timeout', () => {
  it('is by default a random value between 1× and 2× electionTimeoutUs', () => {
    expect(campaignsAt(1_000, { electionTimeoutUs: 1_000 }, 0)).toBe(true);
    expect(campaignsAt(1_999, { electionTimeoutUs: 1_000 }, 0.999)).toBe(true);
  });

  it('is random within the configured spread, and constant with a spread of 0', () => {
    const spread = { electionTimeoutUs: 150_000, electionSpreadUs: 5_000 };
    expect(campaignsAt(150_000, spread, 0)).toBe(true);
    expect(campaignsAt(152_500, spread, 0.5)).toBe(true);
    expect(campaignsAt(150_000, { electionTimeoutUs: 150_000, electionSpreadUs: 0 }, 0.5)).toBe(true);
  });
});

describe('a member whose election timeout has expired', () => {
  it('requests pre-votes first, or increments its term immediately (§5.2) if pre-vote is off', () => {
    const expireElectionTimer = (member: RaftHarness): [boolean | undefined, string, number] => {
      const [request] = filterSendEffects(member.advanceClock(ELECTION_US), 'requestVote', 2);
      return [request?.message.preVote, member.role, member.term];
    };
    expect(expireElectionTimer(new RaftHarness())).toEqual([true, 'precandidate', 0]);
    expect(expireElectionTimer(new RaftHarness({ rules: { asksFirst: () => false } }))).toEqual([
      false,
      'candidate',
      1,
    ]);
  });
});

describe('a member that has just registered its data directory', () => {
  const createRegisteredMember = (
    options: { readonly term?: number; readonly leaseReads?: boolean } = {},
  ): RaftHarness => {
    const member = new RaftHarness({ registered: false, directories: new Map(), ...options });
    for (const peer of [2, 3]) member.receive(peer, { type: 'registered', directory: directoryIdOf(1) });
    member.advanceClock(HEARTBEAT_US);
    member.confirmPersisted();
    return member;
  };

  it('campaigns within one heartbeat in a new cluster, but waits for a leader in an existing one', () => {
    const inNewCluster = createRegisteredMember();
    expect(inNewCluster.role).toBe('follower');
    inNewCluster.advanceClock(HEARTBEAT_US);
    expect(inNewCluster.role).toBe('precandidate');
    const inExistingCluster = createRegisteredMember({ term: 3 });
    inExistingCluster.advanceClock(HEARTBEAT_US);
    expect(inExistingCluster.role).toBe('follower');
  });

  it('waits a full election timeout if lease reads are on, because members that just started do not vote', () => {
    const member = createRegisteredMember({ leaseReads: true });
    member.advanceClock(HEARTBEAT_US);
    expect(member.role).toBe('follower');
    member.advanceClock(ELECTION_US);
    expect(member.role).toBe('precandidate');
  });
});
