/**
 * Checks Raft's invariants after every event, using the names from Figure 3 of the Raft paper. The checks see what
 * replicas emit and apply, but not their internal state. Labels such as R26 refer to rules in zoo/README.md.
 */

import { defined } from '../../../base/assert.ts';
import { type FieldSerializer, varint } from '../../../consensus/codecs.ts';
import { decodeConfiguration, isConfiguration, votingSets } from '../../../consensus/configuration.ts';
import type { RaftMessage } from '../../../consensus/raft/message.ts';
import type { Effect, Entry, RecoveredState, ReplicaStatus } from '../../../consensus/replica.ts';
import { json, jsonMap } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { hashEntry, StoreInvariants } from '../store/invariants.ts';

/**
 * A follower's acknowledgement. `durabilityBarrier` is a write sequence number: the message may be sent only once that
 * write is durable.
 */
interface Acknowledgement {
  readonly term: number;
  readonly index: number;
  readonly durabilityBarrier: number;
}

interface Vote {
  readonly term: number;
  readonly candidate: number;
  /** The durability barrier: the sequence number of the write that must be durable before the vote is sent. */
  readonly after: number;
}

/** The durable promises (term, vote and acknowledgements) that a member has made to others, and must never forget. */
interface Commitments {
  /** The latest term in which the member voted, acknowledged entries or led. */
  term: number;
  /** The candidate that the member voted for in `term`, or 0 if none is known. */
  votedFor: number;
  /** The last term in which the member acknowledged entries, and the highest index acknowledged in that term. */
  acknowledgedTerm: number;
  acknowledgedIndex: number;
  appliedIndex: number;
}

/** The observed state of one member. `terms[i]` is the term of the entry at index `base + 1 + i` of its log. */
interface ObservedMember {
  base: number;
  /** The term of the entry at index `base`, or -1 if it is unknown. */
  baseTerm: number;
  terms: number[];
  commitIndex: number;
  appliedIndex: number;
  role: ReplicaStatus['role'];
  term: number;
  /** Votes that must not be sent before their write is durable. */
  votes: Vote[];
  /** Acknowledgements that must not be sent before their write is durable, in the order of the writes. */
  acknowledgements: Acknowledgement[];
}

interface WrittenEntry {
  readonly previousTerm: number;
  readonly fingerprint: number;
}

/** An upper bound on terms, used to pack a term and another number into one key. */
const TERM_LIMIT = 0x100000;

/** Checks Raft's invariants in one run. */
export class Invariants extends StoreInvariants<RaftMessage> {
  #observedMembers: ObservedMember[];
  #commitments: Commitments[];
  /** Entries that were written, by index * TERM_LIMIT + term. */
  #writtenEntries = new Map<number, WrittenEntry>();
  /** The candidate for which each member voted, by member * TERM_LIMIT + term. */
  #votes = new Map<number, number>();
  /** For each term, the highest index that a member in that term knew to be committed. */
  #commitIndexByTerm = new Map<number, number>();
  #configurationIndex = 0;

  constructor(members: number, reportViolation: RunContext['violated']) {
    super(reportViolation);
    this.#observedMembers = Array.from({ length: members + 1 }, newObservedMember);
    this.#commitments = Array.from({ length: members + 1 }, newCommitments);
  }

  onStart(member: number, recovered: RecoveredState): void {
    const observed = newObservedMember();
    const first = recovered.entries[0];
    const hasTrailingEntries = first !== undefined && first.index <= recovered.snapshotIndex;
    observed.base = hasTrailingEntries ? first.index - 1 : recovered.snapshotIndex;
    observed.baseTerm = hasTrailingEntries ? -1 : recovered.snapshotTerm;
    observed.terms = recovered.entries.map((entry) => entry.term);
    observed.term = recovered.term;
    // A driver may load the state machine before it starts the replica.
    observed.appliedIndex = this.#getMember(member).appliedIndex;
    this.#observedMembers[member] = observed;
    this.#checkRecoveredState(member, recovered);
  }

  /** The member has a new disk. Its commitments are lost, but it still must not vote twice in a term (R26). */
  onWiped(member: number): void {
    this.#commitments[member] = newCommitments();
  }

  /** A leader's snapshot replaced the member's whole log. */
  onInstalled(member: number, index: number, term: number): void {
    const observed = this.#getMember(member);
    observed.base = index;
    observed.baseTerm = term;
    observed.terms = [];
    this.installed++;
  }

  /** The process has crashed. Messages that were still waiting for a disk write were never sent. */
  onCrash(member: number): void {
    this.#observedMembers[member] = newObservedMember();
  }

  onEffect(member: number, effect: Effect<RaftMessage>): void {
    if (effect.type === 'apply' && isConfiguration(effect.entry)) this.#onConfiguration(effect.entry);
    if (effect.type === 'persist' && effect.record.type === 'entry') this.#onWritten(member, effect.record.entry);
    if (effect.type !== 'send') return;
    const { to, after, message } = effect;
    if (message.type === 'appended') {
      const { term, matchIndex: index } = message;
      this.#getMember(member).acknowledgements.push({ term, index, durabilityBarrier: after });
    } else if (message.type === 'voteReply' && message.granted && !message.preVote) {
      this.#getMember(member).votes.push({ term: message.term, candidate: to, after });
    } else {
      return;
    }
    this.onPersisted(member, 0);
  }

  /**
   * Records votes once they are durable and may be sent. Checks that each member votes once per term, even across
   * crashes and lost disks (Raft §5.2; R2, R26).
   */
  onPersisted(member: number, durableWriteSeq: number): void {
    const observed = this.#getMember(member);
    const commitments = this.#getCommitments(member);
    while (observed.acknowledgements.length > 0) {
      const { term, index, durabilityBarrier } = observed.acknowledgements[0] as Acknowledgement;
      if (durabilityBarrier > durableWriteSeq) break;
      observed.acknowledgements.shift();
      recordAcknowledgement(commitments, term, index);
    }
    if (observed.votes.length === 0) return;
    for (const { term, candidate, after } of observed.votes) {
      if (after > durableWriteSeq) continue;
      if (term >= commitments.term) {
        commitments.term = term;
        commitments.votedFor = candidate;
      }
      const key = member * TERM_LIMIT + term;
      const earlierVote = this.#votes.get(key);
      if (earlierVote !== undefined && earlierVote !== candidate) {
        this.violated(
          'One vote per term',
          `member ${member} voted for ${earlierVote} and for ${candidate} in term ${term}`,
        );
      }
      this.#votes.set(key, candidate);
    }
    observed.votes = observed.votes.filter((vote) => vote.after > durableWriteSeq);
  }

  onApplied(member: number, entry: Entry): void {
    const observed = this.#getMember(member);
    const { index } = entry;
    if (index !== observed.appliedIndex + 1) {
      this.violated('Apply order', `member ${member} applied index ${index} after ${observed.appliedIndex}`);
    }
    observed.appliedIndex = index;
    this.#getCommitments(member).appliedIndex = index;
    this.checkApplied(member, entry);
  }

  /**
   * Checks that voters change only through a joint configuration of the old and the new voters, and that the next
   * configuration has exactly the new voters (Raft §6).
   */
  #onConfiguration({ index, command }: Entry): void {
    if (index <= this.#configurationIndex) return;
    const next = decodeConfiguration(command);
    const previousConfiguration = this.newest;
    this.newest = next;
    this.#configurationIndex = index;
    for (const voters of votingSets(next)) {
      this.recordSoleVoter(voters);
    }
    if (previousConfiguration === null) return;
    const [incoming, outgoing] = votingSets(next).map(String);
    const [previous] = votingSets(previousConfiguration).map(String);
    const isValid = next.joint ? !previousConfiguration.joint && outgoing === previous : incoming === previous;
    if (isValid && next.nextMember >= previousConfiguration.nextMember) return;
    const sentence = `the configuration at index ${index} does not follow from the one before it`;
    this.violated('Joint consensus', `${sentence}: voters [${previous}], then [${incoming}]`);
  }

  /** Checks the membership that a member loads from a snapshot, which overrides the one in its log (Raft §7). */
  onMembers(member: number, { configuration, configurationIndex, commitIndex }: ReplicaStatus): void {
    if (configurationIndex > commitIndex || this.#configurationIndex > commitIndex) return;
    const committed = this.newest;
    const voters = votingSets(configuration).join(' and ');
    const isValid = committed === null ? !configuration.joint : voters === votingSets(committed).join(' and ');
    if (isValid) return;
    this.violated(
      'Membership',
      `member ${member} has [${voters}] as the voters at ${commitIndex}, which was never a configuration`,
    );
  }

  /** Called when the state machine is loaded from a snapshot or at startup. */
  onLoaded(member: number, appliedIndex: number): void {
    this.#getMember(member).appliedIndex = appliedIndex;
  }

  onStatus(member: number, status: ReplicaStatus): void {
    const observed = this.#getMember(member);
    if (status.commitIndex < observed.commitIndex) {
      this.violated('Commit index', `member ${member} went back from ${observed.commitIndex} to ${status.commitIndex}`);
    }
    if (status.term < observed.term) {
      this.violated('Current term', `member ${member} went back from term ${observed.term} to ${status.term}`);
    }
    if (status.commitIndex > status.lastIndex) {
      this.violated(
        'Commit index',
        `member ${member} commits ${status.commitIndex}, its log ends at ${status.lastIndex}`,
      );
    }
    if (observed.appliedIndex > status.commitIndex) {
      this.violated(
        'Apply order',
        `member ${member} applied ${observed.appliedIndex}, committed ${status.commitIndex}`,
      );
    }
    if (status.role === 'leader' && (observed.role !== 'leader' || observed.term !== status.term))
      this.#onLeader(member, status);
    if (status.commitIndex > observed.commitIndex) {
      const committed = this.#commitIndexByTerm.get(status.term) ?? 0;
      if (status.commitIndex > committed) this.#commitIndexByTerm.set(status.term, status.commitIndex);
    }
    observed.commitIndex = status.commitIndex;
    observed.role = status.role;
    observed.term = status.term;
  }

  /**
   * Whether the member is idle at `index`. Its whole log must be applied, because an entry left by an earlier leader
   * may still be committed.
   */
  restsAt(index: number, { lastIndex }: ReplicaStatus): boolean {
    return lastIndex === index;
  }

  /** Checks all written and committed log entries against the entries that were applied. */
  sweep(): void {
    for (let i = 0; i < this.applied.length; i++) {
      const applied = defined(this.applied[i], 'applied entries have no gap');
      const written = this.#writtenEntries.get((i + 1) * TERM_LIMIT + applied.term);
      if (written !== undefined && written.fingerprint !== applied.fingerprint) {
        this.violated('State Machine Safety', `index ${i + 1} was applied as a different entry than was written`);
      }
    }
    for (const [member, { base, terms, commitIndex }] of this.#observedMembers.entries()) {
      for (let i = base; i < commitIndex && i - base < terms.length; i++) {
        const applied = this.applied[i];
        if (applied !== undefined && applied.term !== terms[i - base]) {
          this.violated(
            'Log Matching',
            `member ${member} holds a different committed entry at ${i + 1} than was applied`,
          );
        }
      }
    }
  }

  /** Saves or restores the checker's state. */
  override serializeFields(field: FieldSerializer): void {
    super.serializeFields(field);
    this.#observedMembers = field(json(), this.#observedMembers);
    this.#commitments = field(json(), this.#commitments);
    this.#writtenEntries = field(jsonMap(), this.#writtenEntries);
    this.#votes = field(jsonMap(), this.#votes);
    this.#commitIndexByTerm = field(jsonMap(), this.#commitIndexByTerm);
    this.#configurationIndex = field(varint, this.#configurationIndex);
  }

  /**
   * Checks that a restarted member still has every term, vote and entry that it has acted on (Raft, Figure 2; R2, R20,
   * R28).
   */
  #checkRecoveredState(member: number, recovered: RecoveredState): void {
    const { term, votedFor, acknowledgedTerm, acknowledgedIndex, appliedIndex } = this.#getCommitments(member);
    const lastIndex = recovered.entries.at(-1)?.index ?? recovered.snapshotIndex;
    if (recovered.term < term) {
      this.violated('Memory', `member ${member} acted in term ${term}, but restarted in term ${recovered.term}`);
    }
    if (recovered.term === term && votedFor !== 0 && recovered.votedFor !== votedFor) {
      const sentence = `member ${member} voted for ${votedFor} in term ${term}, but lost that vote in a restart`;
      this.violated('Memory', sentence);
    }
    if (recovered.term === acknowledgedTerm && lastIndex < acknowledgedIndex) {
      const sentence = `member ${member} acknowledged entries up to ${acknowledgedIndex} in term ${acknowledgedTerm}`;
      this.violated('Memory', `${sentence}, but restarted with a log that ends at ${lastIndex}`);
    }
    if (lastIndex < appliedIndex) {
      this.violated(
        'Memory',
        `member ${member} applied ${appliedIndex}, but restarted with a log that ends at ${lastIndex}`,
      );
    }
  }

  /** Checks Election Safety (Raft §5.2) and Leader Completeness (§5.4). */
  #onLeader(member: number, status: ReplicaStatus): void {
    const earlierLeader = this.leaders.get(status.term);
    if (earlierLeader !== undefined && earlierLeader !== member) {
      this.violated('Election Safety', `members ${earlierLeader} and ${member} both lead term ${status.term}`, {
        members: [earlierLeader, member],
        term: status.term,
      });
    }
    this.leaders.set(status.term, member);
    const commitments = this.#getCommitments(member);
    commitments.term = status.term;
    commitments.votedFor = member;
    this.#checkLeaderCompleteness(member, status);
  }

  /**
   * Checks that a new leader's log contains every entry known to be committed in an earlier term. What matters is the
   * term in which the entry was committed, not the entry's own term. A late vote may elect a leader for an outdated
   * term, and that leader may lack entries committed in later terms.
   */
  #checkLeaderCompleteness(member: number, { term, lastIndex }: ReplicaStatus): void {
    let maxCommittedIndex = 0;
    for (const [commitTerm, index] of this.#commitIndexByTerm) {
      if (commitTerm >= term) continue;
      if (index > lastIndex) {
        const sentence = `member ${member} leads term ${term} with a log that ends at ${lastIndex}`;
        this.violated('Leader Completeness', `${sentence}, but ${index} was committed by term ${commitTerm}`, {
          members: [member],
          term,
          index,
        });
      }
      maxCommittedIndex = Math.max(maxCommittedIndex, index);
    }
    const { base, terms } = this.#getMember(member);
    for (let i = base; i < maxCommittedIndex && i - base < terms.length; i++) {
      const applied = this.applied[i];
      if (applied !== undefined && terms[i - base] !== applied.term) {
        const sentence = `member ${member} leads term ${term} although its entry at ${i + 1}`;
        this.violated('Leader Completeness', `${sentence} differs from the committed entry of term ${applied.term}`, {
          members: [member],
          term,
          index: i + 1,
        });
      }
    }
  }

  /**
   * Checks Log Matching and Leader Append-Only (Raft §5.3) for each written entry. By induction, they then hold for
   * whole logs.
   */
  #onWritten(member: number, entry: Entry): void {
    const observed = this.#getMember(member);
    const { index, term } = entry;
    const lastIndex = observed.base + observed.terms.length;
    if (observed.role === 'leader' && observed.term === term && index <= lastIndex) {
      this.violated('Leader Append-Only', `member ${member} leads term ${term} and rewrote its index ${index}`);
    }
    if (index <= observed.appliedIndex) {
      this.violated('State Machine Safety', `member ${member} rewrote index ${index}, which it had applied`);
    }
    if (index > lastIndex + 1 || index <= observed.base) {
      // A snapshot was installed, so the entry's predecessor is not known here.
      observed.base = index - 1;
      observed.baseTerm = -1;
      observed.terms = [term];
      return;
    }
    const previousTerm =
      index - 1 === observed.base ? observed.baseTerm : (observed.terms[index - 2 - observed.base] as number);
    observed.terms.length = index - 1 - observed.base;
    observed.terms.push(term);
    if (previousTerm === -1) return;
    const fingerprint = hashEntry(entry);
    const key = index * TERM_LIMIT + term;
    const earlier = this.#writtenEntries.get(key);
    if (earlier === undefined) {
      this.#writtenEntries.set(key, { previousTerm, fingerprint });
    } else if (earlier.fingerprint !== fingerprint || earlier.previousTerm !== previousTerm) {
      this.violated('Log Matching', `member ${member} wrote a conflicting entry at index ${index} of term ${term}`);
    }
  }

  #getCommitments(member: number): Commitments {
    return defined(this.#commitments[member], 'a member has an id from 1 to n');
  }

  #getMember(member: number): ObservedMember {
    return defined(this.#observedMembers[member], 'a member has an id from 1 to n');
  }
}

function newObservedMember(): ObservedMember {
  return {
    base: 0,
    baseTerm: 0,
    terms: [],
    commitIndex: 0,
    appliedIndex: 0,
    role: 'follower',
    term: 0,
    votes: [],
    acknowledgements: [],
  };
}

function newCommitments(): Commitments {
  return { term: 0, votedFor: 0, acknowledgedTerm: 0, acknowledgedIndex: 0, appliedIndex: 0 };
}

function recordAcknowledgement(commitments: Commitments, term: number, index: number): void {
  if (term > commitments.term) {
    commitments.term = term;
    commitments.votedFor = 0;
  }
  if (term > commitments.acknowledgedTerm || index > commitments.acknowledgedIndex)
    commitments.acknowledgedIndex = index;
  commitments.acknowledgedTerm = term;
}
