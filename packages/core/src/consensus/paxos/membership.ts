import type { SenderStatus } from '../admission.ts';
import { type Archive, Archived, bool, varint } from '../codecs.ts';
import {
  applyChanges,
  configurationCodec,
  decodeConfiguration,
  initialConfiguration,
  initialPeers,
  isConfiguration,
  isUnclaimed,
  leaveJoint,
  mayVote,
  memberOf,
  votingSets,
  wasRemoved,
} from '../configuration.ts';
import type { Accepted, Configuration, Entry, MembershipChange, Rejection } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { replacedMember } from '../stopped-members.ts';
import { FIRST_STABLE_BALLOT, MEMBER_MAX } from './ballots.ts';
import type { PaxosMessage } from './message.ts';
import type { PaxosOptions } from './rules.ts';

/**
 * The newest configuration that this member knows to be chosen. Its voters choose the entries after it (SPEC.md, "Membership"). A joint one also
 * lists the voters before it, who stay until the new voters know that they are.
 */
export class Membership extends Archived {
  readonly #context: ReplicaContext<PaxosMessage>;
  readonly #directory: number;
  #joins: boolean;
  #configuration: Configuration;
  /** Index of its entry, or of the snapshot that it came with. 0 if no leader has written one yet. */
  #index = 0;
  #voters: readonly number[] = [];
  #others: readonly number[] = [];
  #firstPeers: readonly number[] = [];

  constructor(context: ReplicaContext<PaxosMessage>, { members, contextOf, directory }: PaxosOptions) {
    super();
    this.#context = context;
    this.#directory = directory;
    this.#joins = members.length === 0;
    this.#configuration = initialConfiguration(members, contextOf);
    this.#use(this.#configuration, 0);
  }

  #use(configuration: Configuration, index: number): void {
    this.#configuration = configuration;
    this.#index = index;
    this.#voters = votersOf(configuration);
    this.#others = configuration.members.map(({ id }) => id).filter((id) => id !== this.#context.member);
    this.#firstPeers = initialPeers(configuration, this.#context.member);
  }

  /** Whether this member joins a running cluster. */
  get joins(): boolean {
    return this.#joins;
  }

  /** Makes this member one that joins a running cluster. */
  join(): void {
    this.#joins = true;
    this.#use(initialConfiguration([]), 0);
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

  /** The other members that the cluster was founded with, if this is one of them. */
  get initialPeers(): readonly number[] {
    return this.#firstPeers;
  }

  /** All other members, including learners and those that are about to leave. */
  get others(): readonly number[] {
    return this.#others;
  }

  /** The members in the order that gives them their lower ballots. */
  get ids(): readonly number[] {
    return this.#configuration.members.map(({ id }) => id);
  }

  has(id: number): boolean {
    return memberOf(this.#configuration, id) !== undefined;
  }

  votes(id: number): boolean {
    return this.#voters.includes(id);
  }

  // ── learning ──────────────────────────────────────────────────────────────────────────────────────────────────

  recover(index: number, configuration: Uint8Array, accepted: readonly Accepted[]): void {
    if (configuration.length > 0) this.#use(decodeConfiguration(configuration), index);
    for (const { entry } of accepted) this.adoptInitial(entry);
    this.#stopIfReplaced();
  }

  /**
   * Takes the first leader's list, which counts even before it is known to be chosen. Members that found a cluster must agree on their ballots.
   * Returns whether it differs from this member's own list. Later configurations have higher ballots, and count once they are chosen.
   */
  adoptInitial(entry: Entry): boolean {
    if (this.#index > 0 || this.#joins || !isConfiguration(entry) || entry.term >= FIRST_STABLE_BALLOT) return false;
    const before = String(this.ids);
    this.#use(decodeConfiguration(entry.command), 0);
    return String(this.ids) !== before;
  }

  /** Takes the configuration of a chosen entry, or of the state at this index. */
  learn(index: number, configuration: Uint8Array): void {
    if (configuration.length === 0) return;
    this.#use(decodeConfiguration(configuration), index);
    this.#stopIfReplaced();
  }

  #stopIfReplaced(): void {
    const own = memberOf(this.#configuration, this.#context.member);
    if (own === undefined || isUnclaimed(own) || own.directory === this.#directory) return;
    if (this.#joins || own.directory !== 0) this.stopAsReplaced();
  }

  /** Stops this member, because its number belongs to another directory for good (zoo rule R26). */
  stopAsReplaced(): void {
    this.#context.put(replacedMember(this.#context.member, this.#directory));
  }

  // ── whose messages count (zoo rule R12, R26) ─────────────────────────────────────────────────────────────────

  /**
   * Decides how to treat a sender. One that was removed may not know it yet, and one directory at most may use a number. `told` are
   * configurations that may be chosen.
   */
  judge(from: number, directory: number, told: readonly Configuration[]): SenderStatus {
    if (this.#hasRemoved(from)) return 'removed';
    for (const configuration of [this.#configuration, ...told]) {
      const known = memberOf(configuration, from)?.directory ?? 0;
      if (isUnclaimed({ directory: known })) return 'unclaimed';
      if (known !== 0 && known !== directory) return 'replaced';
    }
    return 'heard';
  }

  /** This member joins a running cluster and does not know yet that it was added with its directory. */
  get isStranger(): boolean {
    return this.#joins && memberOf(this.#configuration, this.#context.member)?.directory !== this.#directory;
  }

  get isRemoved(): boolean {
    return this.#hasRemoved(this.#context.member);
  }

  /** The list that this member was started with removes nobody. */
  #hasRemoved(id: number): boolean {
    return this.#index > 0 && wasRemoved(this.#configuration, id);
  }

  // ── changes, at the leader ────────────────────────────────────────────────────────────────────────────────────

  /** Above this number, two members could have the same ballots. */
  get hasStableBallots(): boolean {
    return this.ids.every((id) => id <= MEMBER_MAX);
  }

  /** Returns the configuration to propose, or the reason to reject the changes. */
  next(changes: readonly MembershipChange[], isCaughtUp: (id: number) => boolean): Configuration | Rejection {
    try {
      if (changes.some(({ id }) => id > MEMBER_MAX)) return 'InvalidChange';
      const next = applyChanges(this.#configuration, changes);
      return changes.some(({ type, id }) => type === 'promote' && !isCaughtUp(id)) ? 'LearnerBehind' : next;
    } catch {
      return 'InvalidChange';
    }
  }

  /** Returns the configuration without the members that leave. */
  left(): Configuration {
    return leaveJoint(this.#configuration);
  }

  archive(field: Archive): void {
    this.#joins = field(bool, this.#joins);
    this.#use(field(configurationCodec, this.#configuration), field(varint, this.#index));
  }
}

/** Returns the members that choose the entries after this configuration. */
export function votersOf(configuration: Configuration): readonly number[] {
  return votingSets(configuration)[0] ?? [];
}

/** Whether the member votes, or voted before the configuration that is being changed. It may be needed to complete the change. */
export function mayCampaign(configurations: readonly Configuration[], member: number): boolean {
  return configurations.some((configuration) => mayVote(configuration, member));
}

export function configurationsIn(entries: Iterable<Entry>): Configuration[] {
  return [...entries].filter(isConfiguration).map(({ command }) => decodeConfiguration(command));
}
