/**
 * Lies for a member of a real cluster, on purpose: it executes the protocol, and changes what it sends. It signs with its own key only.
 * The simulator has members that lie worse, and together (`verification/protocols/pbft/byzantine.ts`).
 */
import { ByteReader, encoded } from '../../base/bytes.ts';
import { contentOf, encodeBatch } from '../../consensus/pbft/codec.ts';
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
 * `equivocate`: tells half of the members something else, and agrees with both halves. `silent`: says nothing. `forge`: speaks in the name
 * of others. `replay`: repeats old messages. `stale`: gives every client the first answer again. `slow`: as the primary, holds each request until just
 * before the timeout.
 *
 * With two that equivocate, one in each half, four members become two clusters, and each confirms its own writes.
 */
export type ByzantineFault = (typeof BYZANTINE_FAULTS)[number];

const REMEMBERED = 64;

export interface ByzantineBehaviorOptions {
  readonly lie: ByzantineFault;
  readonly member: number;
  readonly members: readonly number[];
  readonly seals: Signer;
  /** Returns the member to which a client's number belongs. */
  readonly ownerOf: (client: number) => number;
  readonly nowUs: () => number;
  /** How long a slow member holds its proposals. */
  readonly delayUs: number;
  readonly send: (to: number, frame: Uint8Array) => void;
}

/** The member passes on what it hears and what it would say. `send` gets what is said instead. */
export class ByzantineBehavior {
  readonly #options: ByzantineBehaviorOptions;
  #sent: Uint8Array[] = [];
  /** What this member has agreed to, and with which half. */
  #agreed: string[] = [];
  #held: { readonly to: number; readonly frame: Uint8Array; readonly atUs: number }[] = [];
  #turn = 0;
  #firstResult: Uint8Array | null = null;

  constructor(options: ByzantineBehaviorOptions) {
    this.#options = options;
  }

  /** When `onTick` sends the next frame that is held. */
  get deadlineUs(): number {
    return this.#held[0]?.atUs ?? Number.POSITIVE_INFINITY;
  }

  onTick(): void {
    while (this.deadlineUs <= this.#options.nowUs()) {
      const held = this.#held.shift();
      if (held !== undefined) this.#options.send(held.to, held.frame);
    }
  }

  /** A member that equivocates votes as the sender does, towards the sender's half. */
  hear(from: number, message: PbftMessage): void {
    const { lie, member, members } = this.#options;
    if (lie !== 'equivocate' || (message.type !== 'prepare' && message.type !== 'commit')) return;
    const said = `${this.#halfOf(from)} ${message.view} ${message.sequence} ${message.digest}`;
    // Once, because another member that equivocates answers in the same way.
    if (message.member !== from || this.#agreed.includes(said)) return;
    this.#agreed = [...this.#agreed.slice(1 - REMEMBERED), said];
    for (const to of members) {
      if (to === member || this.#halfOf(to) !== this.#halfOf(from)) continue;
      for (const type of ['prepare', 'commit'] as const) this.#send(to, this.#sign<Vote>({ ...message, type, member }));
    }
  }

  say(to: number, frame: Uint8Array): void {
    const message = readPbftMessage(new ByteReader(frame));
    // The requests of its own callers are not statements about others.
    if (message.type === 'request') return this.#options.send(to, frame);
    if (this.#options.lie === 'slow' && message.type === 'proposal') {
      this.#held.push({ to, frame, atUs: this.#options.nowUs() + this.#options.delayUs });
      return;
    }
    for (const said of this.#versions(to, message)) this.#send(to, said);
    if (this.#options.lie === 'replay') this.#repeat(to, frame);
  }

  #send(to: number, message: PbftMessage | Reply): void {
    this.#options.send(
      to,
      encoded((writer) => writePbftMessage(writer, message)),
    );
  }

  #versions(to: number, message: PbftMessage | Reply): readonly (PbftMessage | Reply)[] {
    const { lie, member } = this.#options;
    switch (lie) {
      case 'silent':
        return [];
      case 'replay':
      case 'slow':
        return [message];
      case 'equivocate':
        return this.#halfOf(to) === this.#halfOf(member) ? [message] : this.#otherwise(message);
      case 'forge':
        return 'member' in message ? [{ ...message, member: this.#another(to) }] : [message];
      case 'stale':
        if (message.type !== 'reply') return [message];
        this.#firstResult ??= message.result;
        return [this.#sign<Reply>({ ...message, result: this.#firstResult })];
    }
  }

  /** Returns what the other half is told: only its own callers' requests exist. `hear` votes there. */
  #otherwise(message: PbftMessage | Reply): readonly (PbftMessage | Reply)[] {
    const { member, seals, ownerOf } = this.#options;
    switch (message.type) {
      case 'proposal': {
        const batch = message.batch.filter(({ client }) => this.#halfOf(ownerOf(client)) !== this.#halfOf(member));
        const digest = seals.digest(encodeBatch(batch));
        return [{ ...message, prePrepare: this.#sign({ ...message.prePrepare, digest }), batch }];
      }
      case 'prepare':
      case 'commit':
        return [];
      case 'checkpoint':
        return [this.#sign({ ...message, digest: seals.digest(encodeBatch([])) })];
      case 'reply':
        return [this.#sign({ ...message, result: new Uint8Array(0) })];
      default:
        return [message];
    }
  }

  #halfOf(member: number): number {
    return this.#options.members.indexOf(member) % 2;
  }

  #another(than: number): number {
    const { members, member } = this.#options;
    return members.find((other) => other !== than && other !== member) ?? member;
  }

  #repeat(to: number, frame: Uint8Array): void {
    this.#sent = [...this.#sent.slice(1 - REMEMBERED), frame];
    const old = this.#sent[this.#turn++ % this.#sent.length];
    if (old !== undefined) this.#options.send(to, old);
  }

  /** `contentOf` leaves the old signature out. */
  #sign<S extends Statement>(statement: S): S {
    return { ...statement, signature: this.#options.seals.sign(contentOf(statement)) };
  }
}
