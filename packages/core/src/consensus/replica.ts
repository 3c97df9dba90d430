/**
 * The interface between Raft or Paxos and the driver: events go in and effects come out. A replica is a pure state
 * machine, without clock, socket, disk, timer or promise.
 *
 * Fields named `directory` hold the random id of a member's data directory, which changes when the member is wiped.
 * "Zoo rule" codes refer to the README of the zoo, the collection of injected bugs.
 */

import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { LogView } from './log-view.ts';
import type { ProposalRoom, ProposalWindow } from './proposal-window.ts';
import type { Timing } from './timing.ts';

/**
 * The sequence number of a `persist` effect within one incarnation, carried in the effect's `mark` field. Writes become
 * durable in this order. An effect's `after` field is its durability barrier: the driver holds the effect back until
 * the write with that number is synced. 0 means no barrier.
 */
export type WriteSequenceNumber = number;

/** Identifies a proposal, for deduplication. */
export interface Origin {
  readonly member: number;
  /**
   * The member's incarnation number: how many times it has started. It is durable before the member's first proposal.
   */
  readonly boot: number;
  /** Counts proposals from 1 after each start. */
  readonly sequence: number;
  /**
   * The proposing member knows the final outcome of all sequence numbers up to this one, and will never resend them.
   */
  readonly acknowledgedThrough: number;
}

export interface Entry {
  readonly term: number;
  readonly index: number;
  /** Null for entries that the leader creates itself: a no-op at the start of its term, or a configuration. */
  readonly origin: Origin | null;
  readonly command: Uint8Array;
}

/** Paxos: a proposal that an acceptor has accepted at the entry's index. */
export interface AcceptedProposal {
  /**
   * The ballot in which this proposal was accepted. `entry.term` is the ballot in which the entry was first proposed.
   */
  readonly ballot: number;
  readonly entry: Entry;
}

export interface ConfiguredMember {
  readonly id: number;
  /**
   * The id of the data directory bound to this member ID (zoo rule R26). 0 for the initial members, whose directories
   * are bound when they register with their peers (`registration.ts`).
   */
  readonly directory: number;
  /** Opaque host data about this member, such as its addresses. At most 4 KiB. */
  readonly context: Uint8Array;
  /**
   * Whether the member is a voter (in a joint configuration, one of the new voters). A member that is neither an old
   * nor a new voter is a learner.
   */
  readonly votes: boolean;
  /** Whether the member is an old voter in a joint configuration. */
  readonly voted: boolean;
  /** Whether the member is removed when the joint configuration ends. */
  readonly leaves: boolean;
}

export interface Configuration {
  /** Sorted by id. */
  readonly members: readonly ConfiguredMember[];
  /** Whether both the old and the new voters must agree. */
  readonly joint: boolean;
  /** The lowest unused member ID. IDs are never reused, so each is bound to at most one data directory. */
  readonly nextMember: number;
}

export type MembershipChange =
  /**
   * Adds a member that receives the log and does not vote. If its process is not running yet, `directory` is
   * `RESERVED_FOR_VOTER` or `RESERVED_FOR_LEARNER`.
   */
  | { readonly type: 'addLearner'; readonly id: number; readonly directory: number; readonly context: Uint8Array }
  /** A process claims the member ID that `addLearner` reserved for it. */
  | { readonly type: 'claim'; readonly id: number; readonly directory: number; readonly context: Uint8Array }
  /** A learner becomes a voter. */
  | { readonly type: 'promote'; readonly id: number }
  /** A voter becomes a learner. */
  | { readonly type: 'demote'; readonly id: number }
  | { readonly type: 'remove'; readonly id: number }
  /** Changes a member's context, for example because its address has changed. The member keeps its data directory. */
  | { readonly type: 'readdress'; readonly id: number; readonly context: Uint8Array };

/** The records of the write-ahead log, in the order in which they were written. */
export type LogRecord =
  /** Raft: a vote. Paxos: the promise of ballot `term`, which belongs to member `votedFor`. */
  | { readonly type: 'vote'; readonly term: number; readonly votedFor: number }
  /** Raft: replaces all earlier entries at its index and above. */
  | { readonly type: 'entry'; readonly entry: Entry }
  /** Paxos: replaces only the proposal accepted at the same index. The log may have gaps. */
  | { readonly type: 'accepted'; readonly accepted: AcceptedProposal }
  /** Everything that this log holds up to `index` is committed; Paxos calls that chosen. */
  | { readonly type: 'chosen'; readonly index: number }
  /** `file` contains the state up to `index`, so entries up to there are no longer needed. */
  | { readonly type: 'snapshot'; readonly index: number; readonly term: number; readonly file: string }
  /** Binds `member` to this data directory, so that its messages from other directories are rejected (zoo rule R26). */
  | { readonly type: 'directory'; readonly member: number; readonly directory: number }
  /** Enough peers have recorded this member's data directory id, so the member may vote. */
  | { readonly type: 'registered' };

/** The state recovered from the log at startup. */
export interface RecoveredState {
  /** The member's incarnation number. */
  readonly boot: number;
  readonly term: number;
  readonly votedFor: number;
  readonly snapshotIndex: number;
  readonly snapshotTerm: number;
  readonly snapshotFile: string;
  /** Raft's entries, without a gap. */
  readonly entries: readonly Entry[];
  /** Paxos's accepted proposals, by index. */
  readonly accepted?: readonly AcceptedProposal[];
  /** The last index recorded as committed, or 0. The true commit index may be higher. */
  readonly chosenIndex?: number;
  /** The data directory id bound to each member ID. */
  readonly directories: ReadonlyMap<number, number>;
  readonly registered: boolean;
}

export type ReplicaCommand =
  | { readonly type: 'transferLeadership'; readonly to: number }
  /** Rejects all requests that are waiting for the leader or a majority, as if they had timed out. */
  | { readonly type: 'giveUp' }
  /** Rejects a proposal whose caller has left, unless it was already sent. */
  | { readonly type: 'withdraw'; readonly id: number }
  /** The operator's override: treats a suspect log as complete (suspect-log.ts). */
  | { readonly type: 'trustLog' }
  /** Rejects all proposals, including committed ones, because this member cannot apply them. */
  | { readonly type: 'abandonProposals' };

/**
 * A member's eligibility to lead. A leader that is not `sound` (healthy) transfers leadership. An `impaired` member
 * campaigns only if nobody else is elected, and an `unable` one never does. Voting and log replication are unaffected.
 */
export type LeaderEligibility = 'sound' | 'impaired' | 'unable';

export type ReplicaEvent<Message> =
  /** `configuration` is the newest cluster configuration in the state machine, or empty if there is none. */
  | {
      readonly type: 'start';
      readonly recovered: RecoveredState;
      readonly configuration: Uint8Array;
      /** Whether the state machine's data is lost, including `configuration`. Default: false. */
      readonly isStateLost?: boolean;
      /** Whether the log may have lost acknowledged records (suspect-log.ts). Default: false. */
      readonly isLogSuspect?: boolean;
    }
  /**
   * The state machine's data is lost. The replica asks the leader for a snapshot at `minIndex` or later, even if that
   * is below the replica's commit index.
   */
  | { readonly type: 'needsSnapshot'; readonly minIndex: number }
  /** A snapshot at or below the commit index has replaced the lost state. The log stays as it is. */
  | { readonly type: 'stateRestored'; readonly index: number; readonly configuration: Uint8Array }
  /** `cluster` is the sender's cluster id, or undefined if it runs a release that has none (`cluster-identity.ts`). */
  | {
      readonly type: 'receive';
      readonly from: number;
      readonly directory: number;
      readonly cluster?: number | undefined;
      readonly message: Message;
    }
  | {
      readonly type: 'propose';
      readonly id: number;
      readonly command: Uint8Array;
      /** Exempts the proposal from the limits on clients' proposals. Its proposer must limit such proposals itself. */
      readonly isUrgent?: boolean;
    }
  | { readonly type: 'read'; readonly id: number }
  | { readonly type: 'control'; readonly command: ReplicaCommand }
  /** Changes the membership, which only the leader can do. The result is a `changed` or `rejected` effect. */
  | { readonly type: 'change'; readonly id: number; readonly changes: readonly MembershipChange[] }
  | { readonly type: 'tick' }
  /** Updates this member's eligibility to lead. */
  | { readonly type: 'fitness'; readonly fitness: LeaderEligibility }
  /** A peer's connection broke, so its process may have died. */
  | { readonly type: 'unreachable'; readonly peer: number }
  /** Ends a batch of events. The replica sends proposals only now, so that one message carries many of them. */
  | { readonly type: 'flush' }
  | { readonly type: 'persisted'; readonly mark: WriteSequenceNumber }
  /** The state machine has applied everything up to `index`. */
  | { readonly type: 'applied'; readonly index: number }
  /** A snapshot at `index` is durable and recorded in the log. The replica may drop the entries up to `through`. */
  | { readonly type: 'compacted'; readonly index: number; readonly term: number; readonly through: number }
  /** The chunk that `readSnapshot` requested. `sizeBytes` is the size of the whole snapshot. */
  | {
      readonly type: 'snapshotRead';
      readonly to: number;
      readonly index: number;
      readonly term: number;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly sizeBytes: number;
    }
  /**
   * The leader's snapshot is stored up to `nextOffset`, but not durable yet. An offset of 0 means that nothing is
   * stored, or that the snapshot was damaged. `whole` is true once the snapshot is complete and ready for
   * `installSnapshot`.
   */
  | {
      readonly type: 'snapshotStored';
      readonly index: number;
      readonly term: number;
      readonly nextOffset: number;
      readonly whole: boolean;
    }
  | {
      readonly type: 'snapshotInstalled';
      readonly index: number;
      readonly term: number;
      /** The newest configuration in the snapshot, or empty if there is none. */
      readonly configuration: Uint8Array;
      /**
       * Whether the snapshot contains the proposal with this sequence number from this member's current incarnation.
       */
      readonly settled: (sequence: number) => boolean;
    };

export type Effect<Message> =
  | { readonly type: 'send'; readonly to: number; readonly message: Message; readonly after: WriteSequenceNumber }
  | { readonly type: 'persist'; readonly mark: WriteSequenceNumber; readonly record: LogRecord }
  /** The entry is committed. The driver applies it in index order, once `after` is durable (zoo rule R28). */
  | { readonly type: 'apply'; readonly entry: Entry; readonly after: WriteSequenceNumber }
  /** The driver may answer read `id` from the state machine once it has applied `index`. */
  | { readonly type: 'readReady'; readonly id: number; readonly index: number }
  /** The membership change is complete. Its last configuration is at `index`. */
  | { readonly type: 'changed'; readonly id: number; readonly index: number }
  /** A proposal, read or membership change failed. After `Unknown` it may still take effect (zoo rule R23). */
  | { readonly type: 'rejected'; readonly id: number; readonly reason: Rejection }
  /**
   * Reads a chunk of snapshot `index`, or of the newest snapshot if `index` is 0, for a peer that needs compacted
   * entries. The snapshot is then retained until `closeSnapshot`, even if there are newer ones.
   */
  | {
      readonly type: 'readSnapshot';
      readonly to: number;
      readonly index: number;
      readonly offset: number;
      readonly lengthMax: number;
      /** The peer cannot use an older snapshot than this. Default: 0. */
      readonly minIndex?: number;
    }
  /** This member sends no more chunks to `to`. */
  | { readonly type: 'closeSnapshot'; readonly to: number }
  /** Stores a chunk of the leader's snapshot without changing the state. `done` marks the last chunk. */
  | {
      readonly type: 'storeSnapshot';
      readonly index: number;
      readonly term: number;
      readonly offset: number;
      readonly data: Uint8Array;
      readonly done: boolean;
    }
  /**
   * Makes the leader's complete snapshot durable, records it in the log and replaces the state with it. The driver
   * responds with `snapshotInstalled`, or `snapshotStored` if the snapshot is damaged. Until then the replica commits
   * nothing.
   *
   * A snapshot at or below the commit index only replaces a lost state. In that case the replica keeps running, and the
   * driver responds with `stateRestored`.
   */
  | { readonly type: 'installSnapshot'; readonly index: number; readonly term: number }
  /** The log is no longer suspect, so the driver removes its marker. */
  | { readonly type: 'logTrusted' }
  /** Reports something that operators must know about `member`. This member keeps running. */
  | { readonly type: 'warning'; readonly code: string; readonly member: number; readonly message: string }
  /**
   * This member tried to bootstrap a cluster that already exists, and is now waiting to be added. `told` is the peer
   * that reported the existing cluster. `number` is the lowest available member ID. Both are 0 after a restart.
   */
  | { readonly type: 'waits'; readonly told: number; readonly number: number }
  /** This member must stop. */
  | { readonly type: 'stop'; readonly code: string; readonly message: string };

export type Rejection =
  | 'NotApplied'
  | 'Unknown'
  | 'NoLeader'
  | 'Overloaded'
  /** Only the leader can change the membership. Nothing was changed. */
  | 'NotLeader'
  /** An earlier membership change is not complete, or a new leader cannot tell yet whether one is pending. */
  | 'ChangeUnderWay'
  /** The change is invalid for the configuration. `applyChanges` in configuration.ts gives the reason. */
  | 'InvalidChange'
  /** The learner to be promoted has not caught up yet. */
  | 'LearnerBehind'
  /** PBFT cannot change its members. */
  | 'FixedMembership';

/** Receives the effects in order. The driver executes them at the end of each batch of events. */
export interface Outbox<Message> {
  put(effect: Effect<Message>): void;
}

/** A member's role. Only Raft uses `precandidate`. */
export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

export interface ReplicaStatus {
  readonly role: Role;
  readonly term: number;
  /** The leader's ID, or 0 if unknown. */
  readonly leader: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** Term of the last entry. Only Raft reports it. */
  readonly lastTerm?: number | undefined;
  readonly firstIndex: number;
  /** The newest configuration that this member knows, committed or not. A change creates a new object. */
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  /**
   * Whether this member may vote because enough peers have recorded its data directory id (zoo rule R26). This never
   * reverts to false.
   */
  readonly registered: boolean;
  /**
   * The cluster ID that this member sends in its frames (`cluster-identity.ts`). 0 if it has none yet, undefined if its
   * protocol needs none.
   */
  readonly cluster?: number | undefined;
}

export interface Replica<Message> {
  /** The driver derives its own time limits from this. Default: `DEFAULT_TIMING`. */
  readonly timing?: Timing;
  /** Lets a caller cut large work into proposals that suit the links. Default: no limits. */
  readonly proposalWindow?: ProposalWindow;
  readonly proposalRoom?: ProposalRoom;
  step(nowUs: number, event: ReplicaEvent<Message>): void;
  /** Returns the message without the entries that a follower would append. */
  removeEntries?(message: Message): Message;
  /** The time at which the replica needs the next `tick`. */
  deadlineUs(): number;
  status(): ReplicaStatus;
  /** Returns the log for people to read. */
  viewLog?(): LogView;
  save(writer: ByteWriter): void;
  load(reader: ByteReader): void;
}

export interface Codec<Message> {
  encode(writer: ByteWriter, message: Message): void;
  /** Throws `MalformedBytes` if the message cannot be decoded. */
  decode(reader: ByteReader): Message;
}
