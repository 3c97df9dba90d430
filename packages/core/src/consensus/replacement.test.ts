/**
 * Tests how a member that has lost its data is replaced under a new ID. The new process is called the *applicant*. A
 * member's *context* is the opaque data stored with it in the configuration. A *notice* tells a process which member
 * the configuration lists at its address. In titles, RI38 and the like are the invariants of raft/SPEC.md.
 */
import { describe, expect, it } from 'vitest';
import { RaftHarness } from '../../test/consensus/raft/raft-harness.ts';
import { directoryIdOf, ELECTION_US, filterPersistEffects } from '../../test/consensus/replica-harness.ts';
import { ByteReader, encodeToBytes, utf8 } from '../base/bytes.ts';
import { applyChanges, findConfiguredMember, initialConfiguration, leaveJoint, wasRemoved } from './configuration.ts';
import {
  REPLACEMENT_INTERVAL_US as HOUR_US,
  interpretNotice,
  REPLACEMENT_RULES,
  type ReplacementStatus,
  Replacements,
  replacementStageOf,
  withReplacementStage,
} from './replacement.ts';
import type { Configuration, MembershipChange } from './replica.ts';

const CLUSTER = 77;
const CONTEXT = utf8('addresses');
const FIVE_MEMBERS = initialConfiguration([1, 2, 3, 4, 5]);

function leaderStatus(configuration: Configuration, overrides: Partial<ReplacementStatus> = {}): ReplacementStatus {
  return { role: 'leader', configuration, configurationIndex: 5, commitIndex: 9, cluster: CLUSTER, ...overrides };
}

/** A process with a new data directory that asks to replace the member `formerId`. */
function applicant(formerId: number) {
  return { former: formerId, directory: 1_000 + formerId, context: CONTEXT, isSameVersion: true };
}

function applyFully(configuration: Configuration, changes: MembershipChange[] | string): Configuration {
  if (typeof changes === 'string') throw new Error(changes);
  const next = applyChanges(configuration, changes);
  return next.joint ? leaveJoint(next) : next;
}

const voterIds = ({ members }: Configuration): number[] => members.filter(({ votes }) => votes).map(({ id }) => id);
const AFTER_ADMISSION = applyFully(FIVE_MEMBERS, new Replacements().admit(0, leaderStatus(FIVE_MEMBERS), applicant(3)));
const AFTER_PROMOTION = applyFully(AFTER_ADMISSION, [{ type: 'promote', id: 6 }]);

describe('the leader', () => {
  it('adds the applicant as a learner and removes the former member in a single change (RI38)', () => {
    expect(voterIds(AFTER_ADMISSION)).toEqual([1, 2, 4, 5]);
    expect(wasRemoved(AFTER_ADMISSION, 3)).toBe(true);
    expect(findConfiguredMember(AFTER_ADMISSION, 6)).toMatchObject({ directory: 1_003, votes: false });
  });

  it('decides nothing once it is a follower, or while a membership change is in progress (RI39)', () => {
    const joint = applyChanges(FIVE_MEMBERS, [{ type: 'remove', id: 5 }]);
    const blockingStatuses = [
      leaderStatus(AFTER_ADMISSION, { role: 'follower' }),
      leaderStatus(AFTER_ADMISSION, { commitIndex: 4 }),
      leaderStatus(joint),
    ];
    const replacements = new Replacements();
    expect(blockingStatuses.map((status) => replacements.admit(0, status, applicant(1)))).toEqual([
      'NotLeader',
      'ChangeUnderWay',
      'ChangeUnderWay',
    ]);
    expect(blockingStatuses.map((status) => replacements.noticeFor(status, 1)?.member)).toEqual([
      1,
      undefined,
      undefined,
    ]);
    expect(blockingStatuses.flatMap((status) => replacements.nextChanges(0, status))).toEqual([]);
  });

  it('admits nobody while members run mixed versions (RI39)', () => {
    expect(new Replacements().admit(0, leaderStatus(FIVE_MEMBERS), { ...applicant(3), isSameVersion: false })).toBe(
      'MixedVersions',
    );
  });

  it('starts no other replacement until the applicant is a voter (RI40)', () => {
    const replacements = new Replacements();
    replacements.observe(0, leaderStatus(AFTER_ADMISSION));
    expect(replacements.admit(2 * HOUR_US, leaderStatus(AFTER_ADMISSION), applicant(4))).toBe('OtherReplacement');
    expect(replacements.nextChanges(0, leaderStatus(AFTER_ADMISSION))).toEqual([{ type: 'promote', id: 6 }]);
    expect(
      voterIds(applyFully(AFTER_PROMOTION, replacements.admit(0, leaderStatus(AFTER_PROMOTION), applicant(4)))),
    ).toEqual([1, 2, 5, 6]);
  });

  it('promotes the second replacement if the first one is lost before its promotion (RI40)', () => {
    const replacements = new Replacements();
    replacements.observe(0, leaderStatus(AFTER_ADMISSION));
    const afterReadmission = applyFully(
      AFTER_ADMISSION,
      replacements.admit(HOUR_US, leaderStatus(AFTER_ADMISSION), applicant(6)),
    );
    expect(replacements.nextChanges(HOUR_US, leaderStatus(afterReadmission))).toEqual([{ type: 'promote', id: 7 }]);
  });

  it('promotes neither a learner’s replacement nor an applicant that an operator has demoted', () => {
    const replacements = new Replacements();
    const withLearner = applyFully(FIVE_MEMBERS, [{ type: 'demote', id: 3 }]);
    const afterLearnerReplacement = applyFully(
      withLearner,
      replacements.admit(0, leaderStatus(withLearner), applicant(3)),
    );
    const recentlyReplaced = applyFully(AFTER_PROMOTION, replacements.nextChanges(0, leaderStatus(AFTER_PROMOTION)));
    const afterDemotion = applyFully(recentlyReplaced, [{ type: 'demote', id: 6 }]);
    expect(
      [afterLearnerReplacement, afterDemotion].flatMap((config) => replacements.nextChanges(0, leaderStatus(config))),
    ).toEqual([]);
  });

  it('starts the one-hour cooldown when it first sees the applicant, even as a follower (RI41)', () => {
    const [follower, restarted] = [new Replacements(), new Replacements()];
    follower.observe(10, leaderStatus(AFTER_ADMISSION, { role: 'follower' }));
    follower.observe(HOUR_US, leaderStatus(AFTER_PROMOTION));
    restarted.load(new ByteReader(encodeToBytes((writer) => follower.save(writer))));
    for (const replacements of [follower, restarted]) {
      expect(replacements.admit(HOUR_US + 9, leaderStatus(AFTER_PROMOTION), applicant(6))).toBe('TooSoon');
      expect(replacements.admit(HOUR_US + 10, leaderStatus(AFTER_PROMOTION), applicant(6))).toHaveLength(2);
    }
    expect(new Replacements().admit(9 * HOUR_US, leaderStatus(AFTER_PROMOTION), applicant(6))).toBe('TooSoon');
  });

  it('removes the replacement stage from the member’s context after an hour (RI41)', () => {
    const replacements = new Replacements();
    replacements.observe(0, leaderStatus(AFTER_PROMOTION));
    const afterCooldown = applyFully(AFTER_PROMOTION, replacements.nextChanges(HOUR_US, leaderStatus(AFTER_PROMOTION)));
    expect(findConfiguredMember(afterCooldown, 6)?.context).toEqual(CONTEXT);
    expect(new Replacements().admit(0, leaderStatus(afterCooldown), applicant(6))).toHaveLength(2);
  });
});

describe('a replacement notice (RI42)', () => {
  const staleNotice = new Replacements().noticeFor(leaderStatus(FIVE_MEMBERS), 3);
  const currentNotice = new Replacements().noticeFor(leaderStatus(AFTER_ADMISSION), 6);
  if (staleNotice === null || currentNotice === null) throw new Error('expected a notice from the leader');
  const receiver = { member: 6, directory: 1_003, cluster: CLUSTER, isFounding: false };

  it('grants the new member ID only to the data directory named in the notice', () => {
    expect(interpretNotice(currentNotice, { ...receiver, member: null })).toBe('admitted');
    expect(interpretNotice(currentNotice, { ...receiver, member: null, directory: 5 })).toBeNull();
    expect(interpretNotice(staleNotice, { ...receiver, member: null })).toBeNull();
  });

  it('is ignored by the member’s current process, even if the notice is stale', () => {
    expect([staleNotice, currentNotice].map((notice) => interpretNotice(notice, receiver))).toEqual([null, null]);
    expect(interpretNotice(staleNotice, { ...receiver, member: 3, directory: 5, isFounding: true })).toBeNull();
  });

  it('supersedes another data directory, unless that directory belongs to a different cluster', () => {
    expect(interpretNotice(currentNotice, { ...receiver, member: 3, directory: 5 })).toBe('superseded');
    expect(interpretNotice(currentNotice, { ...receiver, directory: 5, cluster: 0 })).toBe('superseded');
    expect(interpretNotice(currentNotice, { ...receiver, member: 3, directory: 5, cluster: CLUSTER + 1 })).toBeNull();
  });

  it('supersedes an empty bootstrapping member if its peers no longer have their original IDs', () => {
    const notice = { ...staleNotice, isOriginal: false };
    expect(interpretNotice(notice, { member: 3, directory: 5, cluster: 0, isFounding: true })).toBe('superseded');
  });
});

it('a context that begins with a length-prefixed name is never mistaken for a replacement stage', () => {
  for (let length = 0; length <= 255; length++) {
    const context = encodeToBytes((writer) => writer.string('\0'.repeat(length)));
    expect(replacementStageOf(context)).toBeNull();
    expect(withReplacementStage(withReplacementStage(context, 'recent'), null)).toEqual(context);
  }
});

it('with auto-replace, an empty member waits even for unreachable peers before registering (RI43)', () => {
  const isConnectedTo = (): boolean => REPLACEMENT_RULES.awaits(false);
  const emptyMember = new RaftHarness({ members: 5, registered: false, directories: new Map(), isConnectedTo });
  for (const peer of [2, 3, 4]) emptyMember.receive(peer, { type: 'registered', directory: directoryIdOf(1) });
  for (let i = 0; i < 20; i++) emptyMember.advanceClock(ELECTION_US);
  expect(filterPersistEffects(emptyMember.effects, 'registered')).toEqual([]);
  emptyMember.receive(5, { type: 'registered', directory: directoryIdOf(1) });
  expect(filterPersistEffects(emptyMember.effects, 'registered')).toHaveLength(1);
});
