/**
 * Verifies the signed messages and certificates of other members. A certificate is valid only if enough members have
 * signed it (§4.2 to §4.4). Section numbers refer to Castro and Liskov, "Practical Byzantine Fault Tolerance" (1999).
 */
import { assert, defined } from '../../base/assert.ts';
import { bytesToSign, encodeBatch } from './codec.ts';
import type { Signer } from './contract.ts';
import type {
  Certificate,
  Checkpoint,
  NewView,
  Request,
  Statement,
  Suspicion,
  Unsigned,
  ViewChange,
  Vote,
} from './message.ts';
import type { PbftRules } from './rules.ts';

export interface ProofsOptions {
  readonly member: number;
  readonly members: readonly number[];
  readonly signer: Signer;
  /** The distance between the low and high water marks (§4.3). */
  readonly windowSize: number;
  /** The protocol's quorum sizes and safety checks. Tests replace them to inject bugs. */
  readonly rules: PbftRules;
}

/**
 * The starting point of a new view: the highest stable checkpoint, and a batch digest for each sequence number above
 * it.
 */
export interface ViewStart {
  readonly stableSequence: number;
  readonly proof: readonly Checkpoint[];
  readonly digests: readonly string[];
}

export class Proofs {
  /** f, the maximum number of faulty members. */
  readonly maxFaults: number;
  readonly quorum: number;
  /**
   * Digest of the empty batch (the null request of §4.4). A new view uses it to fill slots that have no prepared batch.
   */
  readonly emptyBatchDigest: string;
  readonly #options: ProofsOptions;

  constructor(options: ProofsOptions) {
    const { members, rules, signer } = options;
    this.#options = options;
    this.maxFaults = rules.faults(members.length);
    this.quorum = rules.quorum(members.length, this.maxFaults);
    this.emptyBatchDigest = signer.digest(encodeBatch([]));
  }

  /** Returns the primary of a view: p = v mod |R| (§4). */
  getPrimary(view: number): number {
    const { members } = this.#options;
    return defined(members[view % members.length], 'every view has a primary');
  }

  digestBatch(batch: readonly Request[]): string {
    return this.#options.signer.digest(encodeBatch(batch));
  }

  sign<S extends Statement>(statement: Unsigned<S>): S {
    assert(statement.member === this.#options.member, 'a member signs for itself');
    return { ...statement, signature: this.#options.signer.sign(bytesToSign(statement)) } as unknown as S;
  }

  hasValidSignature(statement: Statement): boolean {
    const { members, signer } = this.#options;
    if (!members.includes(statement.member)) return false;
    return signer.verify(statement.member, bytesToSign(statement), statement.signature);
  }

  /** Whether the request carries a valid client signature. */
  isSignedByClient(request: Request): boolean {
    const { members, signer } = this.#options;
    if (members.includes(request.client)) return false;
    return signer.verify(request.client, bytesToSign(request), request.signature);
  }

  /** Whether these signed checkpoint messages prove that a checkpoint is stable. */
  isCheckpointProof(proof: readonly Checkpoint[]): boolean {
    const [first] = proof;
    if (first === undefined) return false;
    const areEqual = proof.every(({ sequence, digest }) => sequence === first.sequence && digest === first.digest);
    const quorumSize = this.#options.rules.stableQuorum(this.quorum, this.maxFaults);
    return (
      areEqual &&
      this.#countVoters(proof) >= quorumSize &&
      proof.every((checkpoint) => this.hasValidSignature(checkpoint))
    );
  }

  /** Whether a quorum suspects the primary. All suspicions must agree on the view and the executed sequence number. */
  isSuspicionProof(proof: readonly Suspicion[]): boolean {
    const [first] = proof;
    const areEqual = proof.every(({ view, executed }) => view === first?.view && executed === first.executed);
    return (
      areEqual &&
      this.#countVoters(proof) >= this.quorum &&
      proof.every((suspicion) => this.hasValidSignature(suspicion))
    );
  }

  /** Whether a quorum has committed the same batch at the same sequence number and view. */
  isCommitProof(commits: readonly Vote[]): boolean {
    const [first] = commits;
    if (first === undefined || !commits.every((vote) => votesMatch(vote, first))) return false;
    return this.#countVoters(commits) >= this.quorum && commits.every((vote) => this.hasValidSignature(vote));
  }

  /** Returns a quorum of matching commits, or null if there is none. */
  findCommitQuorum(commits: readonly Vote[]): readonly Vote[] | null {
    if (commits.length < this.quorum) return null;
    for (const vote of commits) {
      const matching = commits.filter((other) => votesMatch(other, vote));
      if (this.#countVoters(matching) >= this.quorum) return matching;
    }
    return null;
  }

  /** Returns the certificate for prepared(m, v, n, i) in §4.2, or null. The caller has already checked the signatures. */
  buildPreparedCertificate(prePrepare: Vote, prepares: readonly Vote[]): Certificate | null {
    if (prepares.length + 1 < this.quorum) return null;
    const matching = prepares.filter((vote) => vote.member !== prePrepare.member && votesMatch(vote, prePrepare));
    return this.#countVoters(matching) + 1 < this.quorum ? null : { prePrepare, prepares: matching };
  }

  isValidViewChange(change: ViewChange): boolean {
    if (!this.hasValidSignature(change)) return false;
    if (!this.#options.rules.checksProofs()) return true;
    const { stable, proof, prepared, view } = change;
    const isCheckpointProven =
      stable === 0 ? proof.length === 0 : proof[0]?.sequence === stable && this.isCheckpointProof(proof);
    if (!isCheckpointProven) return false;
    return prepared.every((certificate, i) => {
      const { sequence } = certificate.prePrepare;
      const previous = i === 0 ? stable : (prepared[i - 1]?.prePrepare.sequence ?? 0);
      const inOrder = sequence > previous && sequence <= stable + this.#options.windowSize;
      return inOrder && certificate.prePrepare.view < view && this.#isValidCertificate(certificate);
    });
  }

  #isValidCertificate({ prePrepare, prepares }: Certificate): boolean {
    if (prePrepare.member !== this.getPrimary(prePrepare.view)) return false;
    const areAllMatching = this.buildPreparedCertificate(prePrepare, prepares)?.prepares.length === prepares.length;
    return (
      areAllMatching && this.hasValidSignature(prePrepare) && prepares.every((vote) => this.hasValidSignature(vote))
    );
  }

  /** Validates the view changes (V in §4.4) and recomputes the pre-prepares (O), as every backup must. */
  isValidNewView(newView: NewView): boolean {
    const { view, member, viewChanges, prePrepares } = newView;
    if (member !== this.getPrimary(view) || !this.hasValidSignature(newView)) return false;
    const areSigned = prePrepares.every(
      (vote) => vote.view === view && vote.member === member && this.hasValidSignature(vote),
    );
    if (!areSigned) return false;
    const hasQuorum =
      viewChanges.every((change) => change.view === view && this.isValidViewChange(change)) &&
      this.#countVoters(viewChanges) >= this.quorum;
    if (!hasQuorum) return false;
    if (!this.#options.rules.checksNewView()) return true;
    const { stableSequence, digests } = this.computeViewStart(viewChanges);
    return (
      digests.length === prePrepares.length &&
      prePrepares.every(({ sequence, digest }, i) => sequence === stableSequence + 1 + i && digest === digests[i])
    );
  }

  /**
   * Computes where a new view starts (§4.4, steps 1 and 2). Each sequence number gets the prepared batch with the
   * highest view, or the empty batch if there is none.
   */
  computeViewStart(viewChanges: readonly ViewChange[]): ViewStart {
    let baseViewChange: ViewChange | null = null;
    for (const change of viewChanges)
      if (baseViewChange === null || change.stable > baseViewChange.stable) baseViewChange = change;
    const stableSequence = baseViewChange?.stable ?? 0;
    const latestPrePrepares = new Map<number, Vote>();
    let highestSequence = stableSequence;
    for (const { prePrepare } of viewChanges.flatMap(({ prepared }) => prepared)) {
      const { sequence, view } = prePrepare;
      if (sequence <= stableSequence) continue;
      highestSequence = Math.max(highestSequence, sequence);
      if (view > (latestPrePrepares.get(sequence)?.view ?? -1)) latestPrePrepares.set(sequence, prePrepare);
    }
    const digests = Array.from({ length: highestSequence - stableSequence }, (_, i) => {
      return latestPrePrepares.get(stableSequence + 1 + i)?.digest ?? this.emptyBatchDigest;
    });
    return { stableSequence, proof: baseViewChange?.proof ?? [], digests };
  }

  #countVoters(votes: readonly { readonly member: number }[]): number {
    return this.#options.rules.voters(votes.map(({ member }) => member));
  }
}

/** Whether two votes match (§4.2). */
function votesMatch(a: Vote, b: Vote): boolean {
  return a.view === b.view && a.sequence === b.sequence && a.digest === b.digest;
}
