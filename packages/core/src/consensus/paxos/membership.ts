import type { SenderStatus } from '../admission.ts';
import { bool, type FieldSerializer, SerializableState, varint } from '../codecs.ts';
import {
  applyChanges,
  configurationCodec,
  decodeConfiguration,
  findConfiguredMember,
  initialConfiguration,
  initialPeers,
  isConfiguration,
  isUnclaimed,
  leaveJoint,
  mayVote,
  votingSets,
  wasRemoved,
} from '../configuration.ts';
import type { AcceptedProposal, Configuration, Entry, MembershipChange, Rejection } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { stopAsReplacedEffect } from '../stopped-members.ts';
import { FIRST_FIXED_OWNER_BALLOT, MAX_MEMBER_ID } from './ballots.ts';
import type { PaxosMessage } from './message.ts';
import type { PaxosOptions } from './rules.ts';

/**
 * The newest configuration that this member knows to be chosen. Its voters choose the entries after it (SPEC.md,
 * "Membership"). A joint configuration also lists the old voters, who stay until the new voters have learned it.
 */
export class Membership extends SerializableState {
  readonly #context: ReplicaContext<PaxosMessage>;
  /** The ID of this member's data directory. Fields named `directory` hold such an ID, or 0 if none is recorded. */
  readonly #directoryId: number;
  #isJoining: boolean;
  #configuration: Configuration;
  /** Index of the configuration's entry or snapshot. 0 until a configuration is known to be chosen. */
  #index = 0;
  #voters: readonly number[] = [];
  #otherMembers: readonly number[] = [];
  #initialPeers: readonly number[] = [];

  constructor(context: ReplicaContext<PaxosMessage>, { members, contextOf, directory }: PaxosOptions) {
    super();
    this.#context = context;
    this.#directoryId = directory;
    this.#isJoining = members.length === 0;
    this.#configuration = initialConfiguration(members, contextOf);
    this.#setConfiguration(this.#configuration, 0);
  }

  #setConfiguration(configuration: Configuration, index: number): void {
    this.#configuration = configuration;
    this.#index = index;
    this.#voters = votersOf(configuration);
    this.#otherMembers = configuration.members.map(({ id }) => id).filter((id) => id !== this.#context.member);
    this.#initialPeers = initialPeers(configuration, this.#context.member);
  }

  /** Whether this member is joining a running cluster rather than bootstrapping one. */
  get isJoining(): boolean {
    return this.#isJoining;
  }

  /** Switches this member from bootstrapping to joining a running cluster. */
  join(): void {
    this.#isJoining = true;
    this.#setConfiguration(initialConfiguration([]), 0);
  }

  get configuration(): Configuration {
    return this.#configuration;
  }

  get index(): number {
    return this.#index;
  }

  get voters(): readonly number[] {
    return this.#voters;
  }

  /** The other initial members. Empty unless this member is an initial member itself. */
  get initialPeers(): readonly number[] {
    return this.#initialPeers;
  }

  /** All other members, including learners and those that are about to leave. */
  get otherMembers(): readonly number[] {
    return this.#otherMembers;
  }

  /** The member IDs. A member's position here determines which ballots below `FIRST_FIXED_OWNER_BALLOT` it owns. */
  get ids(): readonly number[] {
    return this.#configuration.members.map(({ id }) => id);
  }

  has(id: number): boolean {
    return findConfiguredMember(this.#configuration, id) !== undefined;
  }

  isVoter(id: number): boolean {
    return this.#voters.includes(id);
  }

  // ── learning ──────────────────────────────────────────────────────────────────────────────────────────────────

  recover(index: number, configuration: Uint8Array, accepted: readonly AcceptedProposal[]): void {
    if (configuration.length > 0) this.#setConfiguration(decodeConfiguration(configuration), index);
    for (const { entry } of accepted) this.adoptInitialConfiguration(entry);
    this.#stopIfReplaced();
  }

  /**
   * Adopts the first leader's member list even before it is known to be chosen, because bootstrapping members must
   * agree on who owns which ballot. Returns whether the member list changed.
   *
   * Later configurations need no early adoption, because they are proposed in fixed-owner ballots, whose owner does not
   * depend on the member list (see ballots.ts). They take effect only once they are chosen.
   */
  adoptInitialConfiguration(entry: Entry): boolean {
    if (this.#index > 0 || this.#isJoining || !isConfiguration(entry) || entry.term >= FIRST_FIXED_OWNER_BALLOT)
      return false;
    const previousIds = String(this.ids);
    this.#setConfiguration(decodeConfiguration(entry.command), 0);
    return String(this.ids) !== previousIds;
  }

  /** Adopts the configuration of a chosen entry, or of the snapshot at this index. */
  learn(index: number, configuration: Uint8Array): void {
    if (configuration.length === 0) return;
    this.#setConfiguration(decodeConfiguration(configuration), index);
    this.#stopIfReplaced();
  }

  #stopIfReplaced(): void {
    const ownMember = findConfiguredMember(this.#configuration, this.#context.member);
    if (ownMember === undefined || isUnclaimed(ownMember) || ownMember.directory === this.#directoryId) return;
    if (this.#isJoining || ownMember.directory !== 0) this.stopAsReplaced();
  }

  /** Stops this member, because its ID is permanently bound to another data directory (rule R26 in zoo/README.md). */
  stopAsReplaced(): void {
    this.#context.emit(stopAsReplacedEffect(this.#context.member, this.#directoryId));
  }

  // ── message admission (zoo rules R12, R26) ───────────────────────────────────────────────────────────────────

  /**
   * Decides whether to accept messages from a sender. The sender is not accepted if it was `removed` (which it may not
   * know yet), if its member ID is reserved but still `unclaimed`, or if that ID is bound to another data directory
   * (`replaced`). `reportedConfigurations` come from phase 1 replies, and are checked because any of them may have been
   * chosen.
   */
  classifySender(from: number, directoryId: number, reportedConfigurations: readonly Configuration[]): SenderStatus {
    if (this.#hasRemoved(from)) return 'removed';
    for (const configuration of [this.#configuration, ...reportedConfigurations]) {
      const boundDirectoryId = findConfiguredMember(configuration, from)?.directory ?? 0;
      if (isUnclaimed({ directory: boundDirectoryId })) return 'unclaimed';
      if (boundDirectoryId !== 0 && boundDirectoryId !== directoryId) return 'replaced';
    }
    return 'accepted';
  }

  /** Whether this member is joining, and no configuration that it has learned lists its data directory yet. */
  get isAwaitingAdmission(): boolean {
    return (
      this.#isJoining &&
      findConfiguredMember(this.#configuration, this.#context.member)?.directory !== this.#directoryId
    );
  }

  get isRemoved(): boolean {
    return this.#hasRemoved(this.#context.member);
  }

  /** Only a chosen configuration can remove a member; the bootstrap list cannot. */
  #hasRemoved(id: number): boolean {
    return this.#index > 0 && wasRemoved(this.#configuration, id);
  }

  // ── changes, at the leader ────────────────────────────────────────────────────────────────────────────────────

  /** Whether fixed-owner ballots can be used. With an ID above `MAX_MEMBER_ID`, two members could own one ballot. */
  get hasFixedOwnerBallots(): boolean {
    return this.ids.every((id) => id <= MAX_MEMBER_ID);
  }

  /** Returns the configuration to propose, or the reason to reject the changes. */
  planChange(changes: readonly MembershipChange[], isCaughtUp: (id: number) => boolean): Configuration | Rejection {
    try {
      if (changes.some(({ id }) => id > MAX_MEMBER_ID)) return 'InvalidChange';
      const next = applyChanges(this.#configuration, changes);
      return changes.some(({ type, id }) => type === 'promote' && !isCaughtUp(id)) ? 'LearnerBehind' : next;
    } catch {
      return 'InvalidChange';
    }
  }

  /** Returns the configuration that follows the joint one, without the departing members. */
  buildFinalConfiguration(): Configuration {
    return leaveJoint(this.#configuration);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#isJoining = field(bool, this.#isJoining);
    this.#setConfiguration(field(configurationCodec, this.#configuration), field(varint, this.#index));
  }
}

/** Returns the members that choose the entries after this configuration. */
export function votersOf(configuration: Configuration): readonly number[] {
  return votingSets(configuration)[0] ?? [];
}

/** Whether the member is an old or a new voter in any configuration. Old voters may be needed to complete a change. */
export function mayCampaign(configurations: readonly Configuration[], member: number): boolean {
  return configurations.some((configuration) => mayVote(configuration, member));
}

export function extractConfigurations(entries: Iterable<Entry>): Configuration[] {
  return [...entries].filter(isConfiguration).map(({ command }) => decodeConfiguration(command));
}
