import { describe, expect, it } from 'vitest';
import { acceptedEntry, appliedCommands, PaxosHarness } from '../../../test/consensus/paxos/paxos-harness.ts';
import {
  directoryIdOf,
  ELECTION_US,
  effectsOfType,
  entry,
  filterPersistEffects,
  filterSendEffects,
} from '../../../test/consensus/replica-harness.ts';
import { encodeConfiguration, initialConfiguration } from '../configuration.ts';
import { PAXOS_RULES } from './index.ts';

describe('a Paxos promise', () => {
  it('is sent only once it is durable, and holds after a restart (M3, PI2)', () => {
    const member = new PaxosHarness();
    const effects = member.prepare(2, 5);
    const [voteWrite] = filterPersistEffects(effects, 'vote');
    expect(voteWrite?.record).toEqual({ type: 'vote', term: 5, votedFor: 2 });
    expect(filterSendEffects(effects, 'promise', 2).map(({ after }) => after)).toEqual([voteWrite?.mark]);
    const restarted = new PaxosHarness({ recovered: { term: 5, votedFor: 2 } });
    expect(filterSendEffects(restarted.prepare(1 + 2, 3), 'preempted', 3)[0]?.message).toMatchObject({ ballot: 5 });
    expect(filterPersistEffects(restarted.accept(3, 3, [entry(1, 3, 'x')]), 'accepted')).toEqual([]);
  });

  it('rules out all lower ballots, even those above the last accepted ballot (M5, PI2)', () => {
    const member = new PaxosHarness();
    member.accept(1 + 1, 2, [entry(1, 2, 'a')]);
    member.advanceClock(ELECTION_US);
    member.prepare(3, 9);
    // Ballot 5 is above the accepted ballot and below the promised one.
    expect(filterPersistEffects(member.accept(2, 5, [entry(1, 5, 'b')]), 'accepted')).toEqual([]);
    expect(member.ballot).toBe(9);
    const mutant = new PaxosHarness({ rules: { mayAccept: (ballot, _, last) => ballot >= last } });
    mutant.accept(2, 2, [entry(1, 2, 'a')]);
    mutant.advanceClock(ELECTION_US);
    mutant.prepare(3, 9);
    expect(filterPersistEffects(mutant.accept(2, 5, [entry(1, 5, 'b')]), 'accepted')).toHaveLength(1);
  });

  it('reports all accepted entries from the requested index on, with their ballots (M1, PI3)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'a'), entry(2, 2, 'b')], 2);
    member.accept(2, 2, [entry(4, 2, 'd')], 2);
    expect(member.commitIndex).toBe(2);
    member.advanceClock(ELECTION_US);
    const promise = filterSendEffects(member.prepare(3, 6, 2), 'promise')[0]?.message;
    expect(promise).toMatchObject({ fromIndex: 2, nextIndex: 0 });
    expect(promise?.accepted).toEqual([acceptedEntry(2, 2, 'b'), acceptedEntry(4, 2, 'd')]);
  });

  it('is withheld if a requested entry is compacted (M1, PI3)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'a'), entry(2, 2, 'b')], 2);
    member.confirmPersisted();
    member.step({ type: 'compacted', index: 2, term: 2, through: 1 });
    member.advanceClock(ELECTION_US);
    expect(filterSendEffects(member.prepare(3, 6, 1), 'behind', 3)[0]?.message).toEqual({ type: 'behind', ballot: 6 });
    expect(member.ballot).toBe(2);
    expect(filterSendEffects(member.prepare(3, 6, 2), 'promise', 3)).toHaveLength(1);
  });

  it('is paginated if it is large, and counts only once it is complete (M1, PI3)', () => {
    const member = new PaxosHarness();
    const largeCommand = 'x'.repeat(700 * 1024);
    for (const index of [1, 2, 3]) member.accept(2, 2, [entry(index, 2, largeCommand)]);
    member.advanceClock(ELECTION_US);
    const firstPage = filterSendEffects(member.prepare(3, 6), 'promise')[0]?.message;
    expect(firstPage?.accepted.map((each) => each.entry.index)).toEqual([1]);
    expect(firstPage?.nextIndex).toBe(2);
    expect(filterSendEffects(member.prepare(3, 6, 3), 'promise')[0]?.message).toMatchObject({
      fromIndex: 3,
      nextIndex: 0,
    });

    const candidate = new PaxosHarness();
    candidate.advanceClock(ELECTION_US);
    candidate.promise(2, [acceptedEntry(1, 2, 'a')], 2);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('candidate');
    expect(candidate.sentMessages('prepare', 2).at(-1)).toMatchObject({ fromIndex: 2 });
    candidate.promise(2, [acceptedEntry(2, 2, 'b')]);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('leader');
  });
});

describe('an acceptor', () => {
  it('acknowledges a resent entry that is already chosen, without rewriting it (M9, PI7)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'a')], 1);
    const effects = member.accept(3, 3, [entry(1, 2, 'a'), entry(2, 3, 'b')], 0);
    expect(filterPersistEffects(effects, 'accepted').map(({ record }) => record.accepted.entry.index)).toEqual([2]);
    expect(filterSendEffects(effects, 'accepted')[0]?.message).toMatchObject({
      firstIndex: 1,
      lastIndex: 2,
      throughIndex: 2,
    });
  });

  it('accepts entries in any order, and reports their range and its gap-free prefix (PI9)', () => {
    const member = new PaxosHarness();
    const [outOfOrderReply] = filterSendEffects(member.accept(2, 2, [entry(3, 2, 'c')], 3), 'accepted');
    expect(outOfOrderReply?.message).toMatchObject({ firstIndex: 3, lastIndex: 3, throughIndex: 0 });
    expect(member.commitIndex).toBe(0);
    const gapFillEffects = member.accept(2, 2, [entry(1, 2, 'a'), entry(2, 2, 'b')], 3);
    expect(filterSendEffects(gapFillEffects, 'accepted')[0]?.message).toMatchObject({ throughIndex: 3 });
    expect(appliedCommands(gapFillEffects)).toEqual([
      [1, 'a'],
      [2, 'b'],
      [3, 'c'],
    ]);
  });

  it('applies an entry only once its latest acceptance is durable (R28, PI9)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'a')]);
    const effects = member.accept(3, 3, [entry(1, 2, 'a')], 1);
    const [acceptWrite] = filterPersistEffects(effects, 'accepted');
    expect(effectsOfType(effects, 'apply').map(({ after }) => after)).toEqual([acceptWrite?.mark]);
  });

  it('does not count a re-accepted entry as durable when only the old entry was synced (R19, PI6)', () => {
    const recovered = { term: 3, accepted: [acceptedEntry(1, 2, 'a')] };
    const leader = new PaxosHarness({ recovered }).becomeLeader([acceptedEntry(1, 3, 'b')]);
    const [reacceptance] = filterPersistEffects(leader.effects, 'accepted');
    leader.receiveAck(2, 1);
    leader.confirmPersisted((reacceptance?.mark ?? 0) - 1);
    expect(leader.commitIndex).toBe(0);
    leader.confirmPersisted(reacceptance?.mark);
    expect(leader.commitIndex).toBe(1);
  });

  it('on restart, stops applying chosen entries at a gap left by a lost snapshot (PI9)', () => {
    const log = [1, 2, 4].map((index) => acceptedEntry(index, 2, `${index}`));
    const restarted = new PaxosHarness({ recovered: { term: 2, accepted: log, chosenIndex: 4 } });
    expect(restarted.commitIndex).toBe(2);
    expect(filterSendEffects(restarted.accept(2, 2, [], 4), 'accepted')[0]?.message).toMatchObject({ throughIndex: 2 });
    restarted.accept(2, 2, [entry(3, 2, '3')], 4);
    expect(restarted.commitIndex).toBe(4);
  });

  it('treats an entry as chosen only if it was accepted in the current leader’s ballot (PI8)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'mine')]);
    // A different entry was chosen at index 1, but this member never received it.
    const effects = member.accept(3, 3, [entry(2, 3, 'b')], 2);
    expect(appliedCommands(effects)).toEqual([]);
    expect(appliedCommands(member.accept(3, 3, [entry(1, 3, 'chosen')], 2))).toEqual([
      [1, 'chosen'],
      [2, 'b'],
    ]);
    const mutant = new PaxosHarness({ rules: { learns: (chosenIndex) => chosenIndex } });
    mutant.accept(2, 2, [entry(1, 2, 'mine')]);
    expect(appliedCommands(mutant.accept(3, 3, [entry(2, 3, 'b')], 1))).toEqual([[1, 'mine']]);
  });

  it('on restart, applies exactly what the log records as chosen (PI9)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, [entry(1, 2, 'a')], 1);
    const [chosenWrite] = filterPersistEffects(member.accept(2, 2, [entry(2, 2, 'b')], 1), 'chosen');
    expect(chosenWrite?.record.index).toBe(1);
    const log = [acceptedEntry(1, 2, 'a'), acceptedEntry(2, 2, 'b')];
    const restarted = new PaxosHarness({ recovered: { term: 2, accepted: log, chosenIndex: 1 } });
    expect(appliedCommands(restarted.effects)).toEqual([[1, 'a']]);
  });
});

describe('a member', () => {
  it('does not promise, accept or campaign until its data directory is registered (M6, PI13)', () => {
    const newMember = new PaxosHarness({ recovered: { registered: false, directories: new Map() } });
    expect(filterSendEffects(newMember.prepare(2, 5), 'promise')).toEqual([]);
    expect(filterPersistEffects(newMember.accept(2, 5, [entry(1, 5, 'a')]), 'accepted')).toEqual([]);
    newMember.advanceClock(ELECTION_US);
    expect(newMember.role).toBe('follower');
  });

  it('is rejected, and stops, if its member ID is bound to another data directory (M6, R26, PI13)', () => {
    const member = new PaxosHarness();
    const message = { type: 'prepare', ballot: 5, fromIndex: 1, handover: 0 } as const;
    for (const request of [message, { type: 'register' } as const]) {
      const effects = member.step({ type: 'receive', from: 2, directory: 999, message: request });
      expect(effectsOfType(effects, 'send').map((send) => send.message)).toEqual([{ type: 'refused', directory: 999 }]);
    }
    const wipedMember = new PaxosHarness({ recovered: { registered: false, directories: new Map() } });
    const [stopEffect] = effectsOfType(
      wipedMember.receive(2, { type: 'refused', directory: directoryIdOf(1) }),
      'stop',
    );
    expect(stopEffect?.code).toBe('DirectoryReplaced');
  });
});

describe('membership', () => {
  it('the stored configuration overrides the member list given at restart (PI15)', () => {
    const configuration = encodeConfiguration(initialConfiguration([1, 2, 3, 4, 5]));
    const initialEntry = { ballot: 2, entry: { index: 1, term: 2, origin: null, command: configuration } };
    for (const restarted of [
      new PaxosHarness({ configuration }),
      new PaxosHarness({ recovered: { term: 2, accepted: [initialEntry] } }),
    ]) {
      restarted.advanceClock(ELECTION_US);
      restarted.promise(2);
      restarted.confirmPersisted();
      expect(restarted.role).toBe('candidate');
      restarted.promise(3);
      restarted.confirmPersisted();
      expect(restarted.role).toBe('leader');
    }
  });

  it('a majority is more than half, for every cluster size (S1, PI6)', () => {
    const sizes = [1, 2, 3, 4, 5, 6, 7];
    expect(sizes.map((size) => PAXOS_RULES.majority(size, 'choose'))).toEqual([1, 2, 2, 3, 3, 4, 4]);
  });
});
