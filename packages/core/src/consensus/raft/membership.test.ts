/**
 * Tests Raft's membership changes. In titles, RI24 and the like cite SPEC.md, and R13 and the like cite zoo/README.md.
 */
import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import {
  directoryIdOf,
  effectsOfType,
  filterPersistEffects,
  filterSendEffects,
} from '../../../test/consensus/replica-harness.ts';
import {
  applyChanges,
  encodeConfiguration,
  initialConfiguration,
  leaveJoint,
  RESERVED_FOR_VOTER,
} from '../configuration.ts';
import type { Configuration, Effect, MembershipChange } from '../replica.ts';
import { Raft, type RaftMessage } from './index.ts';

const EMPTY_BYTES = new Uint8Array(0);
const addLearner = (id: number): MembershipChange => ({
  type: 'addLearner',
  id,
  directory: directoryIdOf(id),
  context: EMPTY_BYTES,
});

/** Builds a change that reserves a member ID by adding a learner whose process has not started yet. */
const reserveId = (id: number): MembershipChange => ({
  type: 'addLearner',
  id,
  directory: RESERVED_FOR_VOTER,
  context: EMPTY_BYTES,
});

function requestChange(harness: RaftHarness, id: number, ...changes: readonly MembershipChange[]) {
  return harness.step({ type: 'change', id, changes });
}

/** Returns the outcome of change `id`. */
function changeOutcome(harness: RaftHarness, id: number): string {
  const [completion] = effectsOfType(harness.effects, 'changed').filter((effect) => effect.id === id);
  const [rejection] = effectsOfType(harness.effects, 'rejected').filter((effect) => effect.id === id);
  return rejection?.reason ?? (completion === undefined ? 'under way' : 'changed');
}

/** Lists the member IDs, with the suffix `v` for a voter and `o` for an old voter of a joint configuration. */
function formatMembers(configuration: Configuration): string {
  return configuration.members.map(({ id, votes, voted }) => `${id}${votes ? 'v' : ''}${voted ? 'o' : ''}`).join(' ');
}

/** Persists the leader's whole log, and delivers acknowledgements for it from `peers`. */
function persistAndAck(harness: RaftHarness, ...peers: readonly number[]): void {
  harness.confirmPersisted();
  for (const peer of peers) harness.receiveAck(peer);
}

/** Returns member 1 as the leader of three voters and the given learners. */
function leaderWithLearners(...learners: readonly number[]): RaftHarness {
  const harness = new RaftHarness().leadAndCommit();
  learners.forEach((learner, i) => {
    requestChange(harness, 100 + i, addLearner(learner));
    persistAndAck(harness, 2, 3);
    harness.receiveAck(learner);
  });
  return harness;
}

/** Builds the log entry for a configuration. */
function configurationEntry(index: number, term: number, configuration: Configuration) {
  return { index, term, origin: null, command: encodeConfiguration(configuration) };
}

describe('a membership change', () => {
  it('is made by the leader only', () => {
    const follower = new RaftHarness();
    requestChange(follower, 1, addLearner(4));
    expect(changeOutcome(follower, 1)).toBe('NotLeader');
  });

  it('begins only after the leader has committed an entry of its own term (R13, RI24)', () => {
    const leader = new RaftHarness({ log: [1, 1] }).becomeLeader();
    requestChange(leader, 1, addLearner(4));
    expect(changeOutcome(leader, 1)).toBe('ChangeUnderWay');
    persistAndAck(leader, 2);
    requestChange(leader, 2, addLearner(4));
    persistAndAck(leader, 2);
    expect(changeOutcome(leader, 2)).toBe('changed');
  });

  it('begins only after the previous change is committed (RI24)', () => {
    const leader = new RaftHarness().leadAndCommit();
    requestChange(leader, 1, addLearner(4));
    requestChange(leader, 2, addLearner(5));
    expect([changeOutcome(leader, 1), changeOutcome(leader, 2)]).toEqual(['under way', 'ChangeUnderWay']);
  });

  it('is rejected, appending nothing, if it is invalid for the current configuration', () => {
    const leader = new RaftHarness().leadAndCommit();
    const { lastIndex } = leader;
    requestChange(leader, 1, { type: 'promote', id: 9 });
    expect([changeOutcome(leader, 1), leader.lastIndex]).toEqual(['InvalidChange', lastIndex]);
  });

  it('does not promote a learner that lags, since commits would have to wait for it', () => {
    const leader = leaderWithLearners(4);
    for (let id = 1; id <= 1100; id++) leader.propose(1000 + id);
    persistAndAck(leader, 2, 3);
    requestChange(leader, 9001, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 9001)).toBe('LearnerBehind');
    leader.receiveAck(4);
    requestChange(leader, 9002, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 9002)).toBe('under way');
  });

  it('does not promote a learner that lacks a few large entries (RI40)', () => {
    const leader = leaderWithLearners(4);
    for (let id = 1; id <= 3; id++) {
      leader.propose(1000 + id, 'x'.repeat(700_000));
      persistAndAck(leader, 2, 3);
    }
    requestChange(leader, 1, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 1)).toBe('LearnerBehind');
    leader.receive(4, { type: 'appended', term: leader.term, round: 1, matchIndex: leader.lastIndex - 1 });
    requestChange(leader, 2, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 2)).toBe('under way');
  });

  it('does not promote a learner that needs a snapshot (RI40)', () => {
    const leader = leaderWithLearners(4);
    leader.propose(1000);
    persistAndAck(leader, 2, 3);
    leader.step({ type: 'compacted', index: leader.lastIndex, term: leader.term, through: leader.lastIndex });
    requestChange(leader, 1, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 1)).toBe('LearnerBehind');
  });

  it('does not promote a learner that has acknowledged nothing, however short the log', () => {
    const leader = new RaftHarness().leadAndCommit();
    requestChange(leader, 1, addLearner(4));
    persistAndAck(leader, 2, 3);
    requestChange(leader, 2, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 2)).toBe('LearnerBehind');
  });

  it('needs majorities of both old and new voters, and ends when the new configuration commits (R14, RI25)', () => {
    const leader = leaderWithLearners(4, 5);
    requestChange(
      leader,
      1,
      { type: 'promote', id: 4 },
      { type: 'promote', id: 5 },
      { type: 'remove', id: 2 },
      { type: 'remove', id: 3 },
    );
    const jointIndex = leader.lastIndex;
    // Members 1, 4 and 5 are a majority of the new voters, but not of the old ones.
    persistAndAck(leader, 4, 5);
    expect(leader.commitIndex).toBeLessThan(jointIndex);
    leader.receiveAck(2);
    expect(leader.commitIndex).toBe(jointIndex);
    expect(formatMembers(leader.status().configuration)).toBe('1v 4v 5v');
    expect(changeOutcome(leader, 1)).toBe('under way');
    persistAndAck(leader, 4);
    expect(changeOutcome(leader, 1)).toBe('changed');
  });

  it('requires both majorities for an election while it is in progress (R14, RI25)', () => {
    const joint = applyChanges(initialConfiguration([1, 2, 3]), [
      { type: 'remove', id: 2 },
      { type: 'remove', id: 3 },
    ]);
    const member = new RaftHarness();
    member.receiveAppend(2, { entries: [configurationEntry(1, member.term, joint)] });
    member.campaign();
    expect(member.role).toBe('precandidate');
    member.receiveVote(3, true);
    member.confirmPersisted();
    expect(member.role).toBe('candidate');
    member.receiveVote(2);
    expect(member.role).toBe('leader');
  });

  it('is finished by the next leader (R14, RI25)', () => {
    const leader = leaderWithLearners(4);
    const joint = applyChanges(leader.status().configuration, [{ type: 'promote', id: 4 }]);
    const nextLeader = new RaftHarness({ member: 2 });
    nextLeader.receiveAppend(1, { entries: [configurationEntry(1, nextLeader.term, joint)] });
    nextLeader.campaign([1, 3]);
    nextLeader.confirmPersisted();
    for (const voter of [1, 3, 4]) nextLeader.receiveVote(voter);
    expect(nextLeader.role).toBe('leader');
    persistAndAck(nextLeader, 1, 3, 4);
    expect(formatMembers(nextLeader.status().configuration)).toBe('1v 2v 3v 4v');
  });

  it('is undone when its entry is truncated (R14, RI26)', () => {
    const member = new RaftHarness({ term: 1 });
    const joint = applyChanges(initialConfiguration([1, 2, 3]), [{ type: 'remove', id: 3 }]);
    member.receiveAppend(2, { entries: [configurationEntry(1, 1, joint)] });
    expect(member.status().configuration.joint).toBe(true);
    member.receiveAppend(3, { term: 2, entries: [{ index: 1, term: 2, origin: null, command: EMPTY_BYTES }] });
    expect(formatMembers(member.status().configuration)).toBe('1v 2v 3v');
  });

  it('is undone when a snapshot replaces its entry, even if the snapshot has no config (R17, RI26)', () => {
    const member = new RaftHarness({ members: 5, term: 1 });
    const joint = applyChanges(initialConfiguration([1, 2, 3, 4, 5]), [
      { type: 'remove', id: 4 },
      { type: 'remove', id: 5 },
    ]);
    member.receiveAppend(2, { entries: [configurationEntry(1, 1, joint)] });
    const chunk = { type: 'snapshotChunk', term: 2, index: 9, snapshotTerm: 2 } as const;
    member.receive(3, { ...chunk, offset: 0, data: EMPTY_BYTES, done: true });
    member.step({ type: 'snapshotStored', index: 9, term: 2, nextOffset: 3, whole: true });
    const installed = { type: 'snapshotInstalled', index: 9, term: 2, settled: () => false } as const;
    member.step({ ...installed, configuration: EMPTY_BYTES });
    expect(member.status().configuration).toEqual(initialConfiguration([1, 2, 3, 4, 5]));
  });

  it('ends as Unknown if the leader steps down before completing it', () => {
    const leader = new RaftHarness().leadAndCommit();
    requestChange(leader, 1, addLearner(4));
    leader.receiveAppend(2, { term: leader.term + 1 });
    expect(changeOutcome(leader, 1)).toBe('Unknown');
  });
});

describe('the initial members of a cluster', () => {
  it('are written to the log by the first leader, and override a different member list (R14, RI33)', () => {
    const leader = new RaftHarness().becomeLeader();
    const [initialEntry] = filterPersistEffects(leader.effects, 'entry').map(
      ({ record }) => record.type === 'entry' && record.entry,
    );
    if (initialEntry === undefined || initialEntry === false)
      throw new Error('expected the new leader to append an entry');
    const misconfiguredMember = new RaftHarness({ member: 2, members: 5 });
    misconfiguredMember.receiveAppend(1, { term: initialEntry.term, entries: [initialEntry] });
    expect(formatMembers(misconfiguredMember.status().configuration)).toBe('1v 2v 3v');
    // The next leader does not write the configuration again.
    misconfiguredMember.campaign([1]);
    misconfiguredMember.confirmPersisted();
    misconfiguredMember.receiveVote(1);
    expect(misconfiguredMember.status()).toMatchObject({ role: 'leader', lastIndex: 2, configurationIndex: 1 });
  });

  it('are not reported as removed by a peer whose member list omits them (R14, RI33)', () => {
    const effects: Effect<RaftMessage>[] = [];
    const random = { below: () => 0 };
    const misconfiguredMember = new Raft(
      { member: 3, members: [1, 3], directory: 103, random },
      { put: (e) => effects.push(e) },
    );
    const entries = [configurationEntry(1, 1, initialConfiguration([1, 2, 3]))];
    const log = { boot: 2, term: 1, votedFor: 0, snapshotIndex: 0, snapshotTerm: 0, snapshotFile: '', entries };
    const recovered = { ...log, directories: new Map([[2, 102]]), registered: true };
    misconfiguredMember.step(0, { type: 'start', recovered, configuration: EMPTY_BYTES });
    const heartbeat = { term: 1, previousIndex: 0, previousTerm: 0, entries: [], commitIndex: 0, round: 1 };
    misconfiguredMember.step(0, {
      type: 'receive',
      from: 2,
      directory: 102,
      message: { type: 'append', ...heartbeat },
    });
    expect(filterSendEffects(effects, 'removed')).toEqual([]);
    expect(filterSendEffects(effects, 'appended', 2)).toHaveLength(1);
  });
});

describe('an initial member that restarts with a list of all current members', () => {
  it('accepts messages from members that were added later (RI33)', () => {
    const entries = [configurationEntry(1, 1, applyChanges(initialConfiguration([1, 2, 3]), [addLearner(4)]))];
    const knownDirectories = new Map([2, 3].map((id) => [id, directoryIdOf(id)]));
    const restartedMember = new RaftHarness({ members: 4, entries, directories: knownDirectories });
    expect(filterSendEffects(restartedMember.receiveAppend(4, { term: 2, round: 1 }), 'appended', 4)).toHaveLength(1);
  });
});

describe('a leader that removes itself', () => {
  it('leads as a non-voter until the change commits, then transfers leadership and stops (R16, RI27)', () => {
    const leader = new RaftHarness().leadAndCommit();
    requestChange(leader, 1, { type: 'remove', id: 1 });
    persistAndAck(leader, 2, 3);
    expect(leader.status().configuration.joint).toBe(false);
    leader.confirmPersisted();
    // Member 2 alone is not a majority of voters 2 and 3, and the leader's own copy does not count.
    leader.receiveAck(2);
    expect(leader.role).toBe('leader');
    const effects = leader.receiveAck(3);
    expect(changeOutcome(leader, 1)).toBe('changed');
    expect(filterSendEffects(effects, 'timeoutNow')).toHaveLength(1);
    expect(effectsOfType(effects, 'stop')[0]?.code).toBe('Removed');
  });

  it('may campaign while its removal is uncommitted, and stops once the removal commits (R16, RI27)', () => {
    const finalConfiguration = leaveJoint(applyChanges(initialConfiguration([1, 2, 3]), [{ type: 'remove', id: 1 }]));
    const harness = new RaftHarness();
    harness.receiveAppend(2, { entries: [configurationEntry(1, harness.term, finalConfiguration)] });
    harness.campaign();
    expect(harness.role).toBe('precandidate');
    const removedMember = new RaftHarness();
    const effects = removedMember.receiveAppend(2, {
      entries: [configurationEntry(1, removedMember.term, finalConfiguration)],
      commitIndex: 1,
    });
    expect(effectsOfType(effects, 'stop')[0]?.code).toBe('Removed');
  });
});

describe('removed members and member IDs', () => {
  const withoutMember3 = leaveJoint(applyChanges(initialConfiguration([1, 2, 3]), [{ type: 'remove', id: 3 }]));

  it('a removed member is ignored, and told of its removal, once the removal is committed (R12, RI28)', () => {
    const harness = new RaftHarness();
    harness.receiveAppend(2, { entries: [configurationEntry(1, harness.term, withoutMember3)], commitIndex: 1 });
    const { term } = harness;
    const effects = harness.receive(3, {
      type: 'requestVote',
      term: term + 9,
      preVote: false,
      transfer: true,
      lastLogIndex: 99,
      lastLogTerm: 99,
    });
    expect(harness.term).toBe(term);
    expect(effects.map((effect) => effect.type === 'send' && effect.message.type)).toEqual(['removed']);
  });

  it('a removed member can still get pre-votes while its removal is uncommitted (RI28)', () => {
    const harness = new RaftHarness();
    harness.receiveAppend(2, { entries: [configurationEntry(1, harness.term, withoutMember3)] });
    const effects = harness.receive(3, {
      type: 'requestVote',
      term: harness.term + 1,
      preVote: true,
      transfer: true,
      lastLogIndex: 99,
      lastLogTerm: 99,
    });
    expect(filterSendEffects(effects, 'voteReply')[0]?.message.granted).toBe(true);
  });

  it('a member stops when it is told that it was removed (RI28)', () => {
    expect(effectsOfType(new RaftHarness().receive(2, { type: 'removed' }), 'stop')[0]?.code).toBe('Removed');
  });

  it('a member ignores a removal notice from a wiped peer that bootstrapped another cluster (R26, RI28)', () => {
    const effects = new RaftHarness().step({ type: 'receive', from: 2, directory: 999, message: { type: 'removed' } });
    expect(effects).toEqual([]);
  });

  it('a learner without a leader asks its peers whether it was removed, and keeps its term (RI28)', () => {
    const harness = new RaftHarness();
    const demotedConfiguration = leaveJoint(applyChanges(initialConfiguration([1, 2, 3]), [{ type: 'demote', id: 1 }]));
    harness.receiveAppend(2, { entries: [configurationEntry(1, harness.term, demotedConfiguration)], commitIndex: 1 });
    const { term } = harness;
    const effects = harness.campaign();
    expect([harness.role, harness.term]).toEqual(['follower', term]);
    expect(new Set(filterSendEffects(effects, 'register').map(({ to }) => to))).toEqual(new Set([2, 3]));
  });

  it('a reserved ID has no vote, and goes to the first data directory that claims it (R26, RI29)', () => {
    const leader = new RaftHarness().leadAndCommit();
    requestChange(leader, 1, reserveId(4));
    persistAndAck(leader, 2);
    expect([changeOutcome(leader, 1), formatMembers(leader.status().configuration)]).toEqual(['changed', '1v 2v 3v 4']);
    // A process that has not claimed the ID yet is ignored, but not rejected.
    expect(filterSendEffects(leader.receiveAck(4), 'refused')).toEqual([]);
    requestChange(leader, 2, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 2)).toBe('InvalidChange');
    requestChange(leader, 3, { type: 'claim', id: 4, directory: directoryIdOf(4), context: EMPTY_BYTES });
    persistAndAck(leader, 2);
    expect(changeOutcome(leader, 3)).toBe('changed');
    requestChange(leader, 4, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 4)).toBe('LearnerBehind');
    requestChange(leader, 5, { type: 'claim', id: 4, directory: 999, context: EMPTY_BYTES });
    expect(changeOutcome(leader, 5)).toBe('InvalidChange');
    leader.receiveAck(4);
    requestChange(leader, 6, { type: 'promote', id: 4 });
    expect(changeOutcome(leader, 6)).toBe('under way');
  });

  it('a member follows a leader whose ID is still marked as reserved in its configuration (RI29)', () => {
    const reservedConfig = applyChanges(initialConfiguration([1, 2, 3]), [reserveId(4)]);
    const harness = new RaftHarness();
    harness.receiveAppend(2, { term: 1, entries: [configurationEntry(1, 1, reservedConfig)], commitIndex: 1 });
    const claimedConfig = applyChanges(reservedConfig, [
      { type: 'claim', id: 4, directory: directoryIdOf(4), context: EMPTY_BYTES },
    ]);
    const entries = [configurationEntry(2, 1, claimedConfig)];
    expect(harness.receive(4, { type: 'readIndex', boot: 1, batch: 1 })).toEqual([]);
    harness.receiveAppend(4, { term: 2, previousIndex: 1, previousTerm: 1, entries });
    expect(harness.status()).toMatchObject({ leader: 4, term: 2, lastIndex: 2 });
  });

  it('an added member’s ID is bound to a single data directory (R26, RI29)', () => {
    const leader = leaderWithLearners(4);
    const effects = leader.step({
      type: 'receive',
      from: 4,
      directory: 999,
      message: { type: 'appended', term: leader.term, round: 0, matchIndex: 1 },
    });
    expect(filterSendEffects(effects, 'refused')[0]).toMatchObject({ to: 4, message: { directory: 999 } });
  });
});

describe('a member that joins a running cluster', () => {
  const createJoiningMember = (): RaftHarness => new RaftHarness({ member: 4, members: 0, registered: true });

  it('neither campaigns nor raises its term', () => {
    const harness = createJoiningMember();
    expect(harness.campaign()).toEqual([]);
    expect([harness.role, harness.term]).toEqual(['follower', 0]);
  });

  it("accepts the leader's entries before any configuration contains it", () => {
    const harness = createJoiningMember();
    const configuration = applyChanges(initialConfiguration([1, 2, 3]), [addLearner(4)]);
    harness.receiveAppend(1, { term: 1, entries: [configurationEntry(1, 1, configuration)] });
    harness.confirmPersisted();
    expect(harness.sentMessages('appended', 1).at(-1)).toMatchObject({ matchIndex: 1 });
    expect(formatMembers(harness.status().configuration)).toBe('1v 2v 3v 4');
  });

  it('stops if its ID is bound to another data directory, even that of an initial member (R26, RI29)', () => {
    const harness = createJoiningMember();
    const configuration = initialConfiguration([1, 2, 4]);
    const effects = harness.receiveAppend(1, { term: 1, entries: [configurationEntry(1, 1, configuration)] });
    expect(effectsOfType(effects, 'stop')[0]?.code).toBe('DirectoryReplaced');
  });

  it('accepts all peers even when it restarts with a list of all members (R26, RI35)', () => {
    const configuration = applyChanges(initialConfiguration([1, 2, 3]), [
      { type: 'addLearner', id: 4, directory: 104, context: EMPTY_BYTES },
    ]);
    const harness = new RaftHarness({
      member: 4,
      members: 4,
      directories: new Map(),
      entries: [configurationEntry(1, 1, configuration)],
    });
    expect(
      filterSendEffects(harness.receiveAppend(1, { previousIndex: 1, previousTerm: 1, round: 1 }), 'appended'),
    ).toHaveLength(1);
    expect(harness.status().leader).toBe(1);
    harness.reload();
    expect(
      filterSendEffects(harness.receiveAppend(1, { previousIndex: 1, previousTerm: 1, round: 2 }), 'appended'),
    ).toHaveLength(1);
  });

  it('waits while its ID is reserved, and stops if another directory claims it (R26, RI29)', () => {
    const harness = createJoiningMember();
    const reservedConfig = applyChanges(initialConfiguration([1, 2, 3]), [reserveId(4)]);
    const effectsWhileReserved = harness.receiveAppend(1, {
      term: 1,
      entries: [configurationEntry(1, 1, reservedConfig)],
    });
    expect(effectsOfType(effectsWhileReserved, 'stop')).toEqual([]);
    const claimedByOther = applyChanges(reservedConfig, [
      { type: 'claim', id: 4, directory: 999, context: EMPTY_BYTES },
    ]);
    const entries = [configurationEntry(2, 1, claimedByOther)];
    const effects = harness.receiveAppend(1, { term: 1, previousIndex: 1, previousTerm: 1, entries });
    expect(effectsOfType(effects, 'stop')[0]?.code).toBe('DirectoryReplaced');
  });

  it('stops when a peer rejects its data directory (R26, RI29)', () => {
    const harness = createJoiningMember();
    const effects = harness.receive(1, { type: 'refused', directory: directoryIdOf(4) });
    expect(effectsOfType(effects, 'stop')[0]?.code).toBe('DirectoryReplaced');
  });
});
