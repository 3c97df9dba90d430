import { RAFT_RULES, Raft, type RaftMessage, type RaftRules } from '../../../src/consensus/raft/index.ts';
import type { MessageOf } from '../../../src/consensus/raft/message.ts';
import type { Effect, Entry, RecoveredState } from '../../../src/consensus/replica.ts';
import type { SnapshotTransferOptions } from '../../../src/consensus/snapshot-transfer.ts';
import { directoryIdOf, ELECTION_US, entry, ReplicaHarness, type ReplicaHarnessOptions } from '../replica-harness.ts';

export type RaftEffect = Effect<RaftMessage>;

export interface RaftHarnessOptions extends ReplicaHarnessOptions {
  readonly rules?: Partial<RaftRules>;
  readonly term?: number;
  readonly votedFor?: number;
  /** The terms of the recovered entries, from index 1. */
  readonly log?: readonly number[];
  /** Recovered entries, instead of `log`. */
  readonly entries?: readonly Entry[];
  /** The commit index stored in the recovered log. */
  readonly chosenIndex?: number;
  /** Whether the peers have recorded this member's data directory ID, which it needs to vote. Default: true. */
  readonly registered?: boolean;
  readonly leaseReads?: boolean;
  /** Extra delay before campaigning, in half election timeouts. */
  readonly reluctance?: number;
  /** The recovered data directory ID of each member. */
  readonly directories?: ReadonlyMap<number, number>;
  readonly snapshots?: Partial<SnapshotTransferOptions>;
  /** Whether the member is connected to the peer. */
  readonly isConnectedTo?: (peer: number) => boolean;
  /** Index of the last entry that the recovered snapshot covers. */
  readonly snapshotIndex?: number;
  /** Makes the member continue alone, as a new cluster with this ID. */
  readonly goesOnAs?: number;
}

export class RaftHarness extends ReplicaHarness<RaftMessage> {
  constructor(options: RaftHarnessOptions = {}) {
    const { leaseReads = false, reluctance = 0, snapshots = {}, isConnectedTo = () => false } = options;
    const rules = { ...RAFT_RULES, ...options.rules };
    super(options, (member, members, outbox) => {
      const baseOptions = { member, members, directory: directoryIdOf(member), random: { below: () => 0 } };
      const forced = options.goesOnAs === undefined ? {} : { goesOnAs: options.goesOnAs };
      return new Raft(
        { ...baseOptions, ...forced, leaseReads, reluctance, snapshots, reaches: isConnectedTo, rules },
        outbox,
      );
    });
    const { log = [], votedFor = 0, registered = true, snapshotIndex = 0, chosenIndex = 0, directories } = options;
    const entries = options.entries ?? log.map((term, i) => entry(i + 1, term));
    const term = options.term ?? entries.at(-1)?.term ?? 0;
    const indexes = { snapshotIndex, chosenIndex };
    const recovered: Partial<RecoveredState> = { term, votedFor, entries, registered, ...indexes };
    this.start(directories === undefined ? recovered : { ...recovered, directories });
  }

  receiveVote(from: number, preVote = false): RaftEffect[] {
    const term = this.term + (preVote ? 1 : 0);
    return this.receive(from, { type: 'voteReply', term, preVote, granted: true });
  }

  receiveAppend(from: number, fields: Partial<MessageOf<'append'>> = {}): RaftEffect[] {
    const { term } = this;
    const defaults = { previousIndex: 0, previousTerm: 0, entries: [], commitIndex: 0, round: 0 };
    return this.receive(from, { type: 'append', term, ...defaults, ...fields });
  }

  /** Delivers a reply in which the peer acknowledges `matchIndex` and the latest heartbeat round sent to it. */
  receiveAck(from: number, matchIndex = this.lastIndex): RaftEffect[] {
    const round = Math.max(0, ...this.sentMessages('append', from).map((append) => append.round));
    return this.receive(from, { type: 'appended', term: this.term, round, matchIndex });
  }

  /** Lets the election timeout expire, and delivers pre-votes from `preVoters`. */
  campaign(preVoters: readonly number[] = []): RaftEffect[] {
    const previousEffectCount = this.effects.length;
    this.advanceClock(ELECTION_US);
    for (const voter of preVoters) this.receiveVote(voter, true);
    return this.effects.slice(previousEffectCount);
  }

  /** Wins an election. The leader's no-op is not yet replicated. */
  becomeLeader(): this {
    const voters = this.peers.slice(0, this.members.length >> 1);
    this.campaign(voters);
    this.confirmPersisted();
    for (const voter of voters) this.receiveVote(voter);
    this.expectLeader();
    return this;
  }

  /** Becomes leader, and gets the whole log committed. */
  leadAndCommit(): this {
    this.becomeLeader().confirmPersisted();
    for (const peer of this.peers) this.receiveAck(peer);
    return this;
  }
}
