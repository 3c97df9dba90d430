import type { Configuration, DriverObserver, PaxosMessage, RaftMessage } from '@polder/core/internal';
import { Watermark } from './watermark.ts';

/** Threshold for a slow apply, as in etcd. */
const SLOW_APPLY_US = 100_000;

export interface ProgressOptions {
  readonly member: number;
  readonly nowUs: () => number;
  readonly configuration: () => Configuration;
}

/**
 * Tracks when each log position reached each phase of a proposal on this member. Every phase has a `Watermark`, which
 * maps positions to times.
 */
export class LogProgress implements DriverObserver<RaftMessage | PaxosMessage> {
  /** In this phase, a position is the driver's proposal id. In all other phases, it is a log index. */
  readonly proposed = new Watermark();
  readonly durable = new Watermark();
  /** On the leader, the index that a quorum has stored. The leader's own copy counts even before it is durable. */
  readonly replicated = new Watermark();
  readonly committed = new Watermark();
  readonly applied = new Watermark();
  /** Number of batches of entries that took longer than 100 ms to apply. */
  slowApplies = 0;
  readonly #options: ProgressOptions;
  /** Highest index that each peer has acknowledged in `#term`. */
  #matchIndexes = new Map<number, number>();
  #term = 0;
  #appendedIndex = 0;
  #writingIndex = 0;
  #applyStartUs = 0;

  constructor(options: ProgressOptions) {
    this.#options = options;
  }

  onProposed(id: number): void {
    this.proposed.advanceTo(id, this.#options.nowUs());
  }

  onMessage(from: number, message: RaftMessage | PaxosMessage): void {
    if (message.type === 'appended') this.#onAcknowledged(from, message.term, message.matchIndex);
    if (message.type === 'accepted') this.#onAcknowledged(from, message.ballot, message.throughIndex);
  }

  /** Returns the highest index that a peer has acknowledged to this member as the leader of `term`. */
  matchIndexOf(peer: number, term: number): number {
    return term === this.#term ? (this.#matchIndexes.get(peer) ?? 0) : 0;
  }

  #onAcknowledged(from: number, term: number, index: number): void {
    if (term !== this.#term) {
      this.#term = term;
      this.#matchIndexes = new Map();
    }
    if (index <= (this.#matchIndexes.get(from) ?? 0)) return;
    this.#matchIndexes.set(from, index);
    this.#advanceReplicated();
  }

  onAppended(index: number): void {
    if (index <= this.#appendedIndex) {
      this.#writingIndex = Math.min(this.#writingIndex, index - 1);
      this.durable.rewind(index - 1);
      this.replicated.rewind(index - 1);
    }
    this.#appendedIndex = index;
  }

  onWriting(): void {
    this.#writingIndex = this.#appendedIndex;
  }

  onDurable(): void {
    this.durable.advanceTo(this.#writingIndex, this.#options.nowUs());
    // A sole voter is a majority by itself, and receives no acknowledgements.
    if (this.#options.configuration().members.filter(({ votes }) => votes).length === 1) {
      this.replicated.advanceTo(this.#writingIndex, this.#options.nowUs());
    }
  }

  onCommitted(index: number): void {
    this.committed.advanceTo(index, this.#options.nowUs());
  }

  onApplying(): void {
    this.#applyStartUs = this.#options.nowUs();
  }

  onApplied(index: number): void {
    const nowUs = this.#options.nowUs();
    this.applied.advanceTo(index, nowUs);
    if (nowUs - this.#applyStartUs > SLOW_APPLY_US) this.slowApplies++;
  }

  #advanceReplicated(): void {
    const { members, joint } = this.#options.configuration();
    const voters = members.filter(({ votes }) => votes).map(({ id }) => id);
    const oldVoters = joint ? members.filter(({ voted }) => voted).map(({ id }) => id) : voters;
    const index = Math.min(this.#majorityMatchIndex(voters), this.#majorityMatchIndex(oldVoters));
    this.replicated.advanceTo(index, this.#options.nowUs());
  }

  #majorityMatchIndex(voters: readonly number[]): number {
    const { member } = this.#options;
    const matchIndexes = voters.map((voter) =>
      voter === member ? this.#appendedIndex : (this.#matchIndexes.get(voter) ?? 0),
    );
    matchIndexes.sort((a, b) => b - a);
    return matchIndexes[Math.floor(voters.length / 2)] ?? 0;
  }
}
