/**
 * A log is *suspect* after recovery has truncated a tail with wrong bytes. The tail may have been a torn write, or damage to
 * votes and entries that the member had acknowledged: the two look alike (Alagappan and others, "Protocol-Aware Recovery
 * for Consensus-Based Storage", FAST 2018). raft/SPEC.md, "A suspect log", has the rules and their reasons.
 */
import { bool, type FieldSerializer, SerializableState, varint, varintOr } from './codecs.ts';
import { LOG_END_BATCH } from './reads.ts';
import type { WriteSequenceNumber } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { SharedMessage } from './shared-message.ts';

/** Whether one set of voters elects a candidate: by a majority whose logs are not suspect, or unanimously. */
export function isElectedBy(
  voters: readonly number[],
  majority: number,
  hasVoted: (voter: number) => boolean,
  isSuspect: (voter: number) => boolean,
): boolean {
  const votes = voters.filter(hasVoted);
  const countedVotes = votes.length === voters.length ? votes : votes.filter((voter) => !isSuspect(voter));
  return countedVotes.length >= majority;
}

/** Decides which leaders a member with a suspect log may acknowledge, and when its log can be trusted again. */
export class SuspectLog extends SerializableState {
  readonly #context: ReplicaContext<SharedMessage>;
  isSuspect = false;
  /** The last term or ballot in which this incarnation voted for a peer, or 0. */
  votedTerm = 0;
  durableWriteSeq: WriteSequenceNumber = 0;
  /** Whether a leader has proved since startup that it is current. No forgotten term is above that leader's. */
  #hasConfirmedLeader = false;
  /** The end of the current leader's log at first contact. Null until the leader has reported it. */
  #targetIndex: number | null = null;
  /** The write that completes the catch-up. Null until `#targetIndex` is committed here. */
  #targetWriteSeq: WriteSequenceNumber | null = null;
  #nextRequestUs = 0;

  constructor(context: ReplicaContext<SharedMessage>) {
    super();
    this.#context = context;
  }

  /** Whether to accept entries and heartbeats in this term. A forgotten vote may have deposed the term's leader. */
  mayAcknowledge(term: number): boolean {
    return !this.isSuspect || this.#hasConfirmedLeader || term === this.votedTerm;
  }

  /** The next leader's log may be shorter, so the target could be out of reach. */
  onLeaderChanged(): void {
    this.#targetIndex = null;
    this.#nextRequestUs = 0;
  }

  /** Called for each ReadIndex reply from the leader that this member follows. */
  onLeaderReply({ boot, batch, index }: Extract<SharedMessage, { type: 'readIndexReply' }>): void {
    if (boot !== this.#context.boot || batch !== LOG_END_BATCH) return;
    this.#hasConfirmedLeader = true;
    this.#targetIndex ??= index;
  }

  /** Called at the end of each batch of events. No timer is needed, because each heartbeat triggers a batch. */
  advance(leader: number, lastIndex: number): void {
    if (!this.isSuspect) return;
    const { member, commitIndex, lastWriteSeq } = this.#context;
    if (leader === member) this.#targetIndex ??= lastIndex;
    if (this.#targetIndex === null) this.#requestLogEnd(leader);
    else if (commitIndex >= this.#targetIndex) this.#targetWriteSeq ??= lastWriteSeq;
    if (this.#targetWriteSeq !== null && this.durableWriteSeq >= this.#targetWriteSeq) this.trust();
  }

  #requestLogEnd(leader: number): void {
    const { nowUs, timing, boot } = this.#context;
    if (leader === 0 || nowUs < this.#nextRequestUs) return;
    this.#nextRequestUs = nowUs + timing.heartbeatUs;
    this.#context.send(leader, { type: 'readIndex', boot, batch: LOG_END_BATCH });
  }

  trust(): void {
    if (this.isSuspect) this.#context.emit({ type: 'logTrusted' });
    this.isSuspect = false;
  }

  serializeFields(field: FieldSerializer): void {
    this.isSuspect = field(bool, this.isSuspect);
    if (!this.isSuspect) return;
    this.votedTerm = field(varint, this.votedTerm);
    this.durableWriteSeq = field(varint, this.durableWriteSeq);
    this.#hasConfirmedLeader = field(bool, this.#hasConfirmedLeader);
    this.#targetIndex = field(varintOr(null), this.#targetIndex);
    this.#targetWriteSeq = field(varintOr(null), this.#targetWriteSeq);
    this.#nextRequestUs = field(varint, this.#nextRequestUs);
  }
}
