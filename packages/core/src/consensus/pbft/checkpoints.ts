/**
 * Tracks the stable checkpoint: the latest state that a quorum has reached (PBFT paper, §4.3). The log can be
 * truncated up to that checkpoint. Each member's signed checkpoint message counts as a vote.
 */

import { type FieldSerializer, map, SerializableState, varint } from '../codecs.ts';
import { checkpointProofCodec, signedCodec } from './codec.ts';
import type { Context } from './context.ts';
import type { Checkpoint } from './message.ts';

export class Checkpoints extends SerializableState {
  readonly #context: Context;
  readonly #interval: number;
  /** A quorum of matching votes for the stable checkpoint. */
  #proof: readonly Checkpoint[] = [];
  /** The votes for checkpoints that are not stable yet, by sequence number and member. */
  #votes = new Map<number, Map<number, Checkpoint>>();

  constructor(context: Context, interval: number) {
    super();
    this.#context = context;
    this.#interval = interval;
  }

  /** The sequence number of the stable checkpoint. The paper calls it the low watermark, `h`. */
  get stableSequence(): number {
    return this.#proof[0]?.sequence ?? 0;
  }

  /** Digest of the stable checkpoint. Empty for the initial state, which is the same on all members. */
  get digest(): string {
    return this.#proof[0]?.digest ?? '';
  }

  get proof(): readonly Checkpoint[] {
    return this.#proof;
  }

  /** The sequence number of the first checkpoint after the initial state. */
  get firstSequence(): number {
    return this.#interval;
  }

  isDue(sequence: number): boolean {
    return sequence % this.#interval === 0;
  }

  /** Announces this member's own checkpoint. Returns whether the checkpoint became stable as a result. */
  announce(sequence: number, digest: string): boolean {
    const { proofs, member, broadcast } = this.#context;
    const vote = proofs.sign<Checkpoint>({ type: 'checkpoint', member, sequence, digest });
    broadcast(vote);
    return this.#countVote(vote);
  }

  /** Counts another member's checkpoint message. Returns whether a checkpoint became stable as a result. */
  onVote(vote: Checkpoint): boolean {
    const { rules, windowSize, proofs } = this.#context;
    if (!this.isDue(vote.sequence) || !rules.isWithin(vote.sequence, this.stableSequence, windowSize)) return false;
    return proofs.hasValidSignature(vote) && this.#countVote(vote);
  }

  /** Returns whether the proof advanced the stable checkpoint. */
  onProof(proof: readonly Checkpoint[]): boolean {
    if ((proof[0]?.sequence ?? 0) <= this.stableSequence || !this.#context.proofs.isCheckpointProof(proof))
      return false;
    this.#makeStable(proof);
    return true;
  }

  /** Returns this member's own votes for checkpoints that are not stable yet. */
  ownVotes(): Checkpoint[] {
    return [...this.#votes.values()].flatMap((votes) => votes.get(this.#context.member) ?? []);
  }

  recover(proof: readonly Checkpoint[]): void {
    this.#makeStable(proof);
  }

  #countVote(vote: Checkpoint): boolean {
    const votes = this.#votes.get(vote.sequence) ?? new Map<number, Checkpoint>();
    this.#votes.set(vote.sequence, votes);
    votes.set(vote.member, vote);
    const matching = [...votes.values()].filter(({ digest }) => digest === vote.digest);
    const { proofs, rules } = this.#context;
    if (matching.length < rules.stableQuorum(proofs.quorum, proofs.maxFaults)) return false;
    this.#makeStable(matching);
    return true;
  }

  #makeStable(proof: readonly Checkpoint[]): void {
    this.#proof = proof;
    for (const sequence of this.#votes.keys()) if (sequence <= this.stableSequence) this.#votes.delete(sequence);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#proof = field(checkpointProofCodec, this.#proof);
    this.#votes = field(map(varint, map(varint, signedCodec('checkpoint'))), this.#votes);
  }
}
