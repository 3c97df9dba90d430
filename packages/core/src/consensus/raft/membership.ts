import { defined } from '../../base/assert.ts';
import type { SenderStatus } from '../admission.ts';
import type { BootstrapState } from '../cluster-identity.ts';
import { bool, type FieldSerializer, SerializableState } from '../codecs.ts';
import {
  applyChanges,
  decodeConfiguration,
  findConfiguredMember,
  initialConfiguration,
  initialPeers,
  isConfiguration,
  isUnclaimed,
  leaveJoint,
  mayVote,
  wasRemoved,
} from '../configuration.ts';
import type { Configuration, Entry, MembershipChange, Rejection } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { stopAsReplacedEffect } from '../stopped-members.ts';
import { isElectedBy } from '../suspect-log.ts';
import { Configurations } from './configurations.ts';
import type { RaftMessage } from './message.ts';
import type { RaftOptions } from './rules.ts';
import { type QuorumPurpose, RAFT_RULES, type RaftRules } from './rules.ts';

/**
 * This member's view of the membership: whose messages it accepts, whom it sends to, and whose votes count (§6;
 * dissertation §4). `directory` is always the ID of a member's data directory. "Zoo rule" refers to the zoo, the
 * catalog of known bugs.
 *
 *   simple ── change of voters ──► joint: both sets must agree ── committed ──► simple: appended automatically by the leader
 *      └───── change of learners ────────────────────────────────────────────────►┘
 */
export class Membership extends SerializableState {
  readonly #context: ReplicaContext<RaftMessage>;
  readonly #directoryId: number;
  #isJoining: boolean;
  readonly #rules: RaftRules;
  #configurations: Configurations;
  #electorate: Electorate;
  #otherMembers: readonly number[];
  #initialPeers: readonly number[];

  constructor(context: ReplicaContext<RaftMessage>, options: RaftOptions) {
    super();
    const { directory, members, contextOf, rules = RAFT_RULES } = options;
    this.#context = context;
    this.#directoryId = directory;
    this.#isJoining = members.length === 0;
    this.#rules = rules;
    const initial = initialConfiguration(members, contextOf);
    this.#configurations = new Configurations(initial);
    this.#electorate = new Electorate(initial, rules);
    this.#otherMembers = this.#listOthers(initial);
    this.#initialPeers = initialPeers(initial, context.member);
  }

  /** Whether this member is joining a running cluster. */
  get isJoining(): boolean {
    return this.#isJoining;
  }

  /** Switches this member from bootstrapping to joining a running cluster. */
  join(): void {
    this.#isJoining = true;
    this.#configurations = new Configurations(initialConfiguration([]));
    this.#applyLatest();
  }

  get latest(): Configuration {
    return this.#configurations.latest;
  }

  get latestIndex(): number {
    return this.#configurations.latestIndex;
  }

  committedAt(index: number): Configuration {
    return this.#configurations.committedAt(index);
  }

  get bootstrapState(): BootstrapState {
    if (this.latestIndex === 0) return 'none';
    return this.#configurations.hasCommitted(this.#context.commitIndex) ? 'committed' : 'tentative';
  }

  get electorate(): Electorate {
    return this.#electorate;
  }

  /** The other initial members, if this member is an initial member. */
  get initialPeers(): readonly number[] {
    return this.#initialPeers;
  }

  /** All other members, including learners and those that are about to leave. */
  get otherMembers(): readonly number[] {
    return this.#otherMembers;
  }

  mayVote(id: number): boolean {
    return mayVote(this.latest, id);
  }

  /**
   * Whether the member is a voter in the last committed configuration or in any later one. A departing voter may hold
   * the only copy of the newest configuration, so that voter may have to lead once more (zoo rule R16; dissertation
   * §4.2.2).
   */
  isPossibleVoter(id: number): boolean {
    return this.#configurations
      .configurationsSince(this.#context.commitIndex)
      .some((configuration) => mayVote(configuration, id));
  }

  has(id: number): boolean {
    return findConfiguredMember(this.latest, id) !== undefined;
  }

  // ── following the log (§6: a configuration applies as soon as it is appended) ────────────────────────────────

  recover(index: number, configuration: Uint8Array, entries: readonly Entry[]): void {
    // If the state machine has no configuration yet, the first configuration in the log defines the initial members.
    const initialEntry = configuration.length > 0 ? undefined : entries.find(isConfiguration);
    this.#install(index, initialEntry?.command ?? configuration, index);
    for (const entry of entries) if (entry.index > index && isConfiguration(entry)) this.#append(entry);
    this.#stopIfReplaced();
  }

  append(entry: Entry): void {
    if (!isConfiguration(entry)) return;
    this.#append(entry);
    this.#stopIfReplaced();
  }

  #append({ index, command }: Entry): void {
    this.#configurations.append(index, decodeConfiguration(command));
    this.#applyLatest();
  }

  truncateFrom(index: number): void {
    if (this.#rules.revertsConfiguration() && this.#configurations.truncateFrom(index)) this.#applyLatest();
  }

  /**
   * Adopts the configuration from a snapshot or from this member's state machine. `configuration` is empty if no leader
   * had written a configuration by `index`.
   */
  install(index: number, configuration: Uint8Array, lastIndex: number): void {
    this.#install(index, configuration, lastIndex);
    this.#stopIfReplaced();
  }

  #install(index: number, configuration: Uint8Array, lastIndex: number): void {
    this.#configurations.install(
      index,
      configuration.length > 0 ? decodeConfiguration(configuration) : null,
      lastIndex,
    );
    this.#applyLatest();
  }

  compact(throughIndex: number): void {
    this.#configurations.compact(throughIndex);
  }

  #applyLatest(): void {
    this.#electorate = new Electorate(this.latest, this.#rules);
    this.#otherMembers = this.#listOthers(this.latest);
    this.#initialPeers = initialPeers(this.latest, this.#context.member);
  }

  #listOthers({ members }: Configuration): readonly number[] {
    return members.map(({ id }) => id).filter((id) => id !== this.#context.member);
  }

  /** Stops this member if the configuration binds its ID to another data directory. */
  #stopIfReplaced(): void {
    const ownMember = findConfiguredMember(this.latest, this.#context.member);
    if (ownMember === undefined || isUnclaimed(ownMember) || ownMember.directory === this.#directoryId) return;
    if (this.#isJoining || ownMember.directory !== 0) this.stopAsReplaced();
  }

  /** Stops this member, because its ID is permanently bound to another data directory (zoo rule R26). */
  stopAsReplaced(): void {
    this.#context.emit(stopAsReplacedEffect(this.#context.member, this.#directoryId));
  }

  // ── whose messages count (zoo rule R12, R26) ─────────────────────────────────────────────────────────────────

  /**
   * Decides whether to accept a sender's messages. A removed member may keep sending until it learns of its removal.
   * A sender counts as `replaced` if its member ID is bound to a different data directory.
   */
  classifySender(from: number, directory: number): SenderStatus {
    if (this.#hasRemoved(from)) return 'removed';
    const boundDirectory = findConfiguredMember(this.latest, from)?.directory ?? 0;
    // The sender is ignored while its member ID is only reserved, because any process may still claim that ID.
    if (isUnclaimed({ directory: boundDirectory })) return 'unclaimed';
    return boundDirectory !== 0 && boundDirectory !== directory ? 'replaced' : 'accepted';
  }

  /** Whether this member is joining and the configuration does not list its data directory yet. */
  get isAwaitingAdmission(): boolean {
    return this.#isJoining && findConfiguredMember(this.latest, this.#context.member)?.directory !== this.#directoryId;
  }

  get isRemoved(): boolean {
    return this.#hasRemoved(this.#context.member);
  }

  /** Only a committed configuration can remove a member. Absence from the initial member list is not a removal. */
  #hasRemoved(id: number): boolean {
    return (
      this.bootstrapState === 'committed' && wasRemoved(this.#configurations.committedAt(this.#context.commitIndex), id)
    );
  }

  // ── changes, at the leader ────────────────────────────────────────────────────────────────────────────────────

  /** Whether no change is in progress (dissertation §4.1): the newest configuration is committed and not joint. */
  get hasNoPendingChange(): boolean {
    return this.#rules.isSettled(this.latestIndex, this.#context.commitIndex) && !this.latest.joint;
  }

  /** Returns the members that have been removed since `index`. */
  removedSince(index: number): readonly number[] {
    const previousIds = this.#configurations.committedAt(index).members.map(({ id }) => id);
    return previousIds.filter((id) => id !== this.#context.member && !this.has(id));
  }

  /** Whether the leader may leave the joint configuration now. */
  get mayLeaveJoint(): boolean {
    return this.latest.joint && this.#rules.mayLeaveJoint(this.latestIndex, this.#context.commitIndex);
  }

  /** Returns the configuration to append, or the reason to reject the changes. */
  planChange(
    changes: readonly MembershipChange[],
    leader: { readonly mayChange: boolean; readonly isCaughtUp: (id: number) => boolean },
  ): Configuration | Rejection {
    if (!leader.mayChange || !this.hasNoPendingChange) return 'ChangeUnderWay';
    try {
      const next = applyChanges(this.latest, changes);
      const hasLaggingLearner = changes.some(({ type, id }) => type === 'promote' && !leader.isCaughtUp(id));
      return hasLaggingLearner ? 'LearnerBehind' : next;
    } catch {
      return 'InvalidChange';
    }
  }

  buildFinalConfiguration(): Configuration {
    return leaveJoint(this.latest);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#isJoining = field(bool, this.#isJoining);
    const previous = this.latest;
    this.#configurations.serializeFields(field);
    if (this.latest !== previous) this.#applyLatest();
  }
}

/**
 * The voters of one configuration. A decision needs a majority of each voter set; a joint configuration has two sets
 * (§6).
 */
export class Electorate {
  readonly #rules: RaftRules;
  readonly #voterSets: readonly (readonly number[])[];
  /** One reusable sort buffer per voter set, with a slot for each voter. */
  readonly #sortBuffers: readonly Float64Array[];

  constructor(configuration: Configuration, rules: RaftRules) {
    this.#rules = rules;
    this.#voterSets = rules.votingSets(configuration);
    this.#sortBuffers = this.#voterSets.map((set) => new Float64Array(set.length));
  }

  hasQuorum(purpose: QuorumPurpose, hasAgreed: (member: number) => boolean): boolean {
    return this.#voterSets.every((set) => {
      let voteCount = 0;
      for (const member of set) if (hasAgreed(member)) voteCount++;
      return voteCount >= this.#majoritySize(set, purpose);
    });
  }

  elects(hasVoted: (voter: number) => boolean, isSuspect: (voter: number) => boolean): boolean {
    return this.#voterSets.every((set) => isElectedBy(set, this.#majoritySize(set, 'elect'), hasVoted, isSuspect));
  }

  #majoritySize(set: readonly number[], purpose: QuorumPurpose): number {
    return this.#rules.majority(set.length, purpose);
  }

  /** Returns the highest value that a majority of every set has reached. */
  getQuorumValue(purpose: QuorumPurpose, valueOf: (member: number) => number): number {
    let quorumValue = Number.POSITIVE_INFINITY;
    for (const [i, set] of this.#voterSets.entries()) {
      const values = defined(this.#sortBuffers[i], 'each set has a sort buffer');
      // Insertion sort, which is several times faster than `sort` for so few values.
      for (let j = 0; j < set.length; j++) {
        const value = valueOf(set[j] as number);
        let position = j;
        for (; position > 0 && (values[position - 1] as number) > value; position--)
          values[position] = values[position - 1] as number;
        values[position] = value;
      }
      const quorumSize = this.#majoritySize(set, purpose);
      quorumValue = Math.min(
        quorumValue,
        defined(values[values.length - quorumSize], 'a majority is no larger than the voter set'),
      );
    }
    return quorumValue;
  }
}
