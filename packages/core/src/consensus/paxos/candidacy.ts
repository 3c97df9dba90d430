import { type Archive, Archived, map, varint, varintOr } from '../codecs.ts';
import { acceptedCodec } from '../entry-codec.ts';
import type { Accepted, Configuration, Mark } from '../replica.ts';
import { configurationsIn, votersOf } from './membership.ts';
import type { PaxosRules } from './rules.ts';

const DONE = 0;

/** Phase 1 of one ballot (PMS §2.2): which members have promised, and what they had accepted at each index. */
export class Candidacy extends Archived {
  ballot: number;
  fromIndex: number;
  /** As in `prepare`. */
  handover: number;
  /** Mark of the candidate's own promise, which it makes last. 0 before that. */
  ownMark: Mark = 0;
  /** For each peer that was asked, the index at which the next part of its promise begins. */
  #awaited = new Map<number, number>();
  /** For each index, the proposal that the new leader must repeat. */
  #reported: Map<number, Accepted>;
  /** The cluster to which the first of these proposals belongs, or undefined if it is this member's own one. */
  cluster: number | undefined;

  /** `own` is what the candidate itself has accepted from `fromIndex` on. */
  constructor(ballot: number, fromIndex: number, handover: number, own: readonly Accepted[]) {
    super();
    this.ballot = ballot;
    this.fromIndex = fromIndex;
    this.handover = handover;
    this.#reported = new Map(own.map((accepted) => [accepted.entry.index, accepted]));
  }

  /** Returns the voters that must promise, a majority of each list: those in force, and those of each configuration that may be chosen. */
  votingSets(inForce: readonly number[], rules: PaxosRules): readonly (readonly number[])[] {
    return [inForce, ...(rules.asksToldVoters() ? this.configurations.map(votersOf) : [])];
  }

  /** The configurations that may be chosen after `fromIndex`. */
  get configurations(): readonly Configuration[] {
    return configurationsIn([...this.#reported.values()].map(({ entry }) => entry));
  }

  hasPromised(peer: number): boolean {
    return this.#awaited.get(peer) === DONE;
  }

  /** Adds a peer that must be asked. Returns false if it was added before. */
  await(peer: number): boolean {
    if (this.#awaited.has(peer)) return false;
    this.#awaited.set(peer, this.fromIndex);
    return true;
  }

  /** The members whose promise is not complete, and where its next part begins. */
  get awaited(): [peer: number, fromIndex: number][] {
    return [...this.#awaited].filter(([, fromIndex]) => fromIndex !== DONE);
  }

  /** Returns false for a late or repeated part of a promise. `cluster` is that of the sender. */
  onPromise(
    from: number,
    cluster: number | undefined,
    promise: { readonly fromIndex: number; readonly nextIndex: number; readonly accepted: readonly Accepted[] },
    binds: PaxosRules['binds'],
  ): boolean {
    if (this.#awaited.get(from) !== promise.fromIndex) return false;
    this.#awaited.set(from, promise.nextIndex === 0 ? DONE : promise.nextIndex);
    for (const told of promise.accepted) {
      const known = this.#reported.get(told.entry.index);
      if (known !== undefined && !binds(told, known)) continue;
      this.#reported.set(told.entry.index, told);
      if (told.entry.index === this.fromIndex) this.cluster = cluster;
    }
    return true;
  }

  reportedAt(index: number): Accepted | undefined {
    return this.#reported.get(index);
  }

  get lastIndex(): number {
    let last = 0;
    for (const index of this.#reported.keys()) if (index > last) last = index;
    return last;
  }

  archive(field: Archive): void {
    this.ballot = field(varint, this.ballot);
    this.fromIndex = field(varint, this.fromIndex);
    this.handover = field(varint, this.handover);
    this.ownMark = field(varint, this.ownMark);
    this.#awaited = field(map(varint, varint), this.#awaited);
    this.#reported = field(map(varint, acceptedCodec), this.#reported);
    this.cluster = field(varintOr(undefined), this.cluster);
  }
}
