/** The interface between a log replication protocol (Raft or Paxos) and the member that runs it. */
import type { Random } from '../base/random.ts';
import type { Codec, Outbox, Replica } from './replica.ts';
import type { SnapshotTransferOptions } from './snapshot-transfer.ts';
import type { Timing } from './timing.ts';

export interface ReplicaOptions<Rules> {
  /** This member's ID. IDs start at 1, and any field that holds a member ID uses 0 for "none". */
  readonly member: number;
  /**
   * The initial member list, the same on all initial members. Empty for a member that joins a running cluster. Once the cluster
   * has had a leader, the log determines the membership.
   */
  readonly members: readonly number[];
  /**
   * Returns the data that the initial configuration stores about a member, such as its addresses. It must be the same
   * on every member.
   */
  readonly contextOf?: (member: number) => Uint8Array;
  /** The random ID of this member's data directory. */
  readonly directory: number;
  /**
   * Forces a new cluster with this cluster ID, to recover from a permanent loss of quorum. This member keeps its data
   * and becomes the new cluster's only member. The option is ignored if there are no other members, and only Raft
   * supports it. Default: unset.
   */
  readonly goesOnAs?: number;
  /**
   * Whether this member is connected to the given peer. A bootstrapping member waits for all connected peers to reply.
   * Default: always false.
   */
  readonly reaches?: (member: number) => boolean;
  readonly random: Random;
  readonly timing?: Partial<Timing>;
  readonly snapshots?: Partial<SnapshotTransferOptions>;
  /**
   * Lets a leader serve reads without a quorum round trip, as long as no other leader can have been elected (Raft
   * dissertation §6.4.1). This assumes that the clocks of any two members drift apart by at most a tenth of an election
   * timeout during a lease. All members need the same `leaseReads` and `electionTimeoutUs`, because voters must
   * respect the lease. Default: off.
   */
  readonly leaseReads?: boolean;
  /**
   * Lowers this member's election priority: an integer from 0 (the default) to 8. Each step delays its campaigns by
   * half an election timeout, so that other members win first. It affects only timing.
   */
  readonly reluctance?: number;
  /** Overrides the protocol's decision rules (see `LogProtocol.rules`). Tests use this to inject bugs. */
  readonly rules?: Rules;
}

export interface LogProtocol<Message, Rules> {
  readonly codec: Codec<Message>;
  /** The message types, ordered by their wire tags, which start at `firstMessageTypeCode`. */
  readonly messageTypes: readonly string[];
  readonly firstMessageTypeCode: number;
  /** The protocol's decision rules, as its papers define them. Only tests replace them. */
  readonly rules: Rules;
  readonly newReplica: (options: ReplicaOptions<Rules>, outbox: Outbox<Message>) => Replica<Message>;
  /** Describes a message briefly, for event logs. */
  readonly describeMessage: (message: Message) => string;
}
