/**
 * Orders batches of requests (§4.2, the normal case: pre-prepare, prepare, commit). The states of a batch:
 *
 *   proposed ── the batch has arrived ──► accepted ── a quorum agrees ──► prepared ── a quorum commits ──► committed
 */
import {
  bool,
  type FieldSerializer,
  list,
  map,
  orNull,
  record,
  SerializableState,
  varint,
  varintOr,
} from '../codecs.ts';
import type { WriteSequenceNumber } from '../replica.ts';
import { MISSING_DIGESTS_MAX, signedCodec } from './codec.ts';
import type { Context } from './context.ts';
import type { Certificate, PbftMessage, Request, Vote } from './message.ts';
import { BATCH_BYTES_MAX } from './pending-requests.ts';
import type { StoredSlot } from './record.ts';

/** What this member knows about one sequence number. */
interface Slot {
  /** The primary's proposal in the newest view. */
  proposal: Vote | null;
  /** Whether the batch has arrived and this member agrees to the proposal. */
  isAccepted: boolean;
  /** Each member's latest vote. */
  readonly prepares: Map<number, Vote>;
  readonly commits: Map<number, Vote>;
  /** This slot's prepared certificate, from the newest view that produced one. */
  certificate: Certificate | null;
  /** A quorum of commit votes, or null until there is one. Once set, it never changes. */
  commitProof: readonly Vote[] | null;
  /** Batches by digest. Batches from earlier views are kept, because a view change may propose them again. */
  readonly batches: Map<string, readonly Request[]>;
}

/** One of this member's commit votes, with the write sequence number of the prepared certificate that it depends on. */
interface OwnCommit {
  readonly writeSeq: WriteSequenceNumber;
  readonly commit: Vote;
}

export interface HeldBatch extends Pick<Vote, 'sequence' | 'view'> {
  readonly requests: readonly Request[];
  readonly committed: boolean;
}

type SavedSlot = Omit<Slot, 'certificate' | 'batches'>;

const savedSlotCodec = record<SavedSlot>({
  proposal: orNull(signedCodec('prePrepare')),
  isAccepted: bool,
  prepares: map(varint, signedCodec('prepare')),
  commits: map(varint, signedCodec('commit')),
  commitProof: orNull(list(signedCodec('commit'))),
});

const ownCommitCodec = record<OwnCommit>({ writeSeq: varint, commit: signedCodec('commit') });

export class Ordering extends SerializableState {
  readonly #context: Context;
  readonly #onAccepted: (batch: readonly Request[]) => void;
  #slots = new Map<number, Slot>();
  /** This member's commits that do not count yet, because their certificates are not durable. */
  #unsyncedCommits: OwnCommit[] = [];
  /** The current view, or null while this member waits for a new one. */
  #view: number | null = 0;
  #lowWatermark = 0;
  /** The next sequence number that this member uses as the primary. */
  #nextSequence = 1;

  constructor(context: Context, onAccepted: (batch: readonly Request[]) => void) {
    super();
    this.#context = context;
    this.#onAccepted = onAccepted;
  }

  /** Returns for each number the committed batch, or else the proposed one, unless a later view has superseded it. */
  listBatches(): HeldBatch[] {
    const held = [...this.#slots.values()].flatMap(({ proposal, commitProof, batches }) => {
      const vote = commitProof?.[0] ?? proposal;
      const requests = vote && batches.get(vote.digest);
      const isSuperseded = commitProof === null && this.#view !== null && proposal?.view !== this.#view;
      return vote && requests && !isSuperseded
        ? { sequence: vote.sequence, view: vote.view, requests, committed: commitProof !== null }
        : [];
    });
    return held.toSorted((a, b) => a.sequence - b.sequence);
  }

  get nextSequence(): number {
    return this.#nextSequence;
  }

  get highestSequence(): number {
    let highest = this.#lowWatermark;
    for (const sequence of this.#slots.keys()) if (sequence > highest) highest = sequence;
    return highest;
  }

  // ── as the primary ────────────────────────────────────────────────────────────────────────────────────────

  get isWindowOpen(): boolean {
    return this.#isInWindow(this.#nextSequence);
  }

  propose(view: number, batch: readonly Request[]): void {
    const { proofs, member, broadcast } = this.#context;
    const sequence = this.#nextSequence++;
    const digest = proofs.digestBatch(batch);
    const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
    this.#accept(this.#getOrCreateSlot(sequence), prePrepare, batch);
    broadcast({ type: 'proposal', prePrepare, batch });
  }

  // ── as any member ─────────────────────────────────────────────────────────────────────────────────────────

  onProposal(prePrepare: Vote, batch: readonly Request[]): void {
    const { proofs, rules } = this.#context;
    const { view, sequence, digest, member } = prePrepare;
    if (view !== this.#view || member !== proofs.getPrimary(view) || !this.#isInWindow(sequence)) return;
    const { proposal = null, isAccepted = false } = this.#slots.get(sequence) ?? {};
    const isAwaited = !isAccepted && proposal?.view === view && proposal.digest === digest;
    if (!isAwaited && !rules.mayAccept(proposal, prePrepare)) return;
    if (!this.#isValidProposal(prePrepare, batch)) return;
    this.#accept(this.#getOrCreateSlot(sequence), prePrepare, batch);
  }

  /** Unlike §4.2, accepts votes of every view, because members enter a view at different times. */
  onVote(vote: Vote): void {
    if (vote.type === 'prePrepare' || !this.#isInWindow(vote.sequence)) return;
    const slot = this.#slots.get(vote.sequence);
    // Skip commit votes for a batch that is already committed, because signature checks are slow. Such votes are
    // common: each new view repeats the votes for all batches since the last checkpoint.
    if (vote.type === 'commit' && slot?.commitProof?.length) return;
    const previousVote = (vote.type === 'prepare' ? slot?.prepares : slot?.commits)?.get(vote.member);
    if ((previousVote !== undefined && previousVote.view >= vote.view) || !this.#context.proofs.hasValidSignature(vote))
      return;
    this.#countVote(this.#getOrCreateSlot(vote.sequence), vote);
  }

  /** Counts this member's own commit votes once their certificates are durable. */
  onPersisted(durableSeq: WriteSequenceNumber): void {
    const durable = this.#unsyncedCommits.filter((own) => own.writeSeq <= durableSeq);
    this.#unsyncedCommits = this.#unsyncedCommits.filter((own) => own.writeSeq > durableSeq);
    for (const { commit } of durable) {
      const slot = this.#slots.get(commit.sequence);
      if (slot !== undefined) this.#countVote(slot, commit);
    }
  }

  /** Handles a committed batch and its proof, which may come from any view. */
  onCommitted(commits: readonly Vote[], batch: readonly Request[]): void {
    const { proofs, windowSize } = this.#context;
    const [{ sequence, digest } = { sequence: 0, digest: '' }] = commits;
    const slot = this.#slots.get(sequence);
    if (sequence === 0 || sequence > this.#lowWatermark + windowSize || slot?.commitProof?.length) return;
    if (proofs.digestBatch(batch) !== digest || !proofs.isCommitProof(commits)) return;
    const committedSlot = this.#getOrCreateSlot(sequence);
    committedSlot.commitProof = commits;
    committedSlot.batches.set(digest, batch);
  }

  /** Handles a batch that this member requested. */
  onBatch(digest: string, batch: readonly Request[]): void {
    for (const slot of this.#slots.values()) {
      if (this.#missingDigest(slot) !== digest) continue;
      slot.batches.set(digest, batch);
      if (slot.proposal?.digest === digest && slot.proposal.view === this.#view)
        this.#accept(slot, slot.proposal, batch);
    }
  }

  /** Returns the digests of batches that this member needs from others. */
  missingDigests(): string[] {
    const digests: string[] = [];
    for (const slot of this.#slots.values()) {
      const digest = this.#missingDigest(slot);
      if (digest !== null && digests.length < MISSING_DIGESTS_MAX) digests.push(digest);
    }
    return digests;
  }

  findBatchByDigest(digest: string): readonly Request[] | null {
    if (digest === this.#context.proofs.emptyBatchDigest) return [];
    for (const { batches } of this.#slots.values()) {
      const batch = batches.get(digest);
      if (batch !== undefined) return batch;
    }
    return null;
  }

  /** Returns the batch committed at this sequence number, or null if none is committed or its contents are missing. */
  getCommittedBatch(sequence: number): { readonly digest: string; readonly batch: readonly Request[] } | null {
    const slot = this.#slots.get(sequence);
    const digest = slot?.commitProof?.[0]?.digest;
    if (slot === undefined || digest === undefined) return null;
    const batch = this.#findBatch(slot, digest);
    return batch === null ? null : { digest, batch };
  }

  /** Returns the messages to retransmit to a member that has not executed this sequence number. */
  messagesToRetransmit(sequence: number): PbftMessage[] {
    const slot = this.#slots.get(sequence);
    if (slot === undefined) return [];
    const committedBatch = this.getCommittedBatch(sequence);
    if (committedBatch !== null && slot.commitProof !== null)
      return [{ type: 'committed', commits: slot.commitProof, batch: committedBatch.batch }];
    const { member } = this.#context;
    const { proposal, isAccepted } = slot;
    const messages: PbftMessage[] = [];
    if (isAccepted && proposal?.member === member && proposal.view === this.#view)
      messages.push({ type: 'proposal', prePrepare: proposal, batch: this.#findBatch(slot, proposal.digest) ?? [] });
    for (const votes of [slot.prepares, slot.commits]) {
      const ownVote = votes.get(member);
      if (ownVote !== undefined) messages.push(ownVote);
    }
    return messages;
  }

  // ── views (§4.4) ──────────────────────────────────────────────────────────────────────────────────────────

  leaveView(): void {
    this.#view = null;
  }

  enterView(view: number, prePrepares: readonly Vote[]): void {
    this.#beginView(view, prePrepares);
    this.#acceptAvailableBatches();
  }

  /** Replaces the proposals of earlier views with the new view's proposals (§4.4). */
  #beginView(view: number, prePrepares: readonly Vote[]): void {
    this.#view = view;
    this.#nextSequence = Math.max(this.#lowWatermark, prePrepares.at(-1)?.sequence ?? 0) + 1;
    for (const prePrepare of prePrepares) {
      if (prePrepare.sequence <= this.#lowWatermark) continue;
      const slot = this.#getOrCreateSlot(prePrepare.sequence);
      slot.proposal = prePrepare;
      slot.isAccepted = false;
    }
  }

  /** Accepts those proposals of the new view whose batches are already stored here. Usually all of them are. */
  #acceptAvailableBatches(): void {
    for (const slot of this.#slots.values()) {
      const { proposal, isAccepted } = slot;
      if (proposal === null || isAccepted || proposal.view !== this.#view) continue;
      const batch = this.#findBatch(slot, proposal.digest);
      if (batch !== null) this.#accept(slot, proposal, batch);
    }
  }

  /** Returns the prepared certificates above the stable checkpoint: the set P of a VIEW-CHANGE message. */
  certificates(): Certificate[] {
    return [...this.#slots]
      .filter(([sequence]) => sequence > this.#lowWatermark)
      .sort(([a], [b]) => a - b)
      .flatMap(([, { certificate }]) => (certificate === null ? [] : [certificate]));
  }

  // ── checkpoints (§4.3) ────────────────────────────────────────────────────────────────────────────────────

  /** Raises the low watermark. An unexecuted batch is kept until this member executes it or installs a later state. */
  raiseLowWatermark(stable: number, executedSequence: number): void {
    this.#lowWatermark = stable;
    this.#nextSequence = Math.max(this.#nextSequence, stable + 1);
    for (const sequence of this.#slots.keys()) {
      if (sequence <= Math.min(stable, executedSequence)) this.#slots.delete(sequence);
    }
  }

  // ── persistence and recovery ──────────────────────────────────────────────────────────────────────────────

  storedSlots(): [number, StoredSlot][] {
    return [...this.#slots].map(([sequence, { proposal, isAccepted, certificate, batches }]) => {
      return [
        sequence,
        { accepted: isAccepted ? proposal : null, prepared: certificate, batches: [...batches.values()] },
      ];
    });
  }

  /** Restores the slots from an image record, which is a snapshot of this member's durable protocol state. */
  recoverImage(
    view: number | null,
    prePrepares: readonly Vote[],
    slots: readonly (readonly [number, StoredSlot])[],
  ): void {
    this.#slots = new Map();
    this.recoverView(view, prePrepares);
    for (const [sequence, { accepted, prepared, batches }] of slots) {
      const slot = this.#getOrCreateSlot(sequence);
      for (const batch of batches) slot.batches.set(this.#context.proofs.digestBatch(batch), batch);
      slot.certificate = prepared;
      // The current view may have a newer proposal for this slot, whose batch had not arrived yet.
      if (accepted === null || accepted.view < (slot.proposal?.view ?? 0)) continue;
      slot.proposal = accepted;
      slot.isAccepted = true;
    }
  }

  recoverAccepted(prePrepare: Vote, batch: readonly Request[]): void {
    const slot = this.#getOrCreateSlot(prePrepare.sequence);
    slot.batches.set(prePrepare.digest, batch);
    slot.proposal = prePrepare;
    slot.isAccepted = true;
  }

  recoverPrepared(certificate: Certificate): void {
    this.#getOrCreateSlot(certificate.prePrepare.sequence).certificate = certificate;
  }

  recoverView(view: number | null, prePrepares: readonly Vote[]): void {
    if (view === null) this.#view = null;
    else this.#beginView(view, prePrepares);
  }

  /**
   * Recreates this member's votes in the current view after a restart. The votes are derived from logged records, so
   * they are identical to the votes sent before the restart.
   */
  resume(): void {
    this.#acceptAvailableBatches();
    for (const [sequence, slot] of this.#slots) {
      const { proposal, isAccepted, certificate } = slot;
      if (proposal === null || !isAccepted || proposal.view !== this.#view) continue;
      this.#nextSequence = Math.max(this.#nextSequence, sequence + 1);
      if (proposal.member !== this.#context.member)
        slot.prepares.set(this.#context.member, this.#sign('prepare', proposal));
      if (certificate?.prePrepare.view === this.#view)
        slot.commits.set(this.#context.member, this.#sign('commit', proposal));
    }
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#view = field(varintOr(null), this.#view);
    this.#lowWatermark = field(varint, this.#lowWatermark);
    this.#nextSequence = field(varint, this.#nextSequence);
    this.#unsyncedCommits = field(list(ownCommitCodec), this.#unsyncedCommits);
    const existing = this.#slots;
    const saved = field<Map<number, SavedSlot>>(map(varint, savedSlotCodec), existing);
    if (saved === existing) return;
    // When loading, keep the certificates and batches, which `recoverImage` has already restored.
    this.#slots = new Map();
    for (const [sequence, fields] of saved) {
      const { certificate = null, batches = new Map() } = existing.get(sequence) ?? {};
      this.#slots.set(sequence, { ...fields, certificate, batches });
    }
  }

  // ── votes ────────────────────────────────────────────────────────────────────────────────────────────────

  #accept(slot: Slot, prePrepare: Vote, batch: readonly Request[]): void {
    const { member, persist } = this.#context;
    slot.proposal = prePrepare;
    slot.isAccepted = true;
    slot.batches.set(prePrepare.digest, batch);
    persist({ type: 'accepted', prePrepare, batch });
    this.#onAccepted(batch);
    if (prePrepare.member === member) this.#advance(slot);
    else this.#countVote(slot, this.#broadcastVote('prepare', prePrepare));
  }

  #broadcastVote(type: 'prepare' | 'commit', proposal: Vote): Vote {
    const vote = this.#sign(type, proposal);
    this.#context.broadcast(vote);
    return vote;
  }

  #sign(type: 'prepare' | 'commit', { view, sequence, digest }: Vote): Vote {
    const { proofs, member } = this.#context;
    return proofs.sign<Vote>({ type, member, view, sequence, digest });
  }

  #countVote(slot: Slot, vote: Vote): void {
    (vote.type === 'prepare' ? slot.prepares : slot.commits).set(vote.member, vote);
    this.#advance(slot);
  }

  #advance(slot: Slot): void {
    const { proofs, persist } = this.#context;
    // In §4.2 a member also waits for its own prepared certificate. Here a quorum of commits is enough, because
    // at least f + 1 of the senders are correct and hold a certificate.
    if (slot.commits.size >= proofs.quorum) slot.commitProof ??= proofs.findCommitQuorum([...slot.commits.values()]);
    const { proposal, isAccepted, certificate } = slot;
    if (proposal === null || !isAccepted || proposal.view !== this.#view || certificate?.prePrepare.view === this.#view)
      return;
    const newCertificate = proofs.buildPreparedCertificate(proposal, [...slot.prepares.values()]);
    if (newCertificate === null) return;
    slot.certificate = newCertificate;
    const writeSeq = persist({ type: 'prepared', certificate: newCertificate });
    this.#unsyncedCommits.push({ writeSeq, commit: this.#broadcastVote('commit', proposal) });
  }

  #isValidProposal(prePrepare: Vote, batch: readonly Request[]): boolean {
    const { proofs } = this.#context;
    if (batch.reduce((bytes, { operation }) => bytes + operation.length, 0) > BATCH_BYTES_MAX) return false;
    const isAuthentic = proofs.digestBatch(batch) === prePrepare.digest && proofs.hasValidSignature(prePrepare);
    return isAuthentic && batch.every((request) => proofs.isSignedByClient(request));
  }

  #missingDigest(slot: Slot): string | null {
    const { proposal, isAccepted, commitProof } = slot;
    const committedDigest = commitProof?.[0]?.digest;
    if (committedDigest !== undefined && this.#findBatch(slot, committedDigest) === null) return committedDigest;
    return proposal !== null && !isAccepted && proposal.view === this.#view ? proposal.digest : null;
  }

  #findBatch({ batches }: Slot, digest: string): readonly Request[] | null {
    return digest === this.#context.proofs.emptyBatchDigest ? [] : (batches.get(digest) ?? null);
  }

  #isInWindow(sequence: number): boolean {
    const { rules, windowSize } = this.#context;
    return rules.isWithin(sequence, this.#lowWatermark, windowSize);
  }

  #getOrCreateSlot(sequence: number): Slot {
    const existing = this.#slots.get(sequence);
    if (existing !== undefined) return existing;
    const emptySlot = { proposal: null, isAccepted: false, certificate: null, commitProof: null };
    const slot: Slot = { ...emptySlot, prepares: new Map(), commits: new Map(), batches: new Map() };
    this.#slots.set(sequence, slot);
    return slot;
  }
}
