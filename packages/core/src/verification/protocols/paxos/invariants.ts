/**
 * Checks the invariants of Paxos after every event ("Paxos Made Simple" §2). The checks see what replicas write, send
 * and apply, but not their internal state. Types that are shared with Raft call a ballot a `term`.
 */

import { defined } from '../../../base/assert.ts';
import { type FieldSerializer, varint } from '../../../consensus/codecs.ts';
import { decodeConfiguration, isConfiguration, votingSets } from '../../../consensus/configuration.ts';
import type { PaxosMessage } from '../../../consensus/paxos/index.ts';
import type {
  AcceptedProposal,
  Configuration,
  Effect,
  Entry,
  RecoveredState,
  ReplicaStatus,
} from '../../../consensus/replica.ts';
import { json, jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { hashEntry, StoreInvariants } from '../store/invariants.ts';

/** An upper bound on ballots, used to pack an index and a ballot into one key. */
const BALLOT_LIMIT = 2 ** 30;

/** A promise or acceptance that counts only once the member's writes up to `requiredWriteSeq` are durable. */
type PendingEffect = { readonly requiredWriteSeq: number } & (
  | { readonly type: 'accepted'; readonly index: number; readonly ballot: number }
  | { readonly type: 'promise'; readonly ballot: number }
);

/** The observed state of one member. */
interface ObservedMember {
  /** Promises and acceptances that are not durable yet. This field and the next four are reset at each crash. */
  pending: PendingEffect[];
  commitIndex: number;
  appliedIndex: number;
  appliedTerm: number;
  /** The ballot that the member currently reports as promised, durable or not. */
  promisedBallot: number;
  /**
   * The highest ballot that the member has durably promised or accepted. The fields from here on survive crashes, until
   * the disk is wiped.
   */
  durableBallot: number;
  /** The highest index that the member has applied in any incarnation. */
  maxAppliedIndex: number;
  /** The durably accepted entries, except those that a snapshot covered at the last start. */
  accepted: [index: number, ballot: number][];
}

interface Proposal {
  readonly fingerprint: number;
  /** The members that have accepted the proposal durably, one bit for each. */
  acceptors: number;
  /** Whether the proposal is a no-op that fills a gap. */
  readonly isGapFiller: boolean;
}

interface ChosenValue {
  readonly ballot: number;
  readonly fingerprint: number;
  /** Whether the value is a no-op that fills a gap. */
  readonly isGapFiller: boolean;
}

/** A chosen configuration. It applies to all later indexes. */
interface ChosenConfiguration {
  readonly index: number;
  /**
   * The ballot in which the configuration was chosen. Lower ballots cannot choose values under this configuration,
   * because their leaders did not know about it.
   */
  readonly ballot: number;
  readonly voters: readonly number[];
  readonly joint: boolean;
}

export class PaxosInvariants extends StoreInvariants<PaxosMessage> {
  #observedMembers: ObservedMember[];
  /** Proposals, by index * BALLOT_LIMIT + ballot. */
  #proposals = new Map<number, Proposal>();
  /** For each index, the proposal that a majority has accepted in one ballot. */
  #chosenByIndex = new Map<number, ChosenValue>();
  /**
   * The number of late entries. An entry is late if it comes from an older leader than the entries before it. It is
   * then applied as a no-op.
   */
  late = 0;
  #configurations: ChosenConfiguration[];
  /** Indexes with a proposed configuration that nobody has learned yet. The voters for later indexes are undecided. */
  #undecidedConfigs = new Set<number>();
  /**
   * Durably accepted proposals that cannot be evaluated until an earlier configuration is decided. Holds keys of
   * `#proposals`.
   */
  #deferredProposals = new Set<number>();

  /** The first `founderCount` members bootstrap the cluster. The others may be added later. */
  constructor(memberCount: number, reportViolation: RunContext['violated'], founderCount: number) {
    super(reportViolation);
    this.#observedMembers = Array.from({ length: memberCount + 1 }, newObservedMember);
    const voters = Array.from({ length: founderCount }, (_, i) => i + 1);
    this.#configurations = [{ index: 0, ballot: 0, voters, joint: false }];
    this.recordSoleVoter(voters);
  }

  override counts(): Readonly<Record<string, number>> {
    return { late: this.late };
  }

  /** Whether the member is idle at this index, with nothing further committed. */
  restsAt(index: number, { commitIndex }: ReplicaStatus): boolean {
    return commitIndex === index;
  }

  // ── Incarnations ──────────────────────────────────────────────────────────────────────────────────────────

  /** Checks that a restarted member has kept all it promised, accepted or applied (rule M3 in ../zoo/README.md). */
  onStart(member: number, { term, accepted = [], snapshotIndex }: RecoveredState): void {
    const observed = this.#getMember(member);
    if (term < observed.durableBallot) {
      this.violated('Memory', `member ${member} promised ballot ${observed.durableBallot}, but restarted with ${term}`);
    }
    const ballots = new Map(accepted.map(({ entry, ballot }) => [entry.index, ballot]));
    observed.accepted = observed.accepted.filter(([index]) => index > snapshotIndex);
    for (const [index, ballot] of observed.accepted) {
      if ((ballots.get(index) ?? 0) >= ballot) continue;
      this.violated('Memory', `member ${member} accepted ballot ${ballot} at ${index}, and has forgotten it`);
    }
    const lastIndex = accepted.at(-1)?.entry.index ?? snapshotIndex;
    if (lastIndex < observed.maxAppliedIndex) {
      this.violated(
        'Memory',
        `member ${member} applied ${observed.maxAppliedIndex}, but restarted with last index ${lastIndex}`,
      );
    }
    observed.promisedBallot = term;
    // Some of these records may have become durable after the process died, so rebuild the list from the disk.
    observed.accepted = [];
    for (const { entry, ballot } of accepted) this.#onDurable(member, entry.index, ballot);
  }

  onCrash(member: number): void {
    const { durableBallot, maxAppliedIndex, accepted } = this.#getMember(member);
    this.#observedMembers[member] = { ...newObservedMember(), durableBallot, maxAppliedIndex, accepted };
  }

  /** Resets the observed state of a member that has lost its disk (see rule M6 in ../zoo/README.md). */
  onWiped(member: number): void {
    this.#observedMembers[member] = newObservedMember();
  }

  /** Called when the member has installed a snapshot. */
  onInstalled(member: number, _: number, term: number): void {
    this.installed++;
    this.#getMember(member).appliedTerm = term;
  }

  onLoaded(member: number, appliedIndex: number): void {
    this.#getMember(member).appliedIndex = appliedIndex;
    // The snapshot does not contain the term of its last entry, so look the term up in the applied entries.
    this.#getMember(member).appliedTerm = this.applied[appliedIndex - 1]?.term ?? 0;
  }

  /**
   * Checks a member's list of voters after the member starts or installs a snapshot. A joining member may not know any
   * voters yet.
   */
  onMembers(member: number, { configuration, commitIndex }: ReplicaStatus): void {
    const voters = getVoters(configuration);
    const expected = this.#configurationAt(commitIndex + 1).voters;
    if (String(voters) === String(expected) || configuration.members.length === 0) return;
    this.violated('Membership', `member ${member} has [${voters}] as the voters at ${commitIndex}, not [${expected}]`);
  }

  /**
   * Checks that voters change in two steps: the new ones take over, and then the old ones leave
   * (consensus/paxos/SPEC.md, "Membership").
   */
  #onConfiguration({ index, command }: Entry): void {
    const configuration = decodeConfiguration(command);
    const { ballot } = defined(this.#chosenByIndex.get(index), 'a learned entry was chosen');
    const previous = defined(this.#configurations.at(-1), 'the initial configuration exists');
    const voters = getVoters(configuration);
    const { joint } = configuration;
    if (joint ? previous.joint : String(voters) !== String(previous.voters)) {
      const message = `the configuration at index ${index} does not follow from the one before it`;
      this.violated('Membership', `${message}: voters [${previous.voters}], then [${voters}]`);
    }
    this.#configurations.push({ index, ballot, voters, joint });
    this.newest = configuration;
    this.recordSoleVoter(voters);
  }

  #configurationAt(index: number): ChosenConfiguration {
    return defined(
      this.#configurations.findLast((chosenConfig) => chosenConfig.index < index),
      'the initial configuration applies from index 1',
    );
  }

  // ── Accepting and choosing (§2.2) ─────────────────────────────────────────────────────────────────────────

  onEffect(member: number, effect: Effect<PaxosMessage>): void {
    if (effect.type === 'apply' && this.#undecidedConfigs.delete(effect.entry.index)) {
      if (isConfiguration(effect.entry)) this.#onConfiguration(effect.entry);
      for (const key of this.#deferredProposals) this.#checkChosen(Math.floor(key / BALLOT_LIMIT), key % BALLOT_LIMIT);
    }
    const { pending } = this.#getMember(member);
    if (effect.type === 'persist' && effect.record.type === 'accepted') {
      const { accepted } = effect.record;
      this.#onAccepted(member, accepted);
      pending.push({
        type: 'accepted',
        index: accepted.entry.index,
        ballot: accepted.ballot,
        requiredWriteSeq: effect.mark,
      });
    }
    if (effect.type !== 'send' || (effect.message.type !== 'promise' && effect.message.type !== 'suspectPromise'))
      return;
    pending.push({ type: 'promise', ballot: effect.message.ballot, requiredWriteSeq: effect.after });
    this.onPersisted(member, 0);
  }

  /**
   * Checks P1a: a member accepts no ballot below the one that it promised. Checks P2b: once a value is chosen, every
   * higher ballot proposes the same value.
   */
  #onAccepted(member: number, { ballot, entry }: AcceptedProposal): void {
    const { durableBallot } = this.#getMember(member);
    const { index } = entry;
    if (ballot < durableBallot) {
      const message = `member ${member} accepted ballot ${ballot} at ${index}, after it had promised ${durableBallot}`;
      this.violated('Promise', message);
    }
    const fingerprint = hashEntry(entry);
    const chosen = this.#chosenByIndex.get(index);
    if (chosen !== undefined && ballot > chosen.ballot && fingerprint !== chosen.fingerprint) {
      const message = `ballot ${ballot} proposes a different entry for index ${index} than ballot ${chosen.ballot} chose`;
      this.violated('One value chosen', message, { term: ballot, index });
    }
    if (isConfiguration(entry) && chosen === undefined) this.#undecidedConfigs.add(index);
    const proposal = this.#proposals.get(index * BALLOT_LIMIT + ballot);
    if (proposal === undefined)
      this.#proposals.set(index * BALLOT_LIMIT + ballot, { fingerprint, acceptors: 0, isGapFiller: entry.term === 0 });
    else if (proposal.fingerprint !== fingerprint) {
      this.violated('One proposal', `ballot ${ballot} has two proposals for index ${index}`);
    }
  }

  onPersisted(member: number, durableWriteSeq: number): void {
    const observed = this.#getMember(member);
    if (observed.pending.length === 0) return;
    for (const effect of observed.pending) {
      if (effect.requiredWriteSeq > durableWriteSeq) continue;
      observed.durableBallot = Math.max(observed.durableBallot, effect.ballot);
      if (effect.type === 'accepted') this.#onDurable(member, effect.index, effect.ballot);
    }
    observed.pending = observed.pending.filter(({ requiredWriteSeq }) => requiredWriteSeq > durableWriteSeq);
  }

  #onDurable(member: number, index: number, ballot: number): void {
    const observed = this.#getMember(member);
    observed.accepted.push([index, ballot]);
    const proposal = defined(
      this.#proposals.get(index * BALLOT_LIMIT + ballot),
      'a durable proposal was recorded when it was written',
    );
    proposal.acceptors |= 1 << member;
    this.#checkChosen(index, ballot);
  }

  /**
   * A value is chosen when a majority of the voters has accepted it in one ballot. No other value is ever chosen for
   * that index (§2.2, P2).
   */
  #checkChosen(index: number, ballot: number): void {
    const key = index * BALLOT_LIMIT + ballot;
    for (const undecidedIndex of this.#undecidedConfigs) {
      if (undecidedIndex >= index) continue;
      this.#deferredProposals.add(key);
      return;
    }
    this.#deferredProposals.delete(key);
    const chosenConfig = this.#configurationAt(index);
    const { fingerprint, isGapFiller, acceptors } = defined(this.#proposals.get(key), 'the proposal has been recorded');
    const acceptingVoters = chosenConfig.voters.filter((voter) => (acceptors & (1 << voter)) !== 0);
    if (acceptingVoters.length * 2 <= chosenConfig.voters.length || ballot < chosenConfig.ballot) return;
    const chosen = this.#chosenByIndex.get(index);
    if (chosen === undefined) this.#chosenByIndex.set(index, { fingerprint, ballot, isGapFiller });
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
    const observed = this.#getMember(member);
    const { index, term } = entry;
    if (index !== observed.appliedIndex + 1) {
      this.violated('Apply order', `member ${member} applied index ${index} after ${observed.appliedIndex}`);
    }
    if (term < observed.appliedTerm) {
      this.violated('Leaders in order', `member ${member} applied term ${term} after term ${observed.appliedTerm}`);
    }
    observed.appliedIndex = index;
    observed.appliedTerm = term;
    observed.maxAppliedIndex = Math.max(observed.maxAppliedIndex, index);
    this.checkApplied(member, entry);
  }

  protected override onFirstApplied(entry: Entry, fingerprint: number): void {
    const chosen = this.#chosenByIndex.get(entry.index);
    if (chosen === undefined) this.violated('Chosen', `index ${entry.index} was applied before anything was chosen`);
    else if (chosen.fingerprint !== fingerprint) {
      // The applied entry may differ from the chosen one only by being a no-op (see `late`).
      if (entry.origin !== null || entry.command.length > 0) {
        this.violated('Chosen', `index ${entry.index} was applied as something that was not chosen`);
      }
      if (!chosen.isGapFiller) this.late++;
    }
  }

  onStatus(member: number, { role, term, commitIndex, lastIndex }: ReplicaStatus): void {
    const observed = this.#getMember(member);
    if (term < observed.promisedBallot) {
      this.violated('Promise', `member ${member} went back from ballot ${observed.promisedBallot} to ${term}`);
    }
    if (commitIndex < observed.commitIndex || commitIndex > lastIndex) {
      const details = `it was ${observed.commitIndex}, and its log ends at ${lastIndex}`;
      this.violated('Commit index', `member ${member} commits ${commitIndex}: ${details}`);
    }
    observed.promisedBallot = term;
    observed.commitIndex = commitIndex;
    if (role !== 'leader') return;
    const leader = this.leaders.get(term);
    if (leader === undefined) this.leaders.set(term, member);
    else if (leader !== member) this.violated('Ballots', `members ${leader} and ${member} both lead ballot ${term}`);
  }

  /**
   * Checks P2b again over the whole run, because a higher ballot may have proposed a value before the lower ballot's
   * value was chosen.
   */
  sweep(): void {
    for (const [key, { fingerprint }] of this.#proposals) {
      const index = Math.floor(key / BALLOT_LIMIT);
      const chosen = this.#chosenByIndex.get(index);
      if (chosen === undefined || key % BALLOT_LIMIT <= chosen.ballot || fingerprint === chosen.fingerprint) continue;
      this.violated(
        'One value chosen',
        `a later ballot proposed a different entry for index ${index} than was chosen`,
        {
          index,
        },
      );
    }
  }

  override serializeFields(field: FieldSerializer): void {
    super.serializeFields(field);
    this.#observedMembers = field(json(), this.#observedMembers);
    this.#proposals = field(jsonMap(), this.#proposals);
    this.#chosenByIndex = field(jsonMap(), this.#chosenByIndex);
    this.late = field(varint, this.late);
    this.#configurations = field(json(), this.#configurations);
    this.#undecidedConfigs = field(jsonSet(), this.#undecidedConfigs);
    this.#deferredProposals = field(jsonSet(), this.#deferredProposals);
  }

  #getMember(member: number): ObservedMember {
    return defined(this.#observedMembers[member], 'a member has an id from 1 to n');
  }
}

function newObservedMember(): ObservedMember {
  const volatileState = { pending: [], commitIndex: 0, appliedIndex: 0, appliedTerm: 0, promisedBallot: 0 };
  return { ...volatileState, durableBallot: 0, maxAppliedIndex: 0, accepted: [] };
}

function getVoters(configuration: Configuration): readonly number[] {
  return votingSets(configuration)[0] ?? [];
}
