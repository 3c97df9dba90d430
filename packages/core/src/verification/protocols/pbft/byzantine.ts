/**
 * A Byzantine member (PBFT paper, §2). It runs the real code but tampers with the output, so its messages are almost
 * correct. It can sign only with its own key. All Byzantine members of a run collude and switch their behaviour
 * together.
 */
import { utf8 } from '../../../base/bytes.ts';
import { randomAt, scaleRandom } from '../../../base/random.ts';
import {
  bytes,
  type FieldSerializer,
  list,
  map,
  record,
  SerializableState,
  string,
  varint,
} from '../../../consensus/codecs.ts';
import { batchCodec, encodeBatch } from '../../../consensus/pbft/codec.ts';
import type { PbftMessage, Reply, Request, Statement, ViewChange, Vote } from '../../../consensus/pbft/index.ts';
import { PBFT_MESSAGE_TYPES, type Suspicion, type Unsigned } from '../../../consensus/pbft/message.ts';
import { Proofs } from '../../../consensus/pbft/proofs.ts';
import { PBFT_RULES } from '../../../consensus/pbft/rules.ts';
import { json } from '../../simulation/json-codecs.ts';
import { createSigner, decodeFrame, encodeFrame, invalidSignature, tryDecodeFrame } from './frames.ts';

/**
 * The ways in which a member can misbehave. The less obvious ones are:
 * - `heard by half`: sends to only half of the members;
 * - `two proposals`: equivocates;
 * - `other digests`: votes for a wrong digest;
 * - `old news`: replays captured frames;
 * - `forgets in view changes`: claims that it has prepared nothing;
 * - `far numbers`: skips sequence numbers;
 * - `noise`: sends malformed frames.
 */
export const BEHAVIOURS = [
  'honest',
  'silent',
  'heard by half',
  'two proposals',
  'other digests',
  'old news',
  'forgets in view changes',
  'forged proofs',
  'wrong answers',
  'far numbers',
  'noise',
  'slow',
] as const;

export type Behaviour = (typeof BEHAVIOURS)[number];
type Outgoing = PbftMessage | Reply;

export interface ByzantineOptions {
  readonly member: number;
  readonly members: readonly number[];
  /** The IDs of all Byzantine members. */
  readonly byzantine: readonly number[];
  readonly collusionSeed: number;
  /** The size of the sequence number window: the distance between PBFT's low and high watermarks. */
  readonly window: number;
  /** How long a slow primary delays its proposals, in microseconds. */
  readonly delayUs: number;
  readonly nowUs: () => number;
  /** Sends a frame to a member or a client. */
  readonly send: (to: number, frame: Uint8Array) => void;
}

interface DelayedFrame {
  readonly to: number;
  readonly frame: Uint8Array;
  readonly atUs: number;
}

const DELAYED_FRAME_CODEC = record<DelayedFrame>({ to: varint, frame: bytes, atUs: varint });
const BEHAVIOUR_PERIOD_US = 250_000;
/** How many frames or batches a Byzantine member remembers. Older ones concern requests that are already decided. */
const MAX_REMEMBERED = 24;
const SUSPICION_TYPE_BYTE = PBFT_MESSAGE_TYPES.indexOf('suspicion');
const STREAM = { behaviour: 1, random: 2 } as const;

export class ByzantineMember extends SerializableState {
  readonly #options: ByzantineOptions;
  readonly #proofs: Proofs;
  #randomCounter = 0;
  #tamperCount = 0;
  /** Frames of other members, for replay attacks. */
  #capturedFrames: Uint8Array[] = [];
  /** Pairs of a batch's digest and the digest of the conflicting batch that other members received. */
  #conflictingDigests: (readonly [string, string])[] = [];
  #delayedFrames: DelayedFrame[] = [];
  /** The last decoded frame, cached because most frames are broadcast. Not part of the saved state. */
  #lastDecoded: { readonly frame: Uint8Array; readonly message: Outgoing } | null = null;

  constructor(options: ByzantineOptions) {
    super();
    const { member, members, window } = options;
    this.#options = options;
    this.#proofs = new Proofs({ member, members, windowSize: window, signer: createSigner(member), rules: PBFT_RULES });
  }

  /** Number of messages that this member has tampered with. */
  get tamperCount(): number {
    return this.#tamperCount;
  }

  get deadlineUs(): number {
    return this.#delayedFrames.reduce((earliest, { atUs }) => Math.min(earliest, atUs), Number.POSITIVE_INFINITY);
  }

  /** The current behaviour, which all Byzantine members share and which changes from time to time. */
  get behaviour(): Behaviour {
    const { collusionSeed, nowUs } = this.#options;
    const epoch = Math.floor(nowUs() / BEHAVIOUR_PERIOD_US);
    return BEHAVIOURS[scaleRandom(randomAt(collusionSeed, STREAM.behaviour, 0, epoch), BEHAVIOURS.length)] ?? 'honest';
  }

  onFrame(frame: Uint8Array): void {
    if (this.#oneIn(4)) this.#capturedFrames = [...this.#capturedFrames.slice(1 - MAX_REMEMBERED), frame];
    const message = frame[0] === SUSPICION_TYPE_BYTE ? tryDecodeFrame(frame) : null;
    if (message?.type === 'suspicion' && !this.#options.byzantine.includes(message.member))
      this.#supportSuspicion(message);
  }

  /**
   * Misleads a peer that suspects the primary of being faulty into believing that others agree. Sends only to that
   * peer: either this member's own suspicion, or a forged quorum of suspicions.
   */
  #supportSuspicion(suspicion: Suspicion): void {
    const { member, members, send } = this.#options;
    if (!members.includes(suspicion.member)) return;
    const ownSuspicion = this.#sign({ ...suspicion, member });
    const isForged = this.#oneIn(2);
    const proof = [
      suspicion,
      ...members.map((signerId) => (isForged ? { ...ownSuspicion, member: signerId } : ownSuspicion)),
    ].slice(0, members.length);
    this.#tamperCount++;
    send(suspicion.member, encodeFrame(this.#oneIn(4) ? { type: 'suspected', proof } : ownSuspicion));
  }

  onTick(): void {
    const due = this.#delayedFrames.filter(({ atUs }) => atUs <= this.#options.nowUs());
    this.#delayedFrames = this.#delayedFrames.filter((delayed) => !due.includes(delayed));
    for (const { to, frame } of due) this.#options.send(to, frame);
  }

  send(to: number, frame: Uint8Array): void {
    const { byzantine, send, nowUs, delayUs } = this.#options;
    const { behaviour } = this;
    if (behaviour === 'honest' || byzantine.includes(to)) return send(to, frame);
    if (this.#lastDecoded?.frame !== frame) this.#lastDecoded = { frame, message: decodeFrame(frame) };
    const { message } = this.#lastDecoded;
    if (behaviour === 'slow' && (message.type === 'proposal' || message.type === 'newView')) {
      this.#tamperCount++;
      this.#delayedFrames.push({ to, frame, atUs: nowUs() + delayUs });
      return;
    }
    if (behaviour === 'noise' && this.#oneIn(4)) return this.#garble(to, frame);
    if (behaviour === 'old news') this.#replayOldFrame(to);
    const outgoing = this.#tamper(behaviour, to, message);
    if (outgoing.length !== 1 || outgoing[0] !== message) this.#tamperCount++;
    for (const each of outgoing) send(to, each === message ? frame : encodeFrame(each));
  }

  #tamper(behaviour: Behaviour, to: number, message: Outgoing): readonly Outgoing[] {
    // View changes are rare, so tamper with them regardless of the current behaviour.
    if (message.type === 'newView' && behaviour !== 'silent' && this.#oneIn(2)) return [this.#forgeNewView(message)];
    if (message.type === 'viewChange' && behaviour !== 'silent' && this.#oneIn(2))
      return [
        this.#oneIn(2) ? this.#emptyViewChange(message.view) : this.#forgeViewChange(message.view, message.stable),
      ];
    switch (behaviour) {
      case 'silent':
        return [];
      case 'heard by half':
        return to % 2 === 0 ? [] : [message];
      case 'two proposals':
        return to % 2 === 0
          ? [this.#equivocate(message)]
          : this.#oneIn(8)
            ? [message, this.#equivocate(message)]
            : [message];
      case 'other digests':
        return this.#oneIn(2) ? [this.#withWrongDigest(message)] : [message];
      case 'forgets in view changes':
        return message.type === 'status' ? [message, this.#emptyViewChange(message.view + 1)] : [message];
      case 'forged proofs':
        if (message.type !== 'status' || !this.#oneIn(6)) return [message];
        return [message, this.#forgeViewChange(message.view + 1, message.stable), this.#forgeCommits(message)];
      case 'wrong answers':
        return [message.type === 'reply' ? this.#sign({ ...message, result: encodeBatch([]) }) : message];
      case 'far numbers':
        return message.type === 'proposal' ? [message, this.#skipAhead(message)] : [message];
      case 'honest':
      case 'noise':
      case 'old news':
      case 'slow':
        return [message];
      default:
        return behaviour satisfies never;
    }
  }

  /**
   * Equivocates: returns the conflicting version of a proposal or vote. Byzantine members vote for both versions, and
   * the receiver's ID determines which version it gets.
   */
  #equivocate(message: Outgoing): Outgoing {
    if (message.type === 'prepare' || message.type === 'commit') {
      const conflict = this.#conflictingDigests.find(([digest]) => digest === message.digest);
      return conflict === undefined ? message : this.#sign({ ...message, digest: conflict[1] });
    }
    if (message.type !== 'proposal') return message;
    const batch = message.batch.slice(1);
    const digest = this.#proofs.digestBatch(batch);
    this.#conflictingDigests = [
      ...this.#conflictingDigests.slice(1 - MAX_REMEMBERED),
      [message.prePrepare.digest, digest],
    ];
    return { ...message, prePrepare: this.#sign({ ...message.prePrepare, digest }), batch };
  }

  #withWrongDigest(message: Outgoing): Outgoing {
    if (message.type !== 'prepare' && message.type !== 'commit' && message.type !== 'checkpoint') return message;
    return this.#sign({ ...message, digest: this.#proofs.emptyBatchDigest });
  }

  /** Returns a validly signed view change which claims that nothing was prepared. */
  #emptyViewChange(view: number): ViewChange {
    const { member } = this.#options;
    return this.#proofs.sign<ViewChange>({ type: 'viewChange', member, view, stable: 0, proof: [], prepared: [] });
  }

  /**
   * Returns a view change which claims that the empty batch was prepared at every sequence number in the window. Its
   * proofs are duplicate votes of this member, or forged votes of others.
   */
  #forgeViewChange(view: number, stable: number): ViewChange {
    const { member, members, window } = this.#options;
    const primary = this.#proofs.getPrimary(view - 1);
    const backups = members.filter((id) => id !== primary);
    const isForged = this.#oneIn(2);
    const prepared = Array.from({ length: window }, (_, i) => ({
      prePrepare: this.#emptyBatchVote('prePrepare', primary, view - 1, stable + 1 + i, true),
      prepares: backups.map((voter) => this.#emptyBatchVote('prepare', voter, view - 1, stable + 1 + i, isForged)),
    }));
    return this.#proofs.sign<ViewChange>({ type: 'viewChange', member, view, stable: 0, proof: [], prepared });
  }

  #forgeCommits({ view, executed }: Extract<Outgoing, { type: 'status' }>): Outgoing {
    const isForged = this.#oneIn(2);
    const commits = this.#options.members.map((voter) =>
      this.#emptyBatchVote('commit', voter, view, executed + 1, isForged),
    );
    return { type: 'committed', commits, batch: [] };
  }

  /**
   * Returns a vote for the empty batch. If `isForged` is true, the vote names `voter` and has an invalid signature. If
   * false, this member signs the vote in its own name.
   */
  #emptyBatchVote(type: Vote['type'], voter: number, view: number, sequence: number, isForged: boolean): Vote {
    const { member } = this.#options;
    const vote = { type, member, view, sequence, digest: this.#proofs.emptyBatchDigest } as const;
    if (voter === member || !isForged) return this.#proofs.sign<Vote>(vote);
    return { ...vote, member: voter, signature: invalidSignature(voter) };
  }

  /** Returns a new-view message that replaces every prepared batch with the empty batch. */
  #forgeNewView(message: Extract<Outgoing, { type: 'newView' }>): Outgoing {
    const { member } = this.#options;
    const { view, prePrepares, viewChanges } = message;
    const emptyPrePrepares = prePrepares.map(({ sequence }) => {
      return this.#proofs.sign<Vote>({
        type: 'prePrepare',
        member,
        view,
        sequence,
        digest: this.#proofs.emptyBatchDigest,
      });
    });
    return this.#sign({
      type: 'newView',
      member,
      view,
      viewChanges,
      prePrepares: emptyPrePrepares,
      signature: message.signature,
    });
  }

  /** Returns the same proposal with a higher sequence number, which may lie outside the window. */
  #skipAhead(message: Extract<Outgoing, { type: 'proposal' }>): Outgoing {
    const sequence = message.prePrepare.sequence + 1 + this.#randomBelow(4 * this.#options.window);
    return { ...message, prePrepare: this.#sign({ ...message.prePrepare, sequence }) };
  }

  /** Sends a frame that passes the checksum but is malformed. */
  #garble(to: number, frame: Uint8Array): void {
    const garbled = frame.slice(0, 1 + this.#randomBelow(frame.length));
    const offset = this.#randomBelow(garbled.length);
    garbled[offset] = this.#randomBelow(256);
    this.#tamperCount++;
    this.#options.send(to, garbled);
  }

  #replayOldFrame(to: number): void {
    const oldFrame = this.#capturedFrames[this.#randomBelow(Math.max(1, this.#capturedFrames.length))];
    if (oldFrame === undefined || !this.#options.members.includes(to)) return;
    this.#tamperCount++;
    this.#options.send(to, oldFrame);
  }

  /** Signs a tampered statement. */
  #sign<S extends Statement>(statement: S): S {
    return this.#proofs.sign<S>(statement as unknown as Unsigned<S>);
  }

  #oneIn(count: number): boolean {
    return this.#randomBelow(count) === 0;
  }

  #randomBelow(bound: number): number {
    const { collusionSeed, member } = this.#options;
    return scaleRandom(randomAt(collusionSeed, STREAM.random, member, this.#randomCounter++), bound);
  }

  serializeFields(field: FieldSerializer): void {
    this.#randomCounter = field(varint, this.#randomCounter);
    this.#tamperCount = field(varint, this.#tamperCount);
    this.#capturedFrames = field(list(bytes), this.#capturedFrames);
    this.#conflictingDigests = field(json(), this.#conflictingDigests);
    this.#delayedFrames = field(list(DELAYED_FRAME_CODEC), this.#delayedFrames);
  }
}

/** Options of `Equivocator`. */
export interface EquivocatorOptions {
  readonly member: number;
  readonly members: readonly number[];
  /** Whether a member is non-faulty. Byzantine members receive the original messages, so that they can collude. */
  readonly isCorrect: (member: number) => boolean;
}

const FAKE_RESULT = '0';

/**
 * A Byzantine member that always equivocates. As the primary, it splits each batch and proposes a different request to
 * each member. It immediately votes for all of these proposals. It also answers every client with the result 0,
 * forwards no requests, and never asks for a view change.
 */
export class Equivocator extends SerializableState {
  readonly #options: EquivocatorOptions;
  readonly #proofs: Proofs;
  /** The original batches that have been proposed, by digest. */
  #batches = new Map<string, readonly Request[]>();

  constructor(options: EquivocatorOptions) {
    super();
    const { member, members } = options;
    this.#options = options;
    this.#proofs = new Proofs({ member, members, windowSize: 0, signer: createSigner(member), rules: PBFT_RULES });
  }

  /** Remembers the batches that other members propose. */
  onFrame(frame: Uint8Array): void {
    const message = tryDecodeFrame(frame);
    if (message?.type === 'proposal') this.#remember(message.prePrepare.digest, message.batch);
  }

  /** Returns the frames to send to a member or client in place of `frame`. */
  rewrite(to: number, frame: Uint8Array): readonly Uint8Array[] {
    const { members, isCorrect } = this.#options;
    const message = decodeFrame(frame);
    if (message.type === 'request' || message.type === 'viewChange') return [];
    if (members.includes(to) && !isCorrect(to)) return [frame];
    return this.#rewriteMessage(to, message).map((outgoing) => (outgoing === message ? frame : encodeFrame(outgoing)));
  }

  #rewriteMessage(to: number, message: PbftMessage | Reply): readonly (PbftMessage | Reply)[] {
    switch (message.type) {
      case 'proposal': {
        this.#remember(message.prePrepare.digest, message.batch);
        const batch = this.#pickRequestFor(to, message.batch);
        const prePrepare = this.#voteFor(batch, message.prePrepare);
        return [{ ...message, prePrepare, batch }, this.#voteFor(batch, { ...prePrepare, type: 'commit' })];
      }
      case 'prepare':
      case 'commit': {
        const batch = this.#batches.get(message.digest);
        if (batch === undefined) return [message];
        const singleRequestBatch = this.#pickRequestFor(to, batch);
        const commit = this.#voteFor(singleRequestBatch, { ...message, type: 'commit' });
        return message.type === 'commit' ? [commit] : [this.#voteFor(singleRequestBatch, message), commit];
      }
      case 'reply':
        return [this.#proofs.sign<Reply>({ ...message, result: utf8(FAKE_RESULT) })];
      default:
        return [message];
    }
  }

  /** Returns the same vote for another batch. */
  #voteFor(batch: readonly Request[], vote: Vote): Vote {
    return this.#proofs.sign<Vote>({ ...vote, digest: this.#proofs.digestBatch(batch) });
  }

  /** Returns a batch with just one of the requests in `batch`. Consecutive correct members get different requests. */
  #pickRequestFor(to: number, batch: readonly Request[]): readonly Request[] {
    const { members, isCorrect } = this.#options;
    const index = members.filter(isCorrect).indexOf(to) % Math.max(1, batch.length);
    return batch.slice(index, index + 1);
  }

  #remember(digest: string, batch: readonly Request[]): void {
    this.#batches.set(digest, batch);
    this.#batches = new Map([...this.#batches].slice(-MAX_REMEMBERED));
  }

  serializeFields(field: FieldSerializer): void {
    this.#batches = field(map(string, batchCodec), this.#batches);
  }
}
