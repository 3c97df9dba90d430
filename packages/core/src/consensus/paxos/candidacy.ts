import { type FieldSerializer, map, SerializableState, sortedSet, varint, varintOr } from '../codecs.ts';
import { acceptedCodec } from '../entry-codec.ts';
import type { AcceptedProposal, Configuration, WriteSequenceNumber } from '../replica.ts';
import { extractConfigurations, votersOf } from './membership.ts';
import type { PaxosRules } from './rules.ts';

/** Stored in `#nextPageIndex` once all pages of a peer's promise have arrived. */
const PROMISE_COMPLETE = 0;

/**
 * Phase 1 of one ballot ("Paxos Made Simple" §2.2): which members have promised, and what they had accepted at each
 * index.
 */
export class Candidacy extends SerializableState {
  ballot: number;
  fromIndex: number;
  /** Nonzero if this candidacy is part of a leadership transfer. See `handover` in the `prepare` message. */
  handover: number;
  /**
   * Write sequence number of the candidate's own promise, or 0 if it has not promised yet. The candidate makes its
   * promise only after its peers have made theirs.
   */
  ownPromiseWriteSeq: WriteSequenceNumber = 0;
  /** The peers that promised with a suspect log. */
  suspectVoters = new Set<number>();
  /** Promises are paginated. For each peer that was sent a prepare, this holds the first log index of the next page. */
  #nextPageIndex = new Map<number, number>();
  /** For each index, the highest-ballot proposal reported so far, which the new leader must re-propose. */
  #reportedProposals: Map<number, AcceptedProposal>;
  /**
   * The cluster id of the peer that reported the proposal at `fromIndex`; undefined for the candidate's own proposal.
   */
  reporterClusterId: number | undefined;

  /** `ownAccepted` is what the candidate itself has accepted from `fromIndex` on. */
  constructor(ballot: number, fromIndex: number, handover: number, ownAccepted: readonly AcceptedProposal[]) {
    super();
    this.ballot = ballot;
    this.fromIndex = fromIndex;
    this.handover = handover;
    this.#reportedProposals = new Map(ownAccepted.map((accepted) => [accepted.entry.index, accepted]));
  }

  /**
   * Returns the voter sets that each need a majority of promises: the current voters, and those of each configuration
   * that may have been chosen.
   */
  votingSets(currentVoters: readonly number[], rules: PaxosRules): readonly (readonly number[])[] {
    return [currentVoters, ...(rules.asksToldVoters() ? this.configurations.map(votersOf) : [])];
  }

  /** The configurations in the reported proposals. Any of them may have been chosen. */
  get configurations(): readonly Configuration[] {
    return extractConfigurations([...this.#reportedProposals.values()].map(({ entry }) => entry));
  }

  hasPromised(peer: number): boolean {
    return this.#nextPageIndex.get(peer) === PROMISE_COMPLETE;
  }

  /** Starts waiting for a peer's promise. Returns false if this was already called for the peer. */
  expectPromise(peer: number): boolean {
    if (this.#nextPageIndex.has(peer)) return false;
    this.#nextPageIndex.set(peer, this.fromIndex);
    return true;
  }

  /** The members whose promise is incomplete, each with the start of its next page. */
  get pendingPeers(): [peer: number, fromIndex: number][] {
    return [...this.#nextPageIndex].filter(([, fromIndex]) => fromIndex !== PROMISE_COMPLETE);
  }

  /**
   * Records one page of a promise. Returns false if the page is stale or a duplicate. `cluster` is the sender's cluster
   * id.
   */
  onPromise(
    from: number,
    cluster: number | undefined,
    promise: { readonly fromIndex: number; readonly nextIndex: number; readonly accepted: readonly AcceptedProposal[] },
    hasHigherBallot: PaxosRules['binds'],
  ): boolean {
    if (this.#nextPageIndex.get(from) !== promise.fromIndex) return false;
    this.#nextPageIndex.set(from, promise.nextIndex === 0 ? PROMISE_COMPLETE : promise.nextIndex);
    for (const reported of promise.accepted) {
      const existing = this.#reportedProposals.get(reported.entry.index);
      if (existing !== undefined && !hasHigherBallot(reported, existing)) continue;
      this.#reportedProposals.set(reported.entry.index, reported);
      if (reported.entry.index === this.fromIndex) this.reporterClusterId = cluster;
    }
    return true;
  }

  reportedProposalAt(index: number): AcceptedProposal | undefined {
    return this.#reportedProposals.get(index);
  }

  get lastIndex(): number {
    let last = 0;
    for (const index of this.#reportedProposals.keys()) if (index > last) last = index;
    return last;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.ballot = field(varint, this.ballot);
    this.fromIndex = field(varint, this.fromIndex);
    this.handover = field(varint, this.handover);
    this.ownPromiseWriteSeq = field(varint, this.ownPromiseWriteSeq);
    this.suspectVoters = field(sortedSet, this.suspectVoters);
    this.#nextPageIndex = field(map(varint, varint), this.#nextPageIndex);
    this.#reportedProposals = field(map(varint, acceptedCodec), this.#reportedProposals);
    this.reporterClusterId = field(varintOr(undefined), this.reporterClusterId);
  }
}
