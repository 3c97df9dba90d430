import { type FieldSerializer, list, map, record, SerializableState, varint, varintOr } from './codecs.ts';
import type { ReplicaContext } from './replica-context.ts';
import type { SharedMessage } from './shared-message.ts';

type MessageOf<T extends SharedMessage['type']> = Extract<SharedMessage, { type: T }>;

/**
 * The batch number with which a follower asks for the leader's last index instead of its commit index (suspect-log.ts).
 * Batches of reads count from 1, so its reply covers no read.
 */
export const LOG_END_BATCH = 0;

interface LocalRead {
  readonly id: number;
  readonly deadlineUs: number;
  /** When to send or retransmit the ReadIndex request. */
  sendAtUs: number;
  /**
   * The batch number of the first ReadIndex request that was sent after this read began, or null until then. The reply
   * to that request, or to any later one, covers the read.
   */
  firstBatch: number | null;
}

/**
 * A read at the leader, or a follower's batch of reads. It waits until a majority confirms that this member still leads
 * (Raft paper §8).
 */
interface UnconfirmedRead {
  readonly from: number;
  /** The peer's incarnation number, or 0 for this member's own read. */
  readonly boot: number;
  /** The id of this member's own read, or the number of the peer's batch. */
  readonly id: number;
  readIndex: number;
  /** The heartbeat round that will confirm the read, or null if that round has not started. */
  round: number | null;
}

const localReadCodec = record<LocalRead>({
  id: varint,
  deadlineUs: varint,
  sendAtUs: varint,
  firstBatch: varintOr(null),
});
const unconfirmedReadCodec = record<UnconfirmedRead>({
  from: varint,
  boot: varint,
  id: varint,
  readIndex: varint,
  round: varintOr(null),
});

/**
 * What ReadIndex needs from a Raft or Paxos leader. A round is a broadcast of heartbeats: replies from a majority
 * confirm that this member was leader when the round began.
 */
export interface ReadLeader {
  /** Whether the commit index covers everything that earlier leaders committed. */
  readonly mayServeReads: boolean;
  /** Whether the leader's lease is valid, so that a read needs no heartbeat round. */
  readonly hasLease: boolean;
  readonly round: number;
  /** The newest round that a majority has acknowledged. */
  readonly confirmedRound: number;
  startRound(): void;
}

/**
 * Serves linearizable reads with the ReadIndex protocol (Raft dissertation §6.4). Reads are batched: one heartbeat
 * round confirms all reads that arrived before the round began.
 */
export class Reads extends SerializableState {
  readonly #context: ReplicaContext<SharedMessage>;
  #localReads = new Map<number, LocalRead>();
  #unconfirmedReads: UnconfirmedRead[] = [];
  #lastBatchNumber = 0;

  constructor(context: ReplicaContext<SharedMessage>) {
    super();
    this.#context = context;
  }

  add(id: number): void {
    const { nowUs, timing } = this.#context;
    this.#localReads.set(id, { id, deadlineUs: nowUs + timing.proposalTimeoutUs, sendAtUs: nowUs, firstBatch: null });
  }

  /** Rejects the reads whose deadline is at or before `untilUs`. */
  expire(untilUs = this.#context.nowUs): void {
    if (this.#localReads.size === 0) return;
    const expired = [...this.#localReads.values()].filter((read) => read.deadlineUs <= untilUs);
    for (const { id } of expired) {
      this.#localReads.delete(id);
      this.#context.reject(id, 'NoLeader');
    }
  }

  /** Restarts this member's reads after a leader change. Peers resend their own reads to the new leader. */
  retransmitAll(): void {
    this.#unconfirmedReads = [];
    for (const read of this.#localReads.values()) read.sendAtUs = 0;
  }

  // ── at a follower ─────────────────────────────────────────────────────────────────────────────────────────

  /** Sends the leader one request for all reads that are due. */
  requestReadIndex(leader: number): void {
    if (this.#localReads.size === 0) return;
    const { nowUs, timing, boot } = this.#context;
    const dueReads = leader === 0 ? [] : [...this.#localReads.values()].filter((read) => read.sendAtUs <= nowUs);
    if (dueReads.length === 0) return;
    this.#lastBatchNumber++;
    for (const read of dueReads) {
      read.firstBatch ??= this.#lastBatchNumber;
      read.sendAtUs = nowUs + timing.electionTimeoutUs;
    }
    this.#context.send(leader, { type: 'readIndex', boot, batch: this.#lastBatchNumber });
  }

  onReply({ boot, batch, index }: MessageOf<'readIndexReply'>): void {
    if (boot !== this.#context.boot || batch > this.#lastBatchNumber) return;
    const ready = [...this.#localReads.values()].filter(({ firstBatch }) => firstBatch !== null && firstBatch <= batch);
    for (const { id } of ready) {
      this.#localReads.delete(id);
      this.#context.emit({ type: 'readReady', id, index });
    }
  }

  // ── at the leader ─────────────────────────────────────────────────────────────────────────────────────────

  onRequest(from: number, { boot, batch }: MessageOf<'readIndex'>): void {
    if (this.#unconfirmedReads.some((read) => read.from === from && read.boot === boot && read.id === batch)) return;
    this.#unconfirmedReads.push({ from, boot, id: batch, readIndex: 0, round: null });
  }

  /** Responds to the reads that a majority has confirmed, and starts a heartbeat round for new reads. */
  confirm(leader: ReadLeader, lastIndex: number): void {
    this.#enqueueLocalReads();
    if (this.#unconfirmedReads.length === 0) return;
    if (leader.mayServeReads) {
      const hasNewReads = this.#unconfirmedReads.some((read) => read.round === null);
      if (leader.hasLease) {
        // The lease holds, so the last acknowledged round confirms new reads too.
        this.#assignRound(leader.confirmedRound, lastIndex);
      } else if (hasNewReads && leader.confirmedRound === leader.round) {
        leader.startRound();
        this.#assignRound(leader.round, lastIndex);
      }
    }
    const { confirmedRound } = leader;
    const isConfirmed = ({ round }: UnconfirmedRead): boolean => round !== null && round <= confirmedRound;
    const confirmed = this.#unconfirmedReads.filter(isConfirmed);
    if (confirmed.length === 0) return;
    this.#unconfirmedReads = this.#unconfirmedReads.filter((read) => !isConfirmed(read));
    for (const { from, boot, id, readIndex } of confirmed) {
      if (from !== this.#context.member)
        this.#context.send(from, { type: 'readIndexReply', boot, batch: id, index: readIndex });
      else if (this.#localReads.delete(id)) this.#context.emit({ type: 'readReady', id, index: readIndex });
    }
  }

  /** Queues the leader's own reads, which need the same confirmation as forwarded reads. */
  #enqueueLocalReads(): void {
    for (const read of this.#localReads.values()) {
      if (read.sendAtUs > this.#context.nowUs) continue;
      read.sendAtUs = Number.MAX_SAFE_INTEGER;
      this.#unconfirmedReads.push({ from: this.#context.member, boot: 0, id: read.id, readIndex: 0, round: null });
    }
  }

  #assignRound(round: number, lastIndex: number): void {
    for (const read of this.#unconfirmedReads) {
      if (read.round !== null) continue;
      read.round = round;
      const asksForLogEnd = read.from !== this.#context.member && read.id === LOG_END_BATCH;
      read.readIndex = asksForLogEnd ? lastIndex : this.#context.commitIndex;
    }
  }

  deadlineUs(hasRemoteLeader: boolean): number {
    let deadline = Number.POSITIVE_INFINITY;
    for (const read of this.#localReads.values()) {
      deadline = Math.min(deadline, read.deadlineUs, hasRemoteLeader ? read.sendAtUs : deadline);
    }
    return deadline;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#lastBatchNumber = field(varint, this.#lastBatchNumber);
    this.#localReads = field(map(varint, localReadCodec), this.#localReads);
    this.#unconfirmedReads = field(list(unconfirmedReadCodec), this.#unconfirmedReads);
  }
}
