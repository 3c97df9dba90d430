/** What a protocol must provide so that the explorer can enumerate the states of its real replicas. */
import type { Codec, Entry, Outbox, RecoveredState, Replica, ReplicaStatus } from '../../consensus/replica.ts';
import type { Goal, Property } from './model.ts';

/**
 * A system whose members are pure state machines with `save` and `load`. The explorer acts as their driver, network and
 * disk. It steps each replica, captures the replica's effects, and tries every order of the resulting actions.
 * Equal states must serialize to equal bytes, or the explorer visits the same state twice. If the saved state contains
 * times, make all timeouts and random values 0. Every timer is then always due and no clock advances, so the explorer
 * tries every schedule of the timers. With non-zero timeouts, each member has its own clock, which advances only when
 * that member times out.
 */
export interface ExplorableSystem<Message> {
  readonly members: readonly number[];
  readonly codec: Codec<Message>;
  /**
   * Creates a replica that is not started yet. Every call for a member must create an identical replica, whose state
   * depends only on what it loads and receives.
   */
  create(member: number, outbox: Outbox<Message>): Replica<Message>;
  /** Returns the ID of the member's data directory. */
  directoryOf(member: number): number;
  /** Returns what the member's disk holds before its first start. */
  disk(member: number): RecoveredState;
  /**
   * Whether the network carries this message. Default: true. Return false to drop a message and so keep the state space
   * bounded.
   */
  carries?(message: Message): boolean;
  /**
   * Whether the member will always ignore this message from now on, even after a crash. Such messages are removed from
   * the network, so that they do not make otherwise equal states distinct.
   */
  ignores?(member: MemberView, message: Message): boolean;
  /** Whether clients propose commands to a member with this status; default: yes. */
  takesProposals?(status: ReplicaStatus): boolean;
  /**
   * Whether the members are interchangeable. That requires that the protocol does not rank them, that all start in the
   * same state, and that each picks recipients based only on what it has received. The explorer then follows only paths
   * in which the members take their first actions in the order of `members`. Every other path is a renaming of one of
   * these.
   */
  readonly symmetric: boolean;
  describe(message: Message): string;
  readonly always: readonly Property<SystemView>[];
  readonly sometimes: readonly Goal<SystemView>[];
}

/** Limits on what may happen on one path. An exploration says nothing about behaviour beyond these limits. */
export interface SystemBounds {
  /** Maximum number of timeouts that expire, counted over all members. */
  readonly timeouts: number;
  readonly proposals: number;
  /**
   * Maximum number of crashes. A crashed member loses everything that is not durable and restarts immediately. Downtime
   * need not be modelled, because it is equivalent to receiving no messages.
   */
  readonly crashes: number;
  /**
   * Maximum number of duplicated messages. To duplicate a message, the explorer delivers it but keeps a copy in flight.
   */
  readonly duplicates: number;
  /**
   * Maximum number of lost messages. 0 is usually enough: any message may stay in flight forever, so explicit losses
   * add states but no new behaviour of the members.
   */
  readonly drops: number;
  /**
   * Controls when records become durable. With `delayed`, persisting is a separate action, so a crash can come first
   * and lose the records.
   */
  readonly persists: 'immediate' | 'delayed';
}

/** The state of one member, as exposed to invariants and goals. */
export interface MemberView {
  readonly member: number;
  readonly status: ReplicaStatus;
  /**
   * All entries that the member has written, durable or not. Equal entries are the same object everywhere in a view.
   */
  readonly log: readonly Entry[];
  /** The state that would survive a crash. */
  readonly disk: RecoveredState;
  /** Entries applied since the member's last start. */
  readonly applied: readonly Entry[];
  /** The message of a failed assertion, which stopped the member, or null. */
  readonly failure: string | null;
}

/**
 * A past event at a member. Facts are kept in the state, like history variables in TLA+, because some properties refer
 * to the past.
 */
export type Fact =
  | { readonly type: 'led'; readonly term: number; readonly member: number }
  /** `term` is the lowest term in which a member knew that the entry was committed. */
  | { readonly type: 'committed'; readonly index: number; readonly entry: Entry; readonly term: number }
  | { readonly type: 'applied'; readonly index: number; readonly entry: Entry };

/** The state of the whole system, as exposed to invariants and goals. */
export interface SystemView {
  readonly members: readonly MemberView[];
  readonly facts: readonly Fact[];
}
