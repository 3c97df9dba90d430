import { expect, it } from 'vitest';
import { acceptedEntry, PaxosHarness } from '../../../test/consensus/paxos/paxos-harness.ts';
import { directoryIdOf, ELECTION_US, effectsOfType, entry } from '../../../test/consensus/replica-harness.ts';
import { encodeConfiguration, initialConfiguration } from '../configuration.ts';

/** Returns a configuration that binds `member` to another data directory than the one it runs on. */
function rebind(member: number): Uint8Array {
  const configuration = initialConfiguration([1, 2, 3]);
  const members = configuration.members.map((each) => (each.id === member ? { ...each, directory: 999 } : each));
  return encodeConfiguration({ ...configuration, members });
}

it('a member with a suspect log does not take over', () => {
  const takesOver = (isLogSuspect: boolean) => {
    const member = new PaxosHarness({ damage: { isLogSuspect } });
    member.accept(2, 2, []);
    member.receive(2, { type: 'takeOver', ballot: 2 });
    return member.sentMessages('prepare').length > 0;
  };
  expect([takesOver(true), takesOver(false)]).toEqual([false, true]);
});

it('a candidate’s own promise counts once the operator trusts its log', () => {
  const member = new PaxosHarness({ damage: { isLogSuspect: true } });
  member.advanceClock(10 * ELECTION_US);
  member.promise(2);
  member.confirmPersisted();
  expect(member.role).not.toBe('leader');
  member.step({ type: 'control', command: { type: 'trustLog' } });
  member.confirmPersisted();
  expect(member.role).toBe('leader');
});

it('a candidate starts over when a suspect voter has become trusted', () => {
  const member = new PaxosHarness();
  member.advanceClock(ELECTION_US);
  const getBallot = () => member.sentMessages('prepare').at(-1)?.ballot ?? 0;
  const ballot = getBallot();
  member.receive(2, { type: 'suspectPromise', ballot, fromIndex: 1, accepted: [], nextIndex: 0 });
  member.promise(2);
  expect(getBallot()).toBeGreaterThan(ballot);
  member.promise(2);
  member.confirmPersisted();
  expect(member.role).toBe('leader');
});

it('a leader ignores replies and snapshot requests of a process that is not a member', () => {
  const leader = new PaxosHarness().leadAndCommit();
  const reply = { type: 'snapshotReply', ballot: leader.ballot, index: 1, nextOffset: 0, installed: true } as const;
  expect(leader.receiveAck(4)).toEqual([]);
  expect(leader.receive(4, reply)).toEqual([]);
  expect(leader.receive(4, { type: 'needSnapshot', minIndex: 1 })).toEqual([]);
});

it('a member stops when it learns that it was replaced', () => {
  const member = new PaxosHarness();
  member.accept(2, 2, [{ ...entry(1, 2), command: rebind(1) }], 1);
  expect(effectsOfType(member.effects, 'stop')).toHaveLength(1);
});

it('a replaced member gets no promise', () => {
  const member = new PaxosHarness({ configuration: rebind(2) });
  member.prepare(2, 2);
  expect(effectsOfType(member.effects, 'send')).toMatchObject([{ to: 2, message: { type: 'refused' } }]);
});

it('a registered member ignores a late refusal', () => {
  expect(new PaxosHarness().receive(2, { type: 'refused', directory: directoryIdOf(1) })).toEqual([]);
});

it('a candidate leads only after the last page of a promise', () => {
  const member = new PaxosHarness({ recovered: { term: 2 } });
  member.advanceClock(ELECTION_US);
  member.promise(2, [acceptedEntry(1, 2, 'a')], 2);
  member.confirmPersisted();
  expect([member.role, member.sentMessages('prepare', 2).at(-1)?.fromIndex]).toEqual(['candidate', 2]);
  member.promise(2, [acceptedEntry(2, 2, 'b')]);
  member.confirmPersisted();
  expect(member.role).toBe('leader');
});
