import { describe, expect, it } from 'vitest';
import { acceptedEntry, PaxosHarness } from '../../../test/consensus/paxos/paxos-harness.ts';
import { effectsOfType, entry } from '../../../test/consensus/replica-harness.ts';

/**
 * Index 1 was first proposed in ballot 5. Index 2 is a late entry: it follows index 1, but was first proposed in the
 * older ballot 1, in which only one member accepted it.
 */
const LOG_WITH_LATE_ENTRY = [
  acceptedEntry(1, 5, '', 5),
  acceptedEntry(2, 6, 'late', 1),
  acceptedEntry(3, 6, 'later', 5),
];

describe('a late entry (an older leader’s entry that follows a newer leader’s entry)', () => {
  it('is applied as a no-op, so that applied terms never decrease (PI10)', () => {
    const recovered = { term: 6, accepted: LOG_WITH_LATE_ENTRY, chosenIndex: 3 };
    const appliedEntries = effectsOfType(new PaxosHarness({ recovered }).effects, 'apply').map(
      (effect) => effect.entry,
    );
    expect(appliedEntries.map(({ term }) => term)).toEqual([5, 5, 5]);
    expect(appliedEntries.map(({ origin }) => origin === null)).toEqual([true, true, false]);
    const mutant = new PaxosHarness({ recovered, rules: { isLate: () => false } });
    expect(effectsOfType(mutant.effects, 'apply').map((effect) => effect.entry.term)).toEqual([5, 1, 5]);
  });

  it('is applied as a no-op even if the newer entry is in a snapshot (PI10)', () => {
    const recovered = {
      term: 6,
      snapshotIndex: 1,
      snapshotTerm: 5,
      accepted: LOG_WITH_LATE_ENTRY.slice(1),
      chosenIndex: 2,
    };
    expect(effectsOfType(new PaxosHarness({ recovered }).effects, 'apply')[0]?.entry).toMatchObject({
      index: 2,
      term: 5,
      origin: null,
    });
  });

  it('does not resolve its proposal, so the proposer retransmits the command (PI10)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, []);
    member.propose(1, 'x');
    const [forwarded] = member.sentMessages('forward', 2).flatMap(({ proposals }) => proposals);
    const lateEntry = { index: 2, term: 2, origin: forwarded?.origin ?? null, command: new Uint8Array(1) };
    member.accept(3, 6, [entry(1, 3), lateEntry], 2);
    expect(member.commitIndex).toBe(2);
    member.advanceClock(1_100_000);
    member.accept(2, 8, []);
    expect(member.sentMessages('forward', 2)).toHaveLength(2);
  });

  it('a gap-filling no-op does not make the entries after it late (PI5, PI10)', () => {
    const leader = new PaxosHarness({ recovered: { term: 2 } }).becomeLeader([acceptedEntry(2, 2, 'b')]);
    leader.confirmPersisted();
    const appliedEntries = effectsOfType(leader.receiveAck(2), 'apply').map((effect) => effect.entry);
    expect(appliedEntries.map(({ term }) => term)).toEqual([0, 2, leader.ballot]);
  });
});
