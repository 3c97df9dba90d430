/**
 * Checks the invariants of Paxos after every event ("Paxos Made Simple" §2). The checks see what replicas write, send
 * and apply, but not their internal state.
 */

import { defined } from '../../../base/assert.ts';
import { type Archive, varint } from '../../../consensus/codecs.ts';
import { decodeConfiguration, isConfiguration, votingSets } from '../../../consensus/configuration.ts';
import type { PaxosMessage } from '../../../consensus/paxos/index.ts';
import type { Accepted, Configuration, Effect, Entry, Recovered, ReplicaStatus } from '../../../consensus/replica.ts';
import { json, jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { fingerprintOf, StoreInvariants } from '../store/invariants.ts';

/** Ballots stay far below this number in any run. */
const BALLOTS = 2 ** 30;

/** A message or write that takes effect once the write sequence number `after` is durable. */
type Pending = { readonly after: number } & (
  | { readonly type: 'accepted'; readonly index: number; readonly ballot: number }
  | { readonly type: 'promise'; readonly ballot: number }
);

/** What is known of one member. */
interface Seen {
  /** These fields concern the member's current incarnation. */
  pending: Pending[];
  commitIndex: number;
  appliedIndex: number;
  appliedTerm: number;
  promised: number;
  /** These fields span all incarnations on the current disk: what the member told others, and what was durable. */
  saidBallot: number;
  everApplied: number;
  /** What it accepted durably, except entries that a snapshot covered at its last start. */
  accepted: [index: number, ballot: number][];
}

interface Proposed {
  readonly fingerprint: number;
  /** The members that have accepted the proposal durably, one bit for each. */
  acceptors: number;
  /** Whether the proposal is a no-op that fills a gap. */
  readonly fills: boolean;
}

interface Chosen {
  readonly ballot: number;
  readonly fingerprint: number;
  readonly fills: boolean;
}

/** A chosen configuration, which governs the indexes after its own. */
interface Ruling {
  readonly index: number;
  /** The ballot that chose it. Lower ballots choose nothing under it, because their leaders did not know it. */
  readonly ballot: number;
  readonly voters: readonly number[];
  readonly joint: boolean;
}

export class PaxosInvariants extends StoreInvariants<PaxosMessage> {
  #seen: Seen[];
  /** Proposals, by index * BALLOTS + ballot. */
  #proposed = new Map<number, Proposed>();
  /** For each index, the proposal that a majority has accepted in one ballot. */
  #chosen = new Map<number, Chosen>();
  /** Number of indexes at which the chosen entry came too late and was applied as a no-op. */
  late = 0;
  #rulings: Ruling[];
  /** Indexes with a proposed configuration that nobody has learned yet. The voters for later indexes are undecided. */
  #open = new Set<number>();
  /** What was durably accepted after an open index, by index * BALLOTS + ballot. */
  #waiting = new Set<number>();

  /** The first `founders` members bootstrap the cluster. The others may be added later. */
  constructor(members: number, violated: RunContext['violated'], founders: number) {
    super(violated);
    this.#seen = Array.from({ length: members + 1 }, nothingSeen);
    const voters = Array.from({ length: founders }, (_, i) => i + 1);
    this.#rulings = [{ index: 0, ballot: 0, voters, joint: false }];
    this.noteVoters(voters);
  }

  override counts(): Readonly<Record<string, number>> {
    return { late: this.late };
  }

  restsAt(index: number, { commitIndex }: ReplicaStatus): boolean {
    return commitIndex === index;
  }

  // ── Incarnations ──────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Everything that a member told others was durable before, so the member still knows it after a restart (zoo rule
   * M3).
   */
  onStart(member: number, { term, accepted = [], snapshotIndex }: Recovered): void {
    const seen = this.#of(member);
    if (term < seen.saidBallot) {
      this.violated('Memory', `member ${member} promised ballot ${seen.saidBallot}, and starts again with ${term}`);
    }
    const ballots = new Map(accepted.map(({ entry, ballot }) => [entry.index, ballot]));
    seen.accepted = seen.accepted.filter(([index]) => index > snapshotIndex);
    for (const [index, ballot] of seen.accepted) {
      if ((ballots.get(index) ?? 0) >= ballot) continue;
      this.violated('Memory', `member ${member} accepted ballot ${ballot} at ${index}, and has forgotten it`);
    }
    const last = accepted.at(-1)?.entry.index ?? snapshotIndex;
    if (last < seen.everApplied) {
      this.violated('Memory', `member ${member} applied ${seen.everApplied}, and starts again with ${last}`);
    }
    seen.promised = term;
    // Some of these records may have become durable after the process died. They count, too.
    seen.accepted = [];
    for (const { entry, ballot } of accepted) this.#onDurable(member, entry.index, ballot);
  }

  onCrash(member: number): void {
    const { saidBallot, everApplied, accepted } = this.#of(member);
    this.#seen[member] = { ...nothingSeen(), saidBallot, everApplied, accepted };
  }

  /** The member has a new disk. It has forgotten everything and must not act as if it remembered (zoo rule M6). */
  onWiped(member: number): void {
    this.#seen[member] = nothingSeen();
  }

  onInstalled(member: number, _: number, term: number): void {
    this.installed++;
    this.#of(member).appliedTerm = term;
  }

  onLoaded(member: number, appliedIndex: number): void {
    this.#of(member).appliedIndex = appliedIndex;
    // The state does not contain the term of its last entry. The first member that applied the entry told it.
    this.#of(member).appliedTerm = this.applied[appliedIndex - 1]?.term ?? 0;
  }

  /**
   * A member that starts, or has installed a snapshot, knows the voters of its time. One that joins knows none at
   * first.
   */
  onMembers(member: number, { configuration, commitIndex }: ReplicaStatus): void {
    const voters = votersOf(configuration);
    const expected = this.#rulingAt(commitIndex + 1).voters;
    if (String(voters) === String(expected) || configuration.members.length === 0) return;
    this.violated(
      'Membership',
      `member ${member} holds [${voters}] for the voters at ${commitIndex}, not [${expected}]`,
    );
  }

  /**
   * The voters change in two steps: the new ones choose, and then the old ones leave (consensus/paxos/SPEC.md,
   * "Membership").
   */
  #onConfiguration({ index, command }: Entry): void {
    const configuration = decodeConfiguration(command);
    const { ballot } = defined(this.#chosen.get(index), 'what is learned was chosen');
    const before = defined(this.#rulings.at(-1), 'there always is one');
    const voters = votersOf(configuration);
    const { joint } = configuration;
    if (joint ? before.joint : String(voters) !== String(before.voters)) {
      const sentence = `the configuration at index ${index} does not follow from the one before it`;
      this.violated('Membership', `${sentence}: voters [${before.voters}], then [${voters}]`);
    }
    this.#rulings.push({ index, ballot, voters, joint });
    this.newest = configuration;
    this.noteVoters(voters);
  }

  #rulingAt(index: number): Ruling {
    return defined(
      this.#rulings.findLast((ruling) => ruling.index < index),
      'the first members rule from index 1',
    );
  }

  // ── Accepting and choosing (§2.2) ─────────────────────────────────────────────────────────────────────────

  onEffect(member: number, effect: Effect<PaxosMessage>): void {
    if (effect.type === 'apply' && this.#open.delete(effect.entry.index)) {
      if (isConfiguration(effect.entry)) this.#onConfiguration(effect.entry);
      for (const key of this.#waiting) this.#choose(Math.floor(key / BALLOTS), key % BALLOTS);
    }
    const { pending } = this.#of(member);
    if (effect.type === 'persist' && effect.record.type === 'accepted') {
      const { accepted } = effect.record;
      this.#onAccepted(member, accepted);
      pending.push({ type: 'accepted', index: accepted.entry.index, ballot: accepted.ballot, after: effect.mark });
    }
    if (effect.type !== 'send' || effect.message.type !== 'promise') return;
    pending.push({ type: 'promise', ballot: effect.message.ballot, after: effect.after });
    this.onPersisted(member, 0);
  }

  /**
   * Checks P1a: a member accepts no ballot below the one that it promised. Checks P2b: once a value is chosen, every
   * higher ballot proposes the same value.
   */
  #onAccepted(member: number, { ballot, entry }: Accepted): void {
    const { saidBallot } = this.#of(member);
    const { index } = entry;
    if (ballot < saidBallot) {
      const sentence = `member ${member} accepted ballot ${ballot} at ${index}, after it had promised ${saidBallot}`;
      this.violated('Promise', sentence);
    }
    const fingerprint = fingerprintOf(entry);
    const chosen = this.#chosen.get(index);
    if (chosen !== undefined && ballot > chosen.ballot && fingerprint !== chosen.fingerprint) {
      const sentence = `ballot ${ballot} proposes another entry for index ${index} than ballot ${chosen.ballot} chose`;
      this.violated('One value chosen', sentence, { term: ballot, index });
    }
    if (isConfiguration(entry) && chosen === undefined) this.#open.add(index);
    const proposed = this.#proposed.get(index * BALLOTS + ballot);
    if (proposed === undefined)
      this.#proposed.set(index * BALLOTS + ballot, { fingerprint, acceptors: 0, fills: entry.term === 0 });
    else if (proposed.fingerprint !== fingerprint) {
      this.violated('One proposal', `ballot ${ballot} has two proposals for index ${index}`);
    }
  }

  onPersisted(member: number, mark: number): void {
    const seen = this.#of(member);
    if (seen.pending.length === 0) return;
    for (const each of seen.pending) {
      if (each.after > mark) continue;
      seen.saidBallot = Math.max(seen.saidBallot, each.ballot);
      if (each.type === 'accepted') this.#onDurable(member, each.index, each.ballot);
    }
    seen.pending = seen.pending.filter(({ after }) => after > mark);
  }

  #onDurable(member: number, index: number, ballot: number): void {
    const seen = this.#of(member);
    seen.accepted.push([index, ballot]);
    const proposed = defined(this.#proposed.get(index * BALLOTS + ballot), 'what is durable was written');
    proposed.acceptors |= 1 << member;
    this.#choose(index, ballot);
  }

  /**
   * A value is chosen when a majority of the voters has accepted it in one ballot. No other value is ever chosen for
   * that index (§2.2, P2).
   */
  #choose(index: number, ballot: number): void {
    const key = index * BALLOTS + ballot;
    for (const open of this.#open) {
      if (open >= index) continue;
      this.#waiting.add(key);
      return;
    }
    this.#waiting.delete(key);
    const ruling = this.#rulingAt(index);
    const { fingerprint, fills, acceptors } = defined(this.#proposed.get(key), 'it was proposed');
    const accepted = ruling.voters.filter((voter) => (acceptors & (1 << voter)) !== 0);
    if (accepted.length * 2 <= ruling.voters.length || ballot < ruling.ballot) return;
    const chosen = this.#chosen.get(index);
    if (chosen === undefined) this.#chosen.set(index, { fingerprint, ballot, fills });
    else if (chosen.fingerprint !== fingerprint) {
      const ballots = `in ballot ${ballot}, and another one in ballot ${chosen.ballot}`;
      this.violated('One value chosen', `a majority accepted a proposal for index ${index} ${ballots}`, {
        term: ballot,
        index,
      });
    }
  }

  // ── Learning (§2.3) ───────────────────────────────────────────────────────────────────────────────────────

  onApplied(member: number, entry: Entry): void {
    const seen = this.#of(member);
    const { index, term } = entry;
    if (index !== seen.appliedIndex + 1) {
      this.violated('Apply order', `member ${member} applied index ${index} after ${seen.appliedIndex}`);
    }
    if (term < seen.appliedTerm) {
      this.violated('Leaders in order', `member ${member} applied term ${term} after term ${seen.appliedTerm}`);
    }
    seen.appliedIndex = index;
    seen.appliedTerm = term;
    seen.everApplied = Math.max(seen.everApplied, index);
    this.checkApplied(member, entry);
  }

  protected override onFirstApplied(entry: Entry, fingerprint: number): void {
    const chosen = this.#chosen.get(entry.index);
    if (chosen === undefined) this.violated('Chosen', `index ${entry.index} was applied before anything was chosen`);
    else if (chosen.fingerprint !== fingerprint) {
      // Only a no-op may replace the chosen entry, if that came too late.
      if (entry.origin !== null || entry.command.length > 0) {
        this.violated('Chosen', `index ${entry.index} was applied as something that was not chosen`);
      }
      if (!chosen.fills) this.late++;
    }
  }

  onStatus(member: number, { role, term, commitIndex, lastIndex }: ReplicaStatus): void {
    const seen = this.#of(member);
    if (term < seen.promised) {
      this.violated('Promise', `member ${member} went back from ballot ${seen.promised} to ${term}`);
    }
    if (commitIndex < seen.commitIndex || commitIndex > lastIndex) {
      const before = `it was ${seen.commitIndex}, and its log ends at ${lastIndex}`;
      this.violated('Commit index', `member ${member} commits ${commitIndex}: ${before}`);
    }
    seen.promised = term;
    seen.commitIndex = commitIndex;
    if (role !== 'leader') return;
    const leader = this.leaders.get(term);
    if (leader === undefined) this.leaders.set(term, member);
    else if (leader !== member) this.violated('Ballots', `members ${leader} and ${member} both lead ballot ${term}`);
  }

  /**
   * Checks P2b once more for the whole run, because a higher ballot may have proposed before the lower one was chosen.
   */
  sweep(): void {
    for (const [key, { fingerprint }] of this.#proposed) {
      const index = Math.floor(key / BALLOTS);
      const chosen = this.#chosen.get(index);
      if (chosen === undefined || key % BALLOTS <= chosen.ballot || fingerprint === chosen.fingerprint) continue;
      this.violated('One value chosen', `a later ballot proposed another entry for index ${index} than was chosen`, {
        index,
      });
    }
  }

  override archive(field: Archive): void {
    super.archive(field);
    this.#seen = field(json(), this.#seen);
    this.#proposed = field(jsonMap(), this.#proposed);
    this.#chosen = field(jsonMap(), this.#chosen);
    this.late = field(varint, this.late);
    this.#rulings = field(json(), this.#rulings);
    this.#open = field(jsonSet(), this.#open);
    this.#waiting = field(jsonSet(), this.#waiting);
  }

  #of(member: number): Seen {
    return defined(this.#seen[member], 'a member has an id from 1 to n');
  }
}

function nothingSeen(): Seen {
  const life = { pending: [], commitIndex: 0, appliedIndex: 0, appliedTerm: 0, promised: 0 };
  return { ...life, saidBallot: 0, everApplied: 0, accepted: [] };
}

function votersOf(configuration: Configuration): readonly number[] {
  return votingSets(configuration)[0] ?? [];
}
