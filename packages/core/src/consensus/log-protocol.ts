/** What a protocol gives to the members that replicate their log by it, and what it gets from them. */
import type { Random } from '../base/random.ts';
import type { Codec, Outbox, Replica } from './replica.ts';
import type { SnapshotTransferOptions } from './snapshot-transfer.ts';
import type { Timing } from './timing.ts';

export interface ReplicaOptions<Rules> {
  /** 1 or above; 0 means "nobody" in every field that names a member. */
  readonly member: number;
  /**
   * The first members of the cluster, the same list at each of them. It is empty for a member that joins a running cluster.
   * Once the cluster has had a leader, the log says who the members are.
   */
  readonly members: readonly number[];
  /** What the first configuration stores about each member, such as its addresses. It must be the same at every member. */
  readonly contextOf?: (member: number) => Uint8Array;
  readonly directory: number;
  /**
   * The majority is lost for good, and this member goes on alone with everything that it has, as a new cluster with this id. It does nothing
   * if the cluster has no other member. Only Raft can do this. Default: no.
   */
  readonly goesOnAs?: number;
  /** Whether this member is connected to another one. A member that founds a cluster waits for the answers of those. Default: no. */
  readonly reaches?: (member: number) => boolean;
  readonly random: Random;
  readonly timing?: Partial<Timing>;
  readonly snapshots?: Partial<SnapshotTransferOptions>;
  /**
   * Lets a leader answer reads without asking a majority each time, as long as no other leader can have been elected
   * (Raft dissertation §6.4.1). This assumes that the clocks of two members drift apart by at most a tenth of an election timeout
   * in that time. All members need the same value and the same `electionTimeoutUs`, because voters must respect the lease. Default: off.
   */
  readonly leaseReads?: boolean;
  /**
   * From 0, the default, to 8. Each step makes the member wait half an election timeout longer before it campaigns, so that
   * other members lead first. It affects only timing.
   */
  readonly reluctance?: number;
  readonly rules?: Rules;
}

export interface LogProtocol<Message, Rules> {
  readonly codec: Codec<Message>;
  /** The kinds of messages, in the order of their numbers in frames. The first one has the number `firstType`. */
  readonly messageTypes: readonly string[];
  readonly firstType: number;
  /** What its papers demand. Only tests replace a rule. */
  readonly rules: Rules;
  readonly newReplica: (options: ReplicaOptions<Rules>, outbox: Outbox<Message>) => Replica<Message>;
  /** Says in a few words what a message is, for event logs. */
  readonly wordsOf: (message: Message) => string;
}
