import { describe, expect, it } from 'vitest';
import { PaxosHarness, type PaxosHarnessOptions } from '../../../test/consensus/paxos/paxos-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  entry,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';
import {
  applyChanges,
  encodeConfiguration,
  initialConfiguration,
  leaveJoint,
  RESERVED_FOR_VOTER,
} from '../configuration.ts';
import type { AcceptedProposal, Configuration, MembershipChange } from '../replica.ts';
import { FIRST_FIXED_OWNER_BALLOT } from './ballots.ts';

const EMPTY_BYTES = new Uint8Array(0);
const ADD_4: MembershipChange = { type: 'addLearner', id: 4, directory: directoryIdOf(4), context: EMPTY_BYTES };
const WITH_LEARNER_4 = applyChanges(initialConfiguration([1, 2, 3]), [ADD_4]);
/** Promotes member 4 and removes 2 and 3, which leaves the voters 1 and 4. */
const REPLACE_VOTERS: readonly MembershipChange[] = [
  { type: 'promote', id: 4 },
  { type: 'remove', id: 2 },
  { type: 'remove', id: 3 },
];

/**
 * Returns a leader that can change the membership. This requires a fixed-owner ballot: a ballot whose owner does not
 * depend on the member list. Member 4 is a learner.
 */
function createReconfigurableLeader(options: PaxosHarnessOptions = {}): PaxosHarness {
  const leader = new PaxosHarness({
    recovered: { term: FIRST_FIXED_OWNER_BALLOT },
    configuration: encodeConfiguration(WITH_LEARNER_4),
    ...options,
  });
  leader.leadAndCommit();
  leader.receiveAck(4);
  return leader;
}

function requestChange(leader: PaxosHarness, changes: readonly MembershipChange[], id = 50) {
  const effects = leader.step({ type: 'change', id, changes });
  leader.confirmPersisted();
  return effects;
}

const acceptedChangeAt = (index: number, ballot: number, configuration: Configuration): AcceptedProposal => ({
  ballot,
  entry: { index, term: ballot, origin: null, command: encodeConfiguration(configuration) },
});

describe('a membership change', () => {
  it('requires a fixed-owner ballot, so the leader campaigns for one first (PI1, PI18)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    const effects = leader.step({ type: 'change', id: 50, changes: [ADD_4] });
    expect(effectsOfType(effects, 'rejected')).toEqual([{ type: 'rejected', id: 50, reason: 'ChangeUnderWay' }]);
    expect(filterSendEffects(effects, 'prepare', 2)[0]?.message.ballot).toBe(FIRST_FIXED_OWNER_BALLOT + 1);
  });

  it('is rejected if a member ID is too high for fixed-owner ballots (PI1)', () => {
    const configuration = encodeConfiguration(initialConfiguration([1, 2, 65_537]));
    const leader = new PaxosHarness({ configuration }).becomeLeader();
    const effects = leader.step({ type: 'change', id: 50, changes: [{ type: 'demote', id: 2 }] });
    expect(effectsOfType(effects, 'rejected')).toEqual([{ type: 'rejected', id: 50, reason: 'InvalidChange' }]);
    expect(filterSendEffects(effects, 'prepare')).toEqual([]);
  });

  it('applies to all later entries, including those proposed before the change was chosen (R14, PI18)', () => {
    const leader = createReconfigurableLeader();
    requestChange(leader, REPLACE_VOTERS);
    const changeIndex = leader.lastIndex;
    leader.propose(1);
    leader.confirmPersisted();
    leader.receiveAck(2);
    leader.receiveAck(3);
    expect(leader.commitIndex).toBe(changeIndex);
    leader.receiveAck(4);
    expect(leader.commitIndex).toBeGreaterThan(changeIndex);
  });

  it('completes and removes the old voters once a majority of the new voters has learned it (R16, PI20)', () => {
    const leader = createReconfigurableLeader();
    requestChange(leader, REPLACE_VOTERS);
    const changeIndex = leader.lastIndex;
    leader.receiveAck(2);
    expect([leader.commitIndex, leader.lastIndex]).toEqual([changeIndex, changeIndex]);
    expect(leader.status().configuration.joint).toBe(true);
    leader.receiveAck(4);
    expect(leader.lastIndex).toBe(changeIndex + 1);
    leader.confirmPersisted();
    const effects = leader.receiveAck(4);
    expect(effectsOfType(effects, 'changed')).toEqual([{ type: 'changed', id: 50, index: changeIndex + 1 }]);
    expect(filterSendEffects(effects, 'removed').map(({ to }) => to)).toEqual([2, 3]);
    expect(leader.status().configuration.members.map(({ id }) => id)).toEqual([1, 4]);
    // With this injected bug, the leader leaves the joint configuration without waiting for the new voters.
    const mutant = createReconfigurableLeader({ rules: { mayLeave: () => true } });
    requestChange(mutant, REPLACE_VOTERS);
    mutant.receiveAck(2);
    expect(mutant.lastIndex).toBe(mutant.commitIndex + 1);
  });

  it('is rejected while another change is in progress, or if the promoted learner lags (R13, PI18)', () => {
    const leader = createReconfigurableLeader();
    requestChange(leader, REPLACE_VOTERS);
    const getRejectionReason = (effects: ReturnType<typeof requestChange>) =>
      effectsOfType(effects, 'rejected')[0]?.reason;
    expect(getRejectionReason(requestChange(leader, [{ type: 'remove', id: 4 }], 51))).toBe('ChangeUnderWay');
    const leaderWithLaggingLearner = new PaxosHarness({
      recovered: { term: FIRST_FIXED_OWNER_BALLOT },
      configuration: encodeConfiguration(WITH_LEARNER_4),
    });
    expect(
      getRejectionReason(requestChange(leaderWithLaggingLearner.leadAndCommit(), [{ type: 'promote', id: 4 }])),
    ).toBe('LearnerBehind');
  });

  it('is rejected if the promoted learner lacks a few large entries (PI18)', () => {
    const leader = createReconfigurableLeader();
    for (let id = 1; id <= 3; id++) {
      leader.propose(id, 'x'.repeat(700_000));
      leader.confirmPersisted();
      leader.receiveAck(2);
    }
    const promote = (id: number) => effectsOfType(requestChange(leader, [{ type: 'promote', id: 4 }], id), 'rejected');
    expect(promote(50)).toMatchObject([{ reason: 'LearnerBehind' }]);
    leader.receiveAck(4, leader.lastIndex - 1);
    expect(promote(51)).toEqual([]);
  });

  it('makes a leader that removes itself transfer leadership and stop (R16, PI20)', () => {
    const leader = createReconfigurableLeader();
    requestChange(leader, [
      { type: 'promote', id: 4 },
      { type: 'remove', id: 1 },
    ]);
    for (let round = 0; round < 3; round++) {
      for (const peer of [2, 3, 4]) if (leader.role === 'leader') leader.receiveAck(peer);
      leader.confirmPersisted();
    }
    expect(leader.sentMessages('takeOver')).toHaveLength(1);
    expect(effectsOfType(leader.effects, 'stop')).toMatchObject([{ code: 'Removed' }]);
  });
});

describe('the initial members', () => {
  it('accept messages from a member added later, even after a restart with that member in their list (PI15)', () => {
    const directories = new Map([2, 3].map((id) => [id, directoryIdOf(id)]));
    const restarted = new PaxosHarness({
      members: 4,
      recovered: { term: FIRST_FIXED_OWNER_BALLOT, directories },
      configuration: encodeConfiguration(WITH_LEARNER_4),
    });
    expect(filterSendEffects(restarted.accept(4, FIRST_FIXED_OWNER_BALLOT + 4, []), 'accepted', 4)).toHaveLength(1);
  });
});

describe('a candidate that has accepted a change', () => {
  const joint = applyChanges(WITH_LEARNER_4, REPLACE_VOTERS);
  const recovered = {
    term: FIRST_FIXED_OWNER_BALLOT + 2,
    accepted: [acceptedChangeAt(1, FIRST_FIXED_OWNER_BALLOT + 2, joint)],
  };
  const configuration = encodeConfiguration(WITH_LEARNER_4);

  it('needs promises from both the old and the new voters (R14, PI19)', () => {
    const candidate = new PaxosHarness({ recovered, configuration });
    candidate.advanceClock(ELECTION_US);
    candidate.promise(2);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('candidate');
    candidate.promise(4);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('leader');
  });

  it('also sends prepares to the new voters if a promise reports the change (R14, PI19)', () => {
    const candidate = new PaxosHarness({ recovered: { term: FIRST_FIXED_OWNER_BALLOT }, configuration });
    candidate.advanceClock(ELECTION_US);
    expect(candidate.sentMessages('prepare', 4)).toEqual([]);
    candidate.promise(2, recovered.accepted);
    expect(candidate.sentMessages('prepare', 4)).toHaveLength(1);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('candidate');
  });
});

describe('a member that joins without a log', () => {
  it('makes no promises and accepts only from index 1, because it may be a wiped initial member (R26, PI13)', () => {
    const joiningMember = new PaxosHarness({ members: 0 });
    expect(joiningMember.prepare(2, 5)).toEqual([]);
    const gapReplies = filterSendEffects(joiningMember.accept(2, 5, [entry(7, 5, 'late')]), 'accepted', 2);
    expect(gapReplies.map(({ message }) => [message.firstIndex, message.lastIndex, message.throughIndex])).toEqual([
      [1, 0, 0],
    ]);
    const firstEntryReplies = filterSendEffects(joiningMember.accept(2, 5, [entry(1, 5, 'first')]), 'accepted', 2);
    expect(firstEntryReplies[0]?.message.throughIndex).toBe(1);
  });
});

describe('members during additions and removals', () => {
  it('a member follows a leader whose ID is still only reserved in the member’s own configuration (PI21)', () => {
    const reserved = applyChanges(initialConfiguration([1, 2, 3]), [{ ...ADD_4, directory: RESERVED_FOR_VOTER }]);
    const follower = new PaxosHarness({ configuration: encodeConfiguration(reserved) });
    follower.accept(4, FIRST_FIXED_OWNER_BALLOT, []);
    expect(follower.status()).toMatchObject({ leader: 4, term: FIRST_FIXED_OWNER_BALLOT });
  });

  it('a removed member is ignored and notified of its removal (R12, PI21)', () => {
    const finalConfiguration = encodeConfiguration(leaveJoint(applyChanges(WITH_LEARNER_4, REPLACE_VOTERS)));
    const member = new PaxosHarness({ configuration: finalConfiguration, recovered: { snapshotIndex: 2 } });
    expect(filterSendEffects(member.prepare(2, FIRST_FIXED_OWNER_BALLOT + 2), 'removed', 2)).toHaveLength(1);
    expect(filterSendEffects(member.effects, 'promise')).toEqual([]);
    expect(effectsOfType(member.receive(4, { type: 'removed' }), 'stop')).toMatchObject([{ code: 'Removed' }]);
  });

  it('a removal notice from a process of another cluster is ignored (R26, PI21)', () => {
    const effects = new PaxosHarness().step({ type: 'receive', from: 2, directory: 999, message: { type: 'removed' } });
    expect(effects).toEqual([]);
  });

  it('a learner does not campaign, but asks whether it was removed (R12, PI21)', () => {
    const demoted = applyChanges(initialConfiguration([1, 2, 3]), [{ type: 'demote', id: 1 }]);
    const learner = new PaxosHarness({ configuration: encodeConfiguration(leaveJoint(demoted)) });
    const effects = learner.advanceClock(ELECTION_US);
    expect(filterSendEffects(effects, 'prepare')).toEqual([]);
    expect(filterSendEffects(effects, 'register').map(({ to }) => to)).toContain(2);
  });

  it('a restarted member does not adopt a configuration that is not chosen yet (R17, PI19)', () => {
    const joint = applyChanges(WITH_LEARNER_4, REPLACE_VOTERS);
    const accepted = [acceptedChangeAt(1, FIRST_FIXED_OWNER_BALLOT + 2, joint)];
    const member = new PaxosHarness({ recovered: { term: FIRST_FIXED_OWNER_BALLOT + 2, accepted } });
    expect(member.status().configuration.members.map(({ id }) => id)).toEqual([1, 2, 3]);
    member.accept(2, FIRST_FIXED_OWNER_BALLOT + 2, [entry(2, FIRST_FIXED_OWNER_BALLOT + 2)], 1);
    member.advanceClock(HEARTBEAT_US);
    expect(member.status().configuration.joint).toBe(true);
  });
});
