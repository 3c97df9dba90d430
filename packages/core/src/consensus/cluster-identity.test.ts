import { describe, expect, it } from 'vitest';
import { PaxosHarness } from '../../test/consensus/paxos/paxos-harness.ts';
import { RaftHarness } from '../../test/consensus/raft/raft-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  filterPersistEffects,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../test/consensus/replica-harness.ts';
import { encodeConfiguration, initialConfiguration } from './configuration.ts';
import type { PaxosMessage } from './paxos/index.ts';
import type { RaftMessage } from './raft/index.ts';
import type { Effect, Entry, ReplicaStatus } from './replica.ts';
import type { SharedMessage } from './shared-message.ts';

type Effects = readonly Effect<RaftMessage | PaxosMessage>[];

interface StartOptions {
  /** Index of the last entry in the member's state. */
  readonly snapshotIndex?: number;
  /** The data directory ID recorded for each member. The reserved key 0 holds the cluster id. */
  readonly directories: ReadonlyMap<number, number>;
  readonly entries?: readonly Entry[];
  readonly registered?: boolean;
}

/** The replica under test: member 1 of a three-member cluster, running either protocol. */
interface Subject {
  readonly harness: { advanceClock(us: number): unknown; confirmPersisted(): unknown; status(): ReplicaStatus };
  readonly effects: Effects;
  /** Delivers an append (Raft) or accept (Multi-Paxos) message whose entries start at index 1. */
  receiveFromLeader(from: number, term: number, entries: readonly Entry[], cluster?: number): Effects;
  receive(from: number, message: SharedMessage, cluster?: number): Effects;
}

function startRaft({ directories, entries = [], registered = true, snapshotIndex = 0 }: StartOptions): Subject {
  const harness = new RaftHarness({ directories, entries, registered, snapshotIndex });
  const baseMessage = { type: 'append', previousIndex: 0, previousTerm: 0, commitIndex: 0, round: 1 } as const;
  return {
    harness,
    effects: harness.effects,
    receiveFromLeader: (from, term, sentEntries, cluster) =>
      harness.receive(from, { ...baseMessage, term, entries: sentEntries }, cluster),
    receive: (from, message, cluster) => harness.receive(from, message, cluster),
  };
}

function startPaxos({ directories, entries = [], registered = true, snapshotIndex = 0 }: StartOptions): Subject {
  const accepted = entries.map((entry) => ({ ballot: entry.term, entry }));
  const term = entries.at(-1)?.term ?? 0;
  const harness = new PaxosHarness({ recovered: { directories, accepted, term, registered, snapshotIndex } });
  const baseMessage = { type: 'accept', chosenIndex: 0, round: 1 } as const;
  return {
    harness,
    effects: harness.effects,
    receiveFromLeader: (from, ballot, sentEntries, cluster) =>
      harness.receive(from, { ...baseMessage, ballot, entries: sentEntries }, cluster),
    receive: (from, message, cluster) => harness.receive(from, message, cluster),
  };
}

/** The initial configuration entry, with which the first leader bootstraps a cluster. */
function bootstrapEntry(members: readonly number[], term: number): Entry {
  return { index: 1, term, origin: null, command: encodeConfiguration(initialConfiguration(members)) };
}

const DIRECTORY_IDS = [1, 2, 3].map((id): [number, number] => [id, directoryIdOf(id)]);
const withClusterId = (cluster: number): ReadonlyMap<number, number> => new Map([...DIRECTORY_IDS, [0, cluster]]);
/** A `stranger` reply: member 1 is not in the sender's cluster, and may join it with member ID 4. */
const notAMember = { type: 'stranger', directory: directoryIdOf(1), number: 4 } as const;
/**
 * Returns the cluster ids of two leaders that compete to bootstrap a cluster with `members`. An id is tentative until
 * an entry is committed. The final id is the low 48 bits of the tentative one.
 */
const tentativeIds = (members: readonly number[]): { readonly ownId: number; readonly rivalId: number } => {
  const leader = new RaftHarness({ members: members.length }).becomeLeader();
  const ownId = leader.status().cluster ?? 0;
  return { ownId, rivalId: ownId + 1 };
};

describe.each([
  ['Raft', startRaft],
  ['Multi-Paxos', startPaxos],
])('a member of %s', (_, start) => {
  const startMember = (cluster: number): Subject =>
    start({ directories: withClusterId(cluster), entries: [bootstrapEntry([1, 2, 3], 2)] });
  const startEmpty = (directories: ReadonlyMap<number, number> = new Map()): Subject =>
    start({ directories, registered: false });
  const startRegistered = (): Subject => start({ directories: new Map(DIRECTORY_IDS) });

  it('rejects and warns about a leader of another cluster, even one with the same members (RI36, PI22)', () => {
    const { ownId, rivalId } = tentativeIds([1, 2, 3]);
    const [ownFinalId, foreignFinalId] = [ownId, rivalId].map((tentativeId) => tentativeId % 2 ** 48) as [
      number,
      number,
    ];
    for (const cluster of [foreignFinalId, 7]) {
      const subject = startMember(ownFinalId);
      const effects = subject.receiveFromLeader(2, 9, [bootstrapEntry([1, 2, 3], 9)], cluster);
      expect(subject.harness.status()).toMatchObject({ term: 2, leader: 0, cluster: ownFinalId });
      expect(effectsOfType(effects, 'warning')).toMatchObject([{ code: 'OtherCluster', member: 2 }]);
      expect(filterSendEffects(effects, 'stranger', 2)).toMatchObject([
        { message: { directory: directoryIdOf(2), number: 4 } },
      ]);
      expect(effectsOfType(subject.receiveFromLeader(2, 9, [], cluster), 'warning'), 'warns only once').toEqual([]);
    }
    const subject = startMember(ownFinalId);
    subject.receiveFromLeader(2, 9, [], ownFinalId);
    expect(subject.harness.status().leader).toBe(2);
  });

  it('follows a leader with no cluster id only if that leader is a configured member (RI36, PI22)', () => {
    const subject = startMember(7);
    expect(subject.receiveFromLeader(4, 9, [])).toEqual([]);
    expect(subject.harness.status()).toMatchObject({ term: 2, leader: 0 });
    subject.receiveFromLeader(2, 9, []);
    expect(subject.harness.status()).toMatchObject({ term: 9, leader: 2 });
  });

  it('assigns an id to a legacy single-member cluster, and then rejects legacy leaders (RI36, PI22)', () => {
    const legacyId = 2 ** 48 - 1;
    const [singleMember, multiMember] = [[1], [1, 2, 3]].map((members) =>
      start({ directories: new Map(DIRECTORY_IDS), entries: [bootstrapEntry(members, 2)] }),
    ) as [Subject, Subject];
    for (const subject of [singleMember, multiMember]) subject.receiveFromLeader(2, 9, [], legacyId);
    expect([singleMember.harness.status().leader, multiMember.harness.status().leader]).toEqual([0, 2]);
  });

  it('persists the cluster id before any entry, if the initial members match (RI36, PI22)', () => {
    const { ownId, rivalId } = tentativeIds([1, 2, 3]);
    const subject = startRegistered();
    subject.receiveFromLeader(2, 1, [bootstrapEntry([1, 2, 3], 1)], ownId);
    const records = effectsOfType(subject.effects, 'persist').map(({ record }) => record);
    const identityRecordIndex = records.findIndex(({ type }) => type === 'directory');
    expect(records[identityRecordIndex]).toEqual({ type: 'directory', member: 0, directory: ownId });
    expect(records.findIndex(({ type }) => type === 'entry' || type === 'accepted')).toBeGreaterThan(
      identityRecordIndex,
    );
    // A competing bootstrap leader may still win.
    subject.receiveFromLeader(3, 8, [bootstrapEntry([1, 2, 3], 8)], rivalId);
    expect(subject.harness.status()).toMatchObject({ leader: 3, cluster: rivalId });
  });

  it('once its log has an entry, ignores a bootstrap with a different member list (RI36, PI22)', () => {
    const subject = startRegistered();
    subject.receiveFromLeader(2, 1, [bootstrapEntry([1, 2, 3], 1)], tentativeIds([1, 2, 3]).ownId);
    subject.receiveFromLeader(3, 8, [bootstrapEntry([1, 2, 3, 4, 5], 8)], tentativeIds([1, 2, 3, 4, 5]).ownId);
    expect(subject.harness.status()).toMatchObject({ term: 1, leader: 2 });
  });

  it('waits to be added, even across a restart, if a peer is already in a cluster (RI37, PI23)', () => {
    const subject = startEmpty();
    const effects = subject.receive(2, notAMember, 7);
    expect(effectsOfType(effects, 'waits')).toEqual([{ type: 'waits', told: 2, number: 4 }]);
    const records = filterPersistEffects(effects, 'directory').map(({ record }): [number, number] => [
      0,
      record.directory,
    ]);
    for (const waitingMember of [subject, startEmpty(new Map(records))]) {
      expect(effectsOfType(waitingMember.effects, 'waits')).toHaveLength(1);
      const effectCountBefore = waitingMember.effects.length;
      for (let i = 0; i < 50; i++) waitingMember.harness.advanceClock(HEARTBEAT_US);
      waitingMember.harness.confirmPersisted();
      expect(
        effectsOfType(waitingMember.effects.slice(effectCountBefore), 'send'),
        'a waiting member sends no messages',
      ).toEqual([]);
      expect(waitingMember.harness.status()).toMatchObject({
        role: 'follower',
        term: 0,
        configuration: { members: [] },
      });
      waitingMember.receiveFromLeader(2, 3, [], 8);
      expect(waitingMember.harness.status().leader, 'ignores a leader of another cluster').toBe(0);
      waitingMember.receiveFromLeader(2, 3, [], 7);
      expect(waitingMember.harness.status().leader).toBe(2);
    }
  });

  it('does not wait to be added if it has data, or if the reply names an old data directory ID (RI37, PI23)', () => {
    const emptyMember = startEmpty();
    expect(emptyMember.receive(2, { ...notAMember, directory: 999 }, 7)).toEqual([]);
    const subject = startMember(8);
    expect(effectsOfType(subject.receive(2, notAMember, 7), 'waits')).toEqual([]);
    subject.harness.advanceClock(ELECTION_US);
    expect(subject.harness.status().role).not.toBe('follower');
  });

  it('warns if bootstrapping from a backup while a listed peer is already in a cluster (RI37, PI23)', () => {
    const restored = start({ directories: new Map(), registered: false, snapshotIndex: 9 });
    const effects = restored.receive(2, notAMember, 7);
    expect(effectsOfType(effects, 'warning')).toMatchObject([{ code: 'OtherCluster', member: 2 }]);
    expect(effectsOfType(effects, 'waits')).toEqual([]);
  });

  it('tells an empty non-member which ID to join under, but only once the cluster id is final (RI37, PI23)', () => {
    const repliesFrom = (subject: Subject): Effects => subject.receiveFromLeader(5, 1, [], 0);
    expect(filterSendEffects(repliesFrom(startMember(7)), 'stranger', 5)).toMatchObject([
      { message: { directory: directoryIdOf(5), number: 4 } },
    ]);
    expect(repliesFrom(startMember(tentativeIds([1, 2, 3]).ownId)), 'another cluster may still prevail').toEqual([]);
  });
});
