import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  filterPersistEffects,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';
import { SimulatedCluster } from '../../verification/index.ts';
import { FAST_TIMING } from '../../verification/protocols/store/types.ts';

/** A binding maps a member ID to the ID of that member's data directory. Peers record it during registration. */
const NO_BINDINGS = new Map<number, number>();

describe('a member with a new data directory', () => {
  it('sends nothing but registration requests until enough peers persist its binding (R26, RI20)', () => {
    const newMember = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    for (let i = 0; i < 50; i++) newMember.advanceClock(HEARTBEAT_US);
    expect(new Set(effectsOfType(newMember.effects, 'send').map((send) => send.message.type))).toEqual(
      new Set(['register']),
    );
    expect(newMember.status()).toMatchObject({ role: 'follower', term: 0 });
    const request = { type: 'requestVote', term: 5, preVote: false, transfer: false } as const;
    expect(newMember.receive(2, { ...request, lastLogIndex: 9, lastLogTerm: 4 })).toEqual([]);

    newMember.receive(2, { type: 'registered', directory: directoryIdOf(1) });
    newMember.advanceClock(HEARTBEAT_US);
    expect(filterPersistEffects(newMember.effects, 'registered')).toEqual([]);
    newMember.receive(3, { type: 'registered', directory: directoryIdOf(1) });
    newMember.advanceClock(HEARTBEAT_US);
    expect(filterPersistEffects(newMember.effects, 'registered')).toHaveLength(1);
    newMember.campaign();
    expect(newMember.role).toBe('follower');
    newMember.confirmPersisted();
    newMember.campaign();
    expect(newMember.role).toBe('precandidate');
  });

  it('is registered as soon as the last required peer replies, without waiting for a timeout', () => {
    const newMember = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    newMember.receive(2, { type: 'registered', directory: directoryIdOf(1) });
    const effects = newMember.receive(3, { type: 'registered', directory: directoryIdOf(1) });
    expect(filterPersistEffects(effects, 'registered')).toHaveLength(1);
  });

  it('waits for all connected peers to register it, but not for unreachable peers (RI37)', () => {
    let connectedPeers = [5];
    const newMember = new RaftHarness({
      members: 5,
      registered: false,
      directories: NO_BINDINGS,
      isConnectedTo: (peer) => connectedPeers.includes(peer),
    });
    const countRegistrations = (): number => filterPersistEffects(newMember.effects, 'registered').length;
    newMember.advanceClock(HEARTBEAT_US);
    for (const peer of [2, 3, 4]) newMember.receive(peer, { type: 'registered', directory: directoryIdOf(1) });
    newMember.advanceClock(10 * ELECTION_US);
    expect(countRegistrations(), 'member 5 is still connected').toBe(0);
    connectedPeers = [];
    newMember.advanceClock(HEARTBEAT_US);
    expect(countRegistrations()).toBe(1);

    const waitingMember = new RaftHarness({ members: 5, registered: false, directories: NO_BINDINGS });
    for (const peer of [2, 3, 4]) waitingMember.receive(peer, { type: 'registered', directory: directoryIdOf(1) });
    waitingMember.advanceClock(ELECTION_US);
    expect(filterPersistEffects(waitingMember.effects, 'registered'), 'member 5 may still start').toEqual([]);
    expect(
      filterPersistEffects(waitingMember.receive(5, { type: 'registered', directory: directoryIdOf(1) }), 'registered'),
    ).toHaveLength(1);
  });

  it('immediately sends one registration request to a peer that has just started', () => {
    const newMember = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    expect(filterSendEffects(newMember.receive(2, { type: 'register' }), 'register', 2)).toHaveLength(1);
    expect(filterSendEffects(newMember.receive(2, { type: 'register' }), 'register')).toEqual([]);
  });

  it('has its binding persisted by a peer, which then rejects other directories for its ID (R26, RI20)', () => {
    const member = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    const register = (directory: number) =>
      member.step({ type: 'receive', from: 2, directory, message: { type: 'register' } });
    const firstEffects = register(7);
    const [binding] = filterPersistEffects(firstEffects, 'directory');
    expect(binding?.record).toEqual({ type: 'directory', member: 2, directory: 7 });
    expect(filterSendEffects(firstEffects, 'registered', 2).map((send) => send.after)).toEqual([binding?.mark]);
    expect(filterSendEffects(register(8), 'refused', 2)).toHaveLength(1);
    expect(filterPersistEffects(register(7), 'directory')).toEqual([]);
    expect(filterSendEffects(register(7), 'registered', 2)).toHaveLength(1);
  });

  it('is rejected if its ID is bound to another directory, even if it skips registration (R26, RI20)', () => {
    const voter = new RaftHarness({ term: 4 });
    const fields = { term: 5, preVote: false, transfer: false, lastLogIndex: 9, lastLogTerm: 4 };
    const request = { type: 'requestVote', ...fields } as const;
    const requestVoteFrom = (directory: number) =>
      voter.step({ type: 'receive', from: 2, directory, message: request });
    expect(effectsOfType(requestVoteFrom(999), 'send').map((send) => send.message)).toEqual([
      { type: 'refused', directory: 999 },
    ]);
    expect(voter.term).toBe(4);
    const rejection = { type: 'refused', directory: directoryIdOf(1) } as const;
    expect(
      voter.step({ type: 'receive', from: 2, directory: 999, message: rejection }),
      'rejections get no reply',
    ).toEqual([]);
    const joiner = new RaftHarness({ members: 0 });
    expect(effectsOfType(joiner.receive(2, rejection), 'stop').map(({ code }) => code)).toEqual(['DirectoryReplaced']);
    expect(filterSendEffects(requestVoteFrom(directoryIdOf(2)), 'voteReply')[0]?.message.granted).toBe(true);
  });

  it('is ignored until its directory is bound, because it may be a wiped initial member (R26, RI20)', () => {
    const voter = new RaftHarness({ members: 5, directories: NO_BINDINGS });
    const request = { type: 'requestVote', term: 5, preVote: false, transfer: false } as const;
    expect(voter.receive(2, { ...request, lastLogIndex: 9, lastLogTerm: 4 })).toEqual([]);
    voter.receive(2, { type: 'register' });
    expect(
      filterSendEffects(voter.receive(2, { ...request, lastLogIndex: 9, lastLogTerm: 4 }), 'voteReply'),
    ).toHaveLength(1);
  });

  it('grants no vote if it joins without a log, because it may be a wiped initial member (R26, RI20)', () => {
    const request = { type: 'requestVote', term: 5, transfer: false, lastLogIndex: 9, lastLogTerm: 4 } as const;
    const emptyJoiner = new RaftHarness({ members: 0 });
    for (const preVote of [true, false]) expect(emptyJoiner.receive(2, { ...request, preVote })).toEqual([]);
    const joinerWithLog = new RaftHarness({ members: 0, log: [1] });
    expect(
      filterSendEffects(joinerWithLog.receive(2, { ...request, preVote: false }), 'voteReply')[0]?.message.granted,
    ).toBe(true);
  });

  it('stops with DirectoryReplaced if it is rejected before it is registered (R26, RI20)', () => {
    const wipedMember = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    const [stop] = effectsOfType(wipedMember.receive(2, { type: 'refused', directory: directoryIdOf(1) }), 'stop');
    expect(stop?.code).toBe('DirectoryReplaced');
    expect(stop?.message).toContain('Member 1');
    expect(new RaftHarness().receive(2, { type: 'refused', directory: directoryIdOf(1) })).toEqual([]);
  });

  it('ignores late replies that are addressed to its previous directory (R26, RI20)', () => {
    const newMember = new RaftHarness({ registered: false, directories: NO_BINDINGS });
    newMember.advanceClock(HEARTBEAT_US);
    expect(newMember.receive(2, { type: 'refused', directory: 999 })).toEqual([]);
    newMember.receive(2, { type: 'registered', directory: 999 });
    newMember.receive(3, { type: 'registered', directory: 999 });
    newMember.advanceClock(HEARTBEAT_US);
    expect(filterPersistEffects(newMember.effects, 'registered')).toEqual([]);
  });

  it.each([1, 2, 3, 4, 5, 6, 7])(
    'needs enough acks to stop two directories from sharing an ID (%i members) (R26, RI20)',
    (members) => {
      const newMember = new RaftHarness({ members, registered: false, directories: NO_BINDINGS });
      let ackCount = 0;
      newMember.advanceClock(HEARTBEAT_US);
      while (filterPersistEffects(newMember.effects, 'registered').length === 0) {
        newMember.receive(++ackCount + 1, { type: 'registered', directory: directoryIdOf(1) });
        newMember.advanceClock(HEARTBEAT_US);
      }
      expect(ackCount).toBeLessThanOrEqual(members - 1);
      // Suppose that two directories compete for this ID. A peer acknowledges both only if the peer was wiped in
      // between. At most a minority of the members may be wiped, and this member counts as one of them. The two sets
      // of acks must therefore overlap in more than `maxWipedPeers` peers.
      const maxWipedPeers = Math.max(0, Math.floor((members - 1) / 2) - 1);
      if (members > 1) expect(2 * ackCount).toBeGreaterThan(members - 1 + maxWipedPeers);
    },
  );

  it('is rejected after it was wiped, and the cluster continues without it (R26, RI20)', () => {
    const cluster = new SimulatedCluster({ seed: 26, members: 3, timing: FAST_TIMING, mayStop: true });
    expect(cluster.runUntil(() => cluster.leader() !== 0, 2_000_000)).toBe(true);
    const victim = cluster.leader();
    cluster.crash(victim);
    cluster.wipe(victim);
    cluster.restart(victim);
    expect(cluster.runUntil(() => cluster.stopped.has(victim), 5_000_000)).toBe(true);
    expect(cluster.stopped.get(victim)?.message).toContain('different data directory');
    expect(cluster.runUntil(() => cluster.leader() !== 0, 5_000_000)).toBe(true);
    expect(cluster.leader()).not.toBe(victim);
  });
});
