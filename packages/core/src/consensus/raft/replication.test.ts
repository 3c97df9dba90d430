/**
 * IDs in titles refer to invariants in SPEC.md (RI…) and rules in zoo/README.md. The harness option `log` lists the
 * term of each entry, and `rules` overrides protocol decisions to inject a bug. A persist effect's `mark` is its write
 * sequence number. An effect's `after` is the write that must be durable before that effect takes place.
 */
import { describe, expect, it } from 'vitest';
import { type RaftEffect, RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  effectsOfType,
  entry,
  filterPersistEffects,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';
import { ReplicaContext } from '../replica-context.ts';
import { DEFAULT_TIMING } from '../timing.ts';
import { RAFT_RULES, type RaftRules } from './index.ts';
import type { MessageOf } from './message.ts';
import { RaftLog } from './raft-log.ts';

describe('commitment', () => {
  it('the leader does not count replicas of entries from earlier terms (Figure 8) (R1, RI6)', () => {
    const withOldEntryEverywhere = (rules: Partial<RaftRules>): RaftHarness => {
      const leader = new RaftHarness({ log: [1, 2], term: 3, rules }).becomeLeader();
      expect(leader.status()).toMatchObject({ term: 4, lastIndex: 3 });
      leader.receiveAck(2, 2);
      leader.receiveAck(3, 2);
      return leader;
    };
    const leader = withOldEntryEverywhere({});
    expect(leader.commitIndex).toBe(0);
    expect(withOldEntryEverywhere({ mayCommit: () => true }).commitIndex).toBe(2);
    // An entry of its own term commits the older ones too.
    leader.receiveAck(2, 3);
    expect(leader.commitIndex).toBe(0);
    leader.confirmPersisted();
    expect(leader.commitIndex).toBe(3);
  });

  it('the leader counts its own copy only once it is durable (R2, RI7)', () => {
    const leader = new RaftHarness({ members: 5 }).becomeLeader();
    leader.receiveAck(2);
    leader.receiveAck(3, 0);
    expect(leader.commitIndex).toBe(0);
    leader.confirmPersisted();
    leader.receiveAck(3, 0);
    expect(leader.commitIndex).toBe(0);
    leader.receiveAck(3);
    expect(leader.commitIndex).toBe(1);
  });

  it('a member applies an entry only once its own copy is durable (R28, RI15)', () => {
    const leader = new RaftHarness().becomeLeader();
    leader.propose(1);
    // Both followers persist the entry before the leader does.
    leader.receiveAck(2);
    const applyEffects = effectsOfType(leader.receiveAck(3), 'apply');
    const writeSeqs = filterPersistEffects(leader.effects, 'entry').map((persist) => persist.mark);
    expect(applyEffects.map((apply) => apply.after)).toEqual(writeSeqs);
    expect(applyEffects.map((apply) => apply.entry.index)).toEqual([1, 2]);

    const follower = new RaftHarness({ term: 1 });
    const effects = follower.receiveAppend(2, { entries: [entry(1, 1), entry(2, 1)], commitIndex: 1 });
    const [first, second] = filterPersistEffects(effects, 'entry');
    expect(effectsOfType(effects, 'apply').map((apply) => apply.after)).toEqual([first?.mark]);
    expect(first?.mark).not.toBe(second?.mark);
  });
});

describe('a new commit index', () => {
  const sentCommitIndexes = (effects: readonly RaftEffect[], to: number): number[] =>
    filterSendEffects(effects, 'append', to).map(({ message }) => (message as MessageOf<'append'>).commitIndex);

  it('is sent immediately to all peers if the entry came after a pause', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.propose(1);
    leader.confirmPersisted();
    expect(sentCommitIndexes(leader.receiveAck(2), 3)).toEqual([2]);
  });

  it('is sent immediately to a peer with a waiting client, and piggybacked or delayed for other peers', () => {
    const leader = new RaftHarness().leadAndCommit();
    const origin = { member: 2, boot: 1, sequence: 1, acknowledgedThrough: 0 };
    leader.receive(2, { type: 'forward', proposals: [{ origin, command: new Uint8Array(1) }] });
    leader.confirmPersisted();
    const commitEffects = leader.receiveAck(2);
    expect([leader.commitIndex, sentCommitIndexes(commitEffects, 2), sentCommitIndexes(commitEffects, 3)]).toEqual([
      2,
      [2],
      [],
    ]);
    expect(sentCommitIndexes(leader.propose(1), 3)).toEqual([2]);
    leader.confirmPersisted();
    const localCommitEffects = leader.receiveAck(2);
    expect([
      leader.commitIndex,
      sentCommitIndexes(localCommitEffects, 2),
      sentCommitIndexes(localCommitEffects, 3),
    ]).toEqual([3, [], []]);
    const delayedEffects = leader.advanceClock(HEARTBEAT_US / 20);
    expect([sentCommitIndexes(delayedEffects, 2), sentCommitIndexes(delayedEffects, 3)]).toEqual([[3], [3]]);
  });

  it('is sent immediately to a peer that requests a read index', () => {
    const leader = new RaftHarness({ leaseReads: true }).leadAndCommit();
    leader.advanceClock(HEARTBEAT_US);
    leader.receiveAck(2);
    leader.propose(1);
    leader.propose(2);
    leader.confirmPersisted();
    leader.receiveAck(2);
    const effects = leader.receive(3, { type: 'readIndex', boot: 1, batch: 1 });
    expect([sentCommitIndexes(effects, 2), sentCommitIndexes(effects, 3)]).toEqual([[], [3]]);
  });
});

describe('a follower', () => {
  it('acknowledges entries only once the last of them is durable (R2, RI7)', () => {
    const follower = new RaftHarness({ term: 1 });
    const effects = follower.receiveAppend(2, { entries: [entry(1, 1), entry(2, 1)] });
    const [reply] = filterSendEffects(effects, 'appended', 2);
    expect(reply?.after).toBe(filterPersistEffects(effects, 'entry').at(-1)?.mark);
    // The duplicate appends nothing, but its acknowledgement must also wait until the original is durable.
    expect(filterSendEffects(follower.receiveAppend(2, { entries: [entry(1, 1)] }), 'appended')[0]?.after).toBe(
      follower.lastWriteSeq,
    );
  });

  it('truncates nothing for a stale or reordered append (R5, RI8)', () => {
    const lastIndexAfterStaleAppend = (rules: Partial<RaftRules>): number => {
      const follower = new RaftHarness({ log: [1, 1, 1], rules });
      follower.receiveAppend(2, { entries: [entry(1, 1)] });
      return follower.lastIndex;
    };
    expect(lastIndexAfterStaleAppend({})).toBe(3);
    expect(lastIndexAfterStaleAppend({ mayTruncate: (existing) => existing > 0 })).toBe(1);
    const follower = new RaftHarness({ log: [1, 1, 1] });
    expect(effectsOfType(follower.receiveAppend(2, { entries: [entry(1, 1), entry(2, 1)] }), 'persist')).toEqual([]);
  });

  it('replaces an entry and all later entries only if the entry’s term differs (R5, RI8)', () => {
    const followerAfterConflict = (rules: Partial<RaftRules>): RaftHarness => {
      const follower = new RaftHarness({ log: [1, 1, 1], term: 2, rules });
      follower.receiveAppend(2, { previousIndex: 1, previousTerm: 1, entries: [entry(2, 2)], commitIndex: 2 });
      return follower;
    };
    const follower = followerAfterConflict({});
    expect(follower.lastIndex).toBe(2);
    expect(effectsOfType(follower.effects, 'apply').map((apply) => apply.entry.term)).toEqual([1, 2]);
    const mutant = followerAfterConflict({ conflicts: () => false, mayTruncate: () => false });
    expect(effectsOfType(mutant.effects, 'apply').map((apply) => apply.entry.term)).toEqual([1, 1]);
  });

  it('stops rather than truncate committed entries (R5, RI8)', () => {
    const follower = new RaftHarness({ log: [1, 1, 1], term: 2 });
    follower.receiveAppend(2, { previousIndex: 2, previousTerm: 1, commitIndex: 2 });
    expect(follower.commitIndex).toBe(2);
    const conflict = { previousIndex: 1, previousTerm: 1, entries: [entry(2, 2)] };
    expect(() => follower.receiveAppend(2, conflict)).toThrow(
      'The leader has a different entry where this member has a committed one',
    );
  });

  it("commits only entries that are known to match the current leader's log (R6, RI9)", () => {
    const commitIndexAfterHeartbeat = (rules: Partial<RaftRules>): number => {
      const follower = new RaftHarness({ log: [1, 1, 1], term: 2, rules });
      follower.receiveAppend(2, { previousIndex: 1, previousTerm: 1, commitIndex: 3 });
      return follower.commitIndex;
    };
    expect(commitIndexAfterHeartbeat({})).toBe(1);
    expect(commitIndexAfterHeartbeat({ followerCommit: (leaderCommit) => leaderCommit })).toBe(3);
  });

  it('acknowledges the entries that it received, not the end of its own log (R7, RI10)', () => {
    const ackedIndex = (rules: Partial<RaftRules>): number | undefined => {
      const follower = new RaftHarness({ log: [1, 1, 1, 1], rules });
      const effects = follower.receiveAppend(2, { previousIndex: 1, previousTerm: 1, entries: [entry(2, 1)] });
      return filterSendEffects(effects, 'appended')[0]?.message.matchIndex;
    };
    expect(ackedIndex({})).toBe(2);
    expect(ackedIndex({ matchIndex: (previous, length) => previous + length + 2 })).toBe(4);
  });

  it('returns a conflict hint if the previous entry is missing or has a different term (R7, RI10)', () => {
    const follower = new RaftHarness({ log: [1, 2, 2], term: 4 });
    const hint = (previousIndex: number, previousTerm: number) =>
      filterSendEffects(follower.receiveAppend(2, { previousIndex, previousTerm }), 'conflict')[0]?.message;
    expect(hint(7, 4)).toMatchObject({ previousIndex: 7, hintTerm: 0, hintIndex: 4 });
    expect(hint(3, 3)).toMatchObject({ previousIndex: 3, hintTerm: 2, hintIndex: 2 });
    expect(follower.lastIndex).toBe(3);
  });

  it('acknowledges an append of entries that it has compacted (R18, RI17)', () => {
    const follower = new RaftHarness({ log: [1, 1, 1, 1] });
    follower.receiveAppend(2, { previousIndex: 4, previousTerm: 1, commitIndex: 3 });
    follower.step({ type: 'applied', index: 3 });
    follower.step({ type: 'compacted', index: 3, term: 1, through: 3 });
    const effects = follower.receiveAppend(2, {
      previousIndex: 1,
      previousTerm: 1,
      entries: [entry(2, 1), entry(3, 1)],
    });
    expect(filterSendEffects(effects, 'conflict')).toEqual([]);
    expect(filterSendEffects(effects, 'appended')[0]?.message.matchIndex).toBe(3);
    expect(follower.status()).toMatchObject({ firstIndex: 4, lastIndex: 4 });
  });
});

describe('a leader', () => {
  it('ignores a stale conflict reply (R7, RI10)', () => {
    const leader = new RaftHarness({ log: [1, 1, 1] }).leadAndCommit();
    expect(filterSendEffects(leader.propose(1), 'append', 2)[0]?.message).toMatchObject({ previousIndex: 4 });
    // The entry is in flight, so the leader does not retransmit it and pipelines the next one.
    const staleReply = { round: 0, previousIndex: 3, hintTerm: 0, hintIndex: 1 };
    expect(leader.receive(2, { type: 'conflict', term: leader.term, ...staleReply })).toEqual([]);
    const [next] = filterSendEffects(leader.propose(2), 'append', 2);
    expect(next?.message).toMatchObject({ previousIndex: 5, entries: [{ index: 6 }] });
  });

  it('ignores a stale acknowledgement of a lower index (R7, RI10)', () => {
    const leader = new RaftHarness().leadAndCommit();
    leader.propose(1);
    leader.receiveAck(2, 2);
    leader.receiveAck(2, 1);
    expect(leader.commitIndex).toBe(1);
    leader.confirmPersisted();
    expect(leader.commitIndex).toBe(2);
  });

  it('backs up to the hint after a conflict, but not below the match index (R7, RI10)', () => {
    const leader = new RaftHarness({ log: [1, 2, 2, 3], term: 4 }).becomeLeader();
    const { term } = leader;
    const effects = leader.receive(2, {
      type: 'conflict',
      term,
      round: 0,
      previousIndex: 4,
      hintTerm: 0,
      hintIndex: 2,
    });
    const [probe] = filterSendEffects(effects, 'append', 2);
    expect(probe?.message).toMatchObject({ previousIndex: 1, previousTerm: 1 });
    leader.receiveAck(2, 4);
    const laterSends = filterSendEffects(leader.receiveAck(2, 4), 'append', 2);
    expect(laterSends.every((send) => send.message.previousIndex >= 4)).toBe(true);
  });

  it('warns about a follower that lost acknowledged entries, and resends them (RI34)', () => {
    const leader = new RaftHarness({ members: 5, log: [1, 1, 1, 1] }).leadAndCommit();
    leader.propose(1);
    leader.confirmPersisted();
    leader.receiveAck(2, 6);
    const deliverRejection = (): RaftEffect[] => {
      const { round, previousIndex } = leader.sentMessages('append', 2).at(-1) as MessageOf<'append'>;
      return leader.receive(2, { type: 'conflict', term: 2, round, previousIndex, hintTerm: 0, hintIndex: 4 });
    };
    for (let beats = 0; beats < 10; beats++) {
      leader.advanceClock(HEARTBEAT_US);
      expect(effectsOfType(deliverRejection(), 'warning')).toEqual([]);
    }
    leader.advanceClock(HEARTBEAT_US);
    const effects = deliverRejection();
    expect(effectsOfType(effects, 'warning')).toMatchObject([{ code: 'LostEntries', member: 2 }]);
    expect(filterSendEffects(effects, 'append', 2)[0]?.message).toMatchObject({ previousIndex: 3, previousTerm: 1 });
    // The lost copy must not count towards the majority, even if the network duplicates its old acknowledgement.
    leader.receiveAck(3, 6);
    leader.receive(2, { type: 'appended', term: 2, round: 1, matchIndex: 6 });
    expect(leader.commitIndex).toBe(5);
    leader.receiveAck(2, 6);
    expect(leader.commitIndex).toBe(6);
  });

  it('does not mistake duplicated stale rejections for lost entries (R7, RI34)', () => {
    const leader = new RaftHarness({ log: [1, 1, 1, 1] }).leadAndCommit();
    const { round } = leader.sentMessages('append', 2).at(-1) as MessageOf<'append'>;
    for (let times = 0; times < 20; times++) {
      const staleReply = { type: 'conflict', term: 2, round, previousIndex: 4, hintTerm: 0, hintIndex: 1 } as const;
      leader.receive(2, staleReply);
      leader.advanceClock(HEARTBEAT_US);
    }
    expect(effectsOfType(leader.effects, 'warning')).toEqual([]);
    expect(leader.sentMessages('append', 2).at(-1)).toMatchObject({ previousIndex: 5 });
  });

  it('sends only a snapshot and heartbeats to a peer that needs compacted entries (R18, RI17)', () => {
    // A peer that fell behind needs everything from index 1 on.
    const leader = new RaftHarness({ log: [1, 1, 1] }).becomeLeader();
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.step({ type: 'compacted', index: 4, term: leader.term, through: 4 });
    const conflict = { round: 0, previousIndex: 3, hintTerm: 0, hintIndex: 1 };
    const effects = leader.receive(3, { type: 'conflict', term: leader.term, ...conflict });
    expect(effectsOfType(effects, 'readSnapshot')).toMatchObject([{ to: 3, index: 0, offset: 0 }]);
    const heartbeats = filterSendEffects(leader.advanceClock(100_000), 'append', 3);
    expect(heartbeats.map(({ message }) => [message.previousIndex, message.entries.length])).toEqual([[0, 0]]);
  });
});

describe('the log in memory', () => {
  it('the fsync of a truncated entry does not make its replacement durable (R19, RI16)', () => {
    const log = new RaftLog(new ReplicaContext(1, DEFAULT_TIMING, { put: () => {} }), () => {});
    log.append(entry(1, 1));
    log.append(entry(2, 1));
    log.truncateFrom(2);
    log.append(entry(2, 2));
    log.onPersisted(2);
    expect(log.durableIndex).toBe(1);
    log.onPersisted(3);
    expect(log.durableIndex).toBe(2);
    log.truncateFrom(2);
    expect(log.durableIndex).toBe(1);
  });
});

describe('a restarted member', () => {
  it('immediately applies entries up to the commit index recorded with its last write', () => {
    const follower = new RaftHarness({ log: [1, 1] });
    const append = (index: number, commitIndex: number) =>
      follower.receiveAppend(2, { previousIndex: index - 1, previousTerm: 1, entries: [entry(index, 1)], commitIndex });
    expect(filterPersistEffects(append(3, 2), 'chosen')).toEqual([]);
    expect(filterPersistEffects(append(4, 3), 'chosen').map(({ record }) => record.index)).toEqual([2]);
    const restarted = new RaftHarness({ log: [1, 1, 1, 1], chosenIndex: 2 });
    expect(effectsOfType(restarted.effects, 'apply').map((apply) => apply.entry.index)).toEqual([1, 2]);
    expect([restarted.role, restarted.commitIndex]).toEqual(['follower', 2]);
  });

  it('caps the recorded commit index at the end of the recovered log', () => {
    expect(new RaftHarness({ log: [1, 1], chosenIndex: 3 }).commitIndex).toBe(2);
  });
});

describe('quorum size', () => {
  it('a majority is more than half, for every cluster size (S1, RI22)', () => {
    expect([1, 2, 3, 4, 5, 6, 7].map((members) => RAFT_RULES.majority(members, 'commit'))).toEqual([
      1, 2, 2, 3, 3, 4, 4,
    ]);
  });
});
