import { expect, it } from 'vitest';
import { RaftHarness } from '../../../test/consensus/raft/raft-harness.ts';
import { effectsOfType, entry } from '../../../test/consensus/replica-harness.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { encodeConfiguration, initialConfiguration } from '../configuration.ts';

const CONFIGURATION = encodeConfiguration(initialConfiguration([1, 2, 3]));
const ENTRIES = [{ ...entry(1, 1), command: CONFIGURATION }, entry(2, 1)];

it('a member with a suspect log takes over only after the operator trusts the log', () => {
  const member = new RaftHarness({ entries: ENTRIES, damage: { isLogSuspect: true } });
  member.receiveAppend(2);
  member.receive(2, { type: 'timeoutNow', term: 1 });
  expect(member.role).toBe('follower');
  member.step({ type: 'control', command: { type: 'trustLog' } });
  member.receive(2, { type: 'timeoutNow', term: 1 });
  expect(member.role).toBe('candidate');
});

it('a late pre-vote for an earlier term does not count', () => {
  const member = new RaftHarness({ log: [1, 2] });
  member.campaign();
  member.receive(2, { type: 'voteReply', term: 2, preVote: true, granted: true });
  expect(member.term).toBe(2);
  member.receiveVote(2, true);
  expect(member.term).toBe(3);
});

it('a snapshot chunk of a deposed leader is not stored', () => {
  const member = new RaftHarness({ log: [1, 2] });
  const chunk = { index: 9, snapshotTerm: 1, offset: 0, data: EMPTY_BYTES, done: true };
  const effects = member.receive(2, { type: 'snapshotChunk', term: 1, ...chunk });
  expect(effects).toMatchObject([{ type: 'send', to: 2, message: { term: 2 } }]);
});

it('a follower stops if the leader contradicts its snapshot', () => {
  const member = new RaftHarness({ term: 2, snapshotIndex: 5 });
  expect(() => member.receiveAppend(2, { previousIndex: 5, previousTerm: 2 })).toThrow(
    expect.objectContaining({ code: 'DataDiffers' }),
  );
});

it('a member shares its configuration only if it knows it, and its log matches the request', () => {
  const ask = (logTerm: number, isStateLost: boolean) => {
    const member = new RaftHarness({ entries: ENTRIES, damage: { isStateLost } });
    member.receive(2, { type: 'needConfiguration', index: 2, logTerm });
    return member.sentMessages('configuration').length;
  };
  expect([ask(1, false), ask(2, false), ask(1, true)]).toEqual([1, 0, 0]);
});

it('a member that lost its state adopts only a configuration that matches its log', () => {
  const member = new RaftHarness({ entries: ENTRIES, damage: { isStateLost: true } });
  member.receive(2, { type: 'configuration', index: 2, logTerm: 2, data: CONFIGURATION });
  expect(member.commitIndex).toBe(0);
  member.receive(2, { type: 'configuration', index: 2, logTerm: 1, data: CONFIGURATION });
  expect(member.commitIndex).toBe(2);
});

it('a survivor continues alone, unless its state is lost', () => {
  const survivor = new RaftHarness({ entries: ENTRIES, goesOnAs: 7 });
  expect(survivor.status().configuration.members).toMatchObject([{ id: 1, votes: true }]);
  const damaged = new RaftHarness({ entries: ENTRIES, goesOnAs: 7, damage: { isStateLost: true } });
  expect(effectsOfType(damaged.effects, 'stop')).toMatchObject([{ code: 'CorruptStore' }]);
});

it('a leader sends no snapshot to a process that is not a member', () => {
  const leader = new RaftHarness().leadAndCommit();
  expect(leader.receive(4, { type: 'needSnapshot', minIndex: 1 })).toEqual([]);
});

it('a leader skips a follower’s whole term if it has no entry of that term', () => {
  const leader = new RaftHarness({ log: [1, 3, 3, 3] }).becomeLeader();
  leader.receive(2, { type: 'conflict', term: leader.term, round: 0, previousIndex: 4, hintTerm: 2, hintIndex: 2 });
  expect(leader.sentMessages('append', 2).at(-1)).toMatchObject({ previousIndex: 1, previousTerm: 1 });
});

it('a leader without acknowledgements stops appending at 64 MiB', () => {
  const leader = new RaftHarness().leadAndCommit();
  const command = new Uint8Array(1 << 20);
  for (let sequence = 1; sequence <= 70; sequence++) {
    const origin = { member: 2, boot: 1, sequence, acknowledgedThrough: 0 };
    leader.receive(2, { type: 'forward', proposals: [{ origin, command }] });
  }
  expect(leader.lastIndex - leader.commitIndex).toBe(64);
});

it('a survivor that restarts during its recovery appends no second configuration', () => {
  const alone = { ...entry(3, 2), command: encodeConfiguration(initialConfiguration([1])) };
  expect(new RaftHarness({ entries: [...ENTRIES, alone], goesOnAs: 7 }).status().configurationIndex).toBe(3);
});

it('a committed proposal has an unknown outcome if a snapshot overtakes its execution', () => {
  const member = new RaftHarness({ member: 2, entries: ENTRIES });
  member.propose(3, 'x');
  member.receiveAppend(1, { previousIndex: 2, previousTerm: 1, entries: [entry(3, 1, 'x')], commitIndex: 3 });
  const snapshot = { index: 9, term: 1 };
  member.receive(1, { type: 'snapshotChunk', ...snapshot, snapshotTerm: 1, offset: 0, data: EMPTY_BYTES, done: true });
  member.step({ type: 'snapshotStored', ...snapshot, nextOffset: 0, whole: true });
  const effects = member.step({
    type: 'snapshotInstalled',
    ...snapshot,
    configuration: CONFIGURATION,
    settled: () => true,
  });
  expect(effects).toContainEqual(expect.objectContaining({ id: 3, reason: 'Unknown' }));
});
