/** IDs in titles refer to invariants in SPEC.md (PI…) and to rules in zoo/README.md. */
import { describe, expect, it } from 'vitest';
import {
  acceptedEntry,
  appliedCommands,
  PaxosHarness,
  type PaxosHarnessOptions,
} from '../../../test/consensus/paxos/paxos-harness.ts';
import {
  ELECTION_US,
  effectsOfType,
  entry,
  filterPersistEffects,
  filterSendEffects,
  HEARTBEAT_US,
} from '../../../test/consensus/replica-harness.ts';

const decodeText = (command: Uint8Array): string => new TextDecoder().decode(command);

/** Returns the entries that a new leader re-proposes, excluding the new entry that opens its ballot. */
function reproposedEntries(leader: PaxosHarness): [index: number, command: string][] {
  const entries = filterPersistEffects(leader.effects, 'accepted').map(({ record }) => record.accepted.entry);
  return entries.slice(0, -1).map(({ index, command }) => [index, decodeText(command)]);
}

describe('a new leader', () => {
  it('re-proposes the highest-ballot entry at each index, including its own entries (M4, PI4)', () => {
    const recovered = {
      term: 6,
      accepted: [acceptedEntry(1, 2, 'old'), acceptedEntry(2, 6, 'own'), acceptedEntry(3, 3, 'own')],
    };
    const options = { members: 5, recovered };
    const winElection = (harness: PaxosHarness): PaxosHarness => {
      harness.advanceClock(ELECTION_US);
      harness.promise(2, [acceptedEntry(1, 5, 'newest'), acceptedEntry(2, 3, 'older'), acceptedEntry(3, 4, 'newer')]);
      harness.promise(3, [acceptedEntry(1, 4, 'newer'), acceptedEntry(2, 5, 'older')]);
      harness.confirmPersisted();
      return harness;
    };
    const expected = [
      [1, 'newest'],
      [2, 'own'],
      [3, 'newer'],
    ];
    expect(reproposedEntries(winElection(new PaxosHarness(options)))).toEqual(expected);
    // The rule `binds` decides whether a reported proposal replaces the best one so far. This mutant always replaces
    // it, so the last promise received wins: a common misreading of the paper.
    expect(reproposedEntries(winElection(new PaxosHarness({ ...options, rules: { binds: () => true } })))).not.toEqual(
      expected,
    );
  });

  it('campaigns immediately after a restart if it is the only voter and leases are off', () => {
    const roleAfterRestart = (options: PaxosHarnessOptions): string => {
      const member = new PaxosHarness({ recovered: { term: 1, accepted: [acceptedEntry(1, 1, 'a')] }, ...options });
      member.advanceClock(0);
      member.confirmPersisted();
      return member.role;
    };
    expect(roleAfterRestart({ members: 1 })).toBe('leader');
    expect(roleAfterRestart({ members: 1, leaseReads: true })).toBe('follower');
    expect(roleAfterRestart({ members: 2 })).toBe('follower');
  });

  it('fills gaps with no-ops, so that later entries can be applied (M2, PI5)', () => {
    const leader = new PaxosHarness().becomeLeader([acceptedEntry(3, 2, 'c')]);
    expect(reproposedEntries(leader)).toEqual([
      [1, ''],
      [2, ''],
      [3, 'c'],
    ]);
    leader.confirmPersisted();
    const effects = leader.receiveAck(2);
    expect(appliedCommands(effects)).toEqual([
      [1, ''],
      [2, ''],
      [3, 'c'],
      [4, ''],
    ]);
  });

  it('sends one prepare that covers all indexes after its known chosen prefix (PI4)', () => {
    const log = [acceptedEntry(1, 2, 'a'), acceptedEntry(2, 2, 'b')];
    const candidate = new PaxosHarness({ recovered: { term: 2, accepted: log, chosenIndex: 1 } });
    candidate.advanceClock(ELECTION_US);
    expect(candidate.sentMessages('prepare')).toEqual(
      [2, 3].map(() => ({ type: 'prepare', ballot: 4, fromIndex: 2, handover: 0 })),
    );
  });

  it('promises its own ballot last, so that it can follow a lower ballot if it loses (PI2)', () => {
    const candidate = new PaxosHarness({ members: 5 });
    candidate.accept(2, 2, []);
    candidate.advanceClock(ELECTION_US);
    candidate.promise(3);
    expect(candidate.sentMessages('prepare')[0]?.ballot).toBe(6);
    candidate.accept(2, 2, [entry(1, 2, 'a')]);
    expect(candidate.status()).toMatchObject({ role: 'follower', leader: 2, term: 2 });
    // A late promise does not make the member a candidate again.
    candidate.promise(4);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('follower');
  });

  it('ignores stale pages of a promise (PI4)', () => {
    const candidate = new PaxosHarness();
    candidate.advanceClock(ELECTION_US);
    const stalePage = { type: 'promise', ballot: 1, fromIndex: 7, accepted: [], nextIndex: 0 } as const;
    candidate.receive(2, stalePage);
    candidate.confirmPersisted();
    expect(candidate.role).toBe('candidate');
  });
});

describe('the leader in phase 2', () => {
  it('needs durable accepts from a majority, and counts its own accept only once it is durable (PI6)', () => {
    const leader = new PaxosHarness({ members: 5 }).leadAndCommit();
    const previousCommitIndex = leader.commitIndex;
    leader.propose(1);
    leader.receiveAck(2);
    leader.receiveAck(2);
    leader.receiveAck(3);
    expect(leader.commitIndex).toBe(previousCommitIndex);
    leader.confirmPersisted();
    expect(leader.commitIndex).toBe(previousCommitIndex + 1);
  });

  it('does not count a peer that lost accepted entries until it has re-accepted them (PI16)', () => {
    const leader = new PaxosHarness({ members: 5 }).leadAndCommit();
    const previousCommitIndex = leader.commitIndex;
    leader.propose(1);
    leader.confirmPersisted();
    leader.receiveAck(2);
    for (let heartbeats = 0; heartbeats < 3; heartbeats++) {
      leader.receiveAck(2, previousCommitIndex);
      leader.advanceClock(HEARTBEAT_US);
    }
    expect(
      leader.sentMessages('accept', 2).filter(({ entries }) => entries[0]?.index === previousCommitIndex + 1),
    ).toHaveLength(2);
    leader.receiveAck(3);
    // The network duplicates an old reply.
    const staleReply = { round: 1, firstIndex: 1, lastIndex: 0, throughIndex: previousCommitIndex + 1 };
    leader.receive(2, { type: 'accepted', ballot: leader.ballot, ...staleReply });
    expect(leader.commitIndex).toBe(previousCommitIndex);
    leader.receiveAck(2);
    expect(leader.commitIndex).toBe(previousCommitIndex + 1);
  });

  it('handles acknowledgements out of order, but applies entries in order (PI6)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    const nextIndex = leader.commitIndex + 1;
    for (const id of [1, 2]) leader.propose(id, `${id}`);
    leader.confirmPersisted();
    const reply = { type: 'accepted', ballot: leader.ballot, round: 1 } as const;
    const second = { firstIndex: nextIndex + 1, lastIndex: nextIndex + 1, throughIndex: nextIndex - 1 };
    expect(appliedCommands(leader.receive(2, { ...reply, ...second }))).toEqual([]);
    const first = { firstIndex: nextIndex, lastIndex: nextIndex, throughIndex: nextIndex };
    // Another member accepts this entry, so each entry has a different majority.
    expect(appliedCommands(leader.receive(3, { ...reply, ...first }))).toEqual([
      [nextIndex, '1'],
      [nextIndex + 1, '2'],
    ]);
  });

  it('ignores replies to an earlier ballot (PI6)', () => {
    const leader = new PaxosHarness().becomeLeader();
    leader.confirmPersisted();
    const staleReply = {
      type: 'accepted',
      ballot: leader.ballot - 1,
      round: 1,
      firstIndex: 1,
      lastIndex: 1,
      throughIndex: 1,
    } as const;
    leader.receive(2, staleReply);
    expect(leader.commitIndex).toBe(0);
  });

  it('sends unchosen entries immediately, and chosen entries only to peers that lack them (PI4)', () => {
    const leader = new PaxosHarness({ recovered: { accepted: [acceptedEntry(1, 1, 'a')], chosenIndex: 1 } });
    leader.becomeLeader();
    expect(leader.sentMessages('accept', 2)[0]?.entries.map(({ index }) => index)).toEqual([2]);
    const effects = leader.receiveAck(2, 0);
    expect(filterSendEffects(effects, 'accept', 2)[0]?.message.entries.map(({ index }) => index)).toEqual([1, 2]);
  });

  it('retransmits from the peer’s last reported index, even if that index has decreased', () => {
    const leader = new PaxosHarness().leadAndCommit();
    leader.propose(1);
    const [originalAccept] = leader
      .sentMessages('accept', 3)
      .filter(({ entries }) => entries.length > 0)
      .slice(-1);
    const nextRetransmission = (): unknown => {
      const effects = [
        leader.advanceClock(HEARTBEAT_US),
        leader.advanceClock(HEARTBEAT_US),
        leader.advanceClock(HEARTBEAT_US),
      ].flat();
      return filterSendEffects(effects, 'accept', 3)
        .map(({ message }) => message.entries)
        .filter((entries) => entries.length > 0)[0];
    };
    expect(nextRetransmission()).toEqual(originalAccept?.entries);
    leader.receiveAck(3);
    leader.receiveAck(3, 0);
    expect((nextRetransmission() as { index: number }[])[0]?.index).toBe(1);
  });
});

describe('a read', () => {
  it("waits until the ballot's first entry is chosen (M8, PI11)", () => {
    const mutant = new PaxosHarness({ rules: { mayServeReads: () => true } });
    const countReadyReads = (leader: PaxosHarness): number => {
      leader.becomeLeader([acceptedEntry(1, 2, 'a')]).confirmPersisted();
      leader.read(9);
      leader.receiveAck(2, 0);
      leader.receiveAck(2, 0);
      return effectsOfType(leader.effects, 'readReady').length;
    };
    expect(countReadyReads(new PaxosHarness())).toBe(0);
    // The mutant serves the read too early, so the read could miss entries chosen under an earlier leader.
    expect(countReadyReads(mutant)).toBe(1);
  });

  it('is served only after a majority has acknowledged a round that began after the read (M8, R9, PI11)', () => {
    const leader = new PaxosHarness({ members: 5 }).leadAndCommit();
    leader.read(9);
    const countReadyReads = (): number => effectsOfType(leader.effects, 'readReady').length;
    leader.receiveAck(2);
    leader.receiveAck(2);
    expect(countReadyReads()).toBe(0);
    leader.receiveAck(3);
    expect(countReadyReads()).toBe(1);
  });

  it('is not answered by a leader that has lost its quorum and steps down (M8, PI11)', () => {
    const leader = new PaxosHarness().leadAndCommit();
    leader.advanceClock(ELECTION_US);
    leader.read(9);
    leader.advanceClock(ELECTION_US);
    expect(leader.role).not.toBe('leader');
    expect(effectsOfType(leader.effects, 'readReady')).toEqual([]);
  });
});

describe('a proposal', () => {
  it('ends as Unknown if its outcome is not known, and as NoLeader if it was never sent (R23, R21)', () => {
    const member = new PaxosHarness();
    member.propose(1);
    member.accept(2, 2, []);
    member.advanceClock(HEARTBEAT_US);
    expect(member.sentMessages('forward', 2)).toHaveLength(1);
    const isolatedMember = new PaxosHarness();
    isolatedMember.propose(1);
    for (const harness of [member, isolatedMember]) harness.advanceClock(5 * ELECTION_US);
    expect([member, isolatedMember].map((harness) => effectsOfType(harness.effects, 'rejected')[0]?.reason)).toEqual([
      'Unknown',
      'NoLeader',
    ]);
  });

  it('is retransmitted by the proposing member whenever the leader’s ballot changes (R27)', () => {
    const member = new PaxosHarness();
    member.accept(2, 2, []);
    member.propose(1);
    member.accept(3, 3, []);
    // The same leader has a new ballot. It dropped any proposals that arrived between its two ballots.
    member.accept(3, 6, []);
    expect([2, 3].map((leader) => member.sentMessages('forward', leader).length)).toEqual([1, 2]);
  });
});

it('a member behaves the same after each save and load (PI14)', () => {
  const [original, reloaded] = [new PaxosHarness(), new PaxosHarness()];
  const steps: ((harness: PaxosHarness) => unknown)[] = [
    (harness) => harness.accept(2, 2, [entry(1, 2, 'a'), entry(3, 2, 'c')], 1),
    (harness) => harness.propose(1),
    (harness) => harness.read(2),
    (harness) => harness.confirmPersisted(),
    (harness) => harness.advanceClock(ELECTION_US),
    (harness) => harness.promise(2, [acceptedEntry(2, 2, 'b')], 3),
    (harness) => harness.promise(2),
    (harness) => harness.confirmPersisted(),
    (harness) => harness.confirmPersisted(),
    (harness) => harness.receiveAck(2, 2),
    (harness) => harness.advanceClock(HEARTBEAT_US),
    (harness) => harness.receiveAck(3),
    (harness) => harness.prepare(2, 5, 1, 1),
    (harness) => harness.confirmPersisted(),
  ];
  for (const step of steps) {
    for (const harness of [original, reloaded]) step(harness);
    reloaded.reload();
    expect(reloaded.saveState()).toEqual(original.saveState());
  }
  expect(reloaded.effects).toEqual(original.effects);
});
