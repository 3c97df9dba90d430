/**
 * Byzantine faults that can be injected into a member of a real cluster. The member runs the protocol normally and
 * tampers with what it sends, signing only with its own key. The simulator has stronger, colluding adversaries
 * (`verification/protocols/pbft/byzantine.ts`).
 */
import { ByteReader, encodeToBytes } from '../../base/bytes.ts';
import { bytesToSign, encodeBatch } from '../../consensus/pbft/codec.ts';
import {
  type PbftMessage,
  type Reply,
  readPbftMessage,
  type Signer,
  type Statement,
  type Vote,
  writePbftMessage,
} from '../../consensus/pbft/index.ts';

export const BYZANTINE_FAULTS = ['equivocate', 'silent', 'forge', 'replay', 'stale', 'slow'] as const;

/**
 * - `equivocate`: splits the members into two halves, sends them conflicting messages, and votes for both versions.
 * - `silent`: sends nothing.
 * - `forge`: impersonates other members.
 * - `replay`: resends old messages.
 * - `stale`: answers every request with the result of the first request that the member answered.
 * - `slow`: as the primary, delays each proposal until just before the timeout.
 *
 * Two equivocating members, one in each half, cause split brain in a four-member cluster: each half acknowledges its
 * own writes.
 */
export type ByzantineFault = (typeof BYZANTINE_FAULTS)[number];

const HISTORY_SIZE = 64;

export interface ByzantineBehaviorOptions {
  readonly fault: ByzantineFault;
  readonly member: number;
  readonly members: readonly number[];
  readonly signer: Signer;
  /** Returns the member that owns a client ID. */
  readonly ownerOf: (client: number) => number;
  readonly nowUs: () => number;
  /** How long a slow member holds its proposals. */
  readonly delayUs: number;
  readonly send: (to: number, frame: Uint8Array) => void;
}

/** Intercepts a member's incoming (`onIncoming`) and outgoing (`onOutgoing`) messages, and passes the tampered output to `send`. */
export class ByzantineBehavior {
  readonly #options: ByzantineBehaviorOptions;
  #sentFrames: Uint8Array[] = [];
  /** The votes that this member has already echoed, keyed by cluster half, view, sequence and digest. */
  #echoedVotes: string[] = [];
  #delayedFrames: { readonly to: number; readonly frame: Uint8Array; readonly atUs: number }[] = [];
  #replayIndex = 0;
  #firstResult: Uint8Array | null = null;

  constructor(options: ByzantineBehaviorOptions) {
    this.#options = options;
  }

  /** When `onTick` must send the next delayed frame. */
  get deadlineUs(): number {
    return this.#delayedFrames[0]?.atUs ?? Number.POSITIVE_INFINITY;
  }

  onTick(): void {
    while (this.deadlineUs <= this.#options.nowUs()) {
      const delayed = this.#delayedFrames.shift();
      if (delayed !== undefined) this.#options.send(delayed.to, delayed.frame);
    }
  }

  /** Intercepts an incoming message. An equivocating member echoes each vote to the sender's half of the cluster. */
  onIncoming(from: number, message: PbftMessage): void {
    const { fault, member, members } = this.#options;
    if (fault !== 'equivocate' || (message.type !== 'prepare' && message.type !== 'commit')) return;
    const voteKey = `${this.#getHalf(from)} ${message.view} ${message.sequence} ${message.digest}`;
    // Echo only once, because another equivocating member would echo it back.
    if (message.member !== from || this.#echoedVotes.includes(voteKey)) return;
    this.#echoedVotes = [...this.#echoedVotes.slice(1 - HISTORY_SIZE), voteKey];
    for (const to of members) {
      if (to === member || this.#getHalf(to) !== this.#getHalf(from)) continue;
      for (const type of ['prepare', 'commit'] as const) this.#send(to, this.#sign<Vote>({ ...message, type, member }));
    }
  }

  onOutgoing(to: number, frame: Uint8Array): void {
    const message = readPbftMessage(new ByteReader(frame));
    // Requests from the member's own clients pass through unchanged.
    if (message.type === 'request') return this.#options.send(to, frame);
    if (this.#options.fault === 'slow' && message.type === 'proposal') {
      this.#delayedFrames.push({ to, frame, atUs: this.#options.nowUs() + this.#options.delayUs });
      return;
    }
    for (const variant of this.#tamper(to, message)) this.#send(to, variant);
    if (this.#options.fault === 'replay') this.#replay(to, frame);
  }

  #send(to: number, message: PbftMessage | Reply): void {
    this.#options.send(
      to,
      encodeToBytes((writer) => writePbftMessage(writer, message)),
    );
  }

  #tamper(to: number, message: PbftMessage | Reply): readonly (PbftMessage | Reply)[] {
    const { fault, member } = this.#options;
    switch (fault) {
      case 'silent':
        return [];
      case 'replay':
      case 'slow':
        return [message];
      case 'equivocate':
        return this.#getHalf(to) === this.#getHalf(member) ? [message] : this.#rewriteForOtherHalf(message);
      case 'forge':
        return 'member' in message ? [{ ...message, member: this.#pickForgedSender(to) }] : [message];
      case 'stale':
        if (message.type !== 'reply') return [message];
        this.#firstResult ??= message.result;
        return [this.#sign<Reply>({ ...message, result: this.#firstResult })];
    }
  }

  /**
   * Rewrites a message for the half of the cluster that this member is not in. That half is shown only the requests of
   * its own clients. Votes are dropped here, because `onIncoming` echoes that half's votes back to it instead.
   */
  #rewriteForOtherHalf(message: PbftMessage | Reply): readonly (PbftMessage | Reply)[] {
    const { member, signer, ownerOf } = this.#options;
    switch (message.type) {
      case 'proposal': {
        const batch = message.batch.filter(({ client }) => this.#getHalf(ownerOf(client)) !== this.#getHalf(member));
        const digest = signer.digest(encodeBatch(batch));
        return [{ ...message, prePrepare: this.#sign({ ...message.prePrepare, digest }), batch }];
      }
      case 'prepare':
      case 'commit':
        return [];
      case 'checkpoint':
        return [this.#sign({ ...message, digest: signer.digest(encodeBatch([])) })];
      case 'reply':
        return [this.#sign({ ...message, result: new Uint8Array(0) })];
      default:
        return [message];
    }
  }

  #getHalf(member: number): number {
    return this.#options.members.indexOf(member) % 2;
  }

  #pickForgedSender(recipient: number): number {
    const { members, member } = this.#options;
    return members.find((other) => other !== recipient && other !== member) ?? member;
  }

  #replay(to: number, frame: Uint8Array): void {
    this.#sentFrames = [...this.#sentFrames.slice(1 - HISTORY_SIZE), frame];
    const oldFrame = this.#sentFrames[this.#replayIndex++ % this.#sentFrames.length];
    if (oldFrame !== undefined) this.#options.send(to, oldFrame);
  }

  /** Signs a modified statement again. `bytesToSign` excludes the old signature. */
  #sign<S extends Statement>(statement: S): S {
    return { ...statement, signature: this.#options.signer.sign(bytesToSign(statement)) };
  }
}
