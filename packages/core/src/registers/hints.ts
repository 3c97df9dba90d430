import { VectorClock } from '../clocks/index.ts';
import { type FieldSerializer, map, mapBy, record, SerializableState, varint, varintOr } from '../consensus/codecs.ts';
import { formatDot } from './record.ts';
import type { RegistersContext } from './registers-context.ts';
import { coversVersion, type Dot, sizeOfVersion, VERSION, type Version } from './version.ts';

/** Maximum number of versions retransmitted to one peer at a time. */
const MAX_RETRANSMIT_BATCH = 16;
/** The fraction of the limit that remains when the hints for a peer overflow. */
const KEPT_SHARE = 0.99;
/** Hints keep values that have been overwritten, outside of the quota. Peers share the versions of their hints. */
const MAX_BYTES_PER_PEER = 8 * 1_024 * 1_024;

interface Hint {
  readonly version: Version;
  sentUs: number;
  retransmissions: number;
}

interface PeerHints {
  /** Hints by dot (a write's origin and sequence number), oldest first. */
  readonly byDot: Map<string, Hint>;
  sizeBytes: number;
  pausedUntilUs: number;
}

const HINT = record<Hint>({ version: VERSION, sentUs: varint, retransmissions: varint });
const PEER_HINTS = record<PeerHints>({
  byDot: mapBy(({ version }: Hint) => formatDot(version), HINT),
  sizeBytes: varint,
  pausedUntilUs: varint,
});

/** Hinted handoff: keeps new versions for each peer, and retransmits them until the peer acknowledges them. */
export class Hints extends SerializableState {
  readonly #context: RegistersContext;
  #hints = new Map<number, PeerHints>();
  #nextRetransmitUs = Number.POSITIVE_INFINITY;

  constructor(context: RegistersContext) {
    super();
    this.#context = context;
  }

  get backlog(): number {
    let backlog = 0;
    for (const hints of this.#hints.values()) backlog += hints.byDot.size;
    return backlog;
  }

  deadlineUs(): number {
    return this.backlog > 0 ? this.#nextRetransmitUs : Number.POSITIVE_INFINITY;
  }

  /** Keeps a version that was just sent to every peer. */
  add(version: Version): void {
    const dot = formatDot(version);
    const sizeBytes = sizeOfVersion(version);
    const { now, timing, peers } = this.#context;
    if (this.backlog === 0 && peers.length > 0) this.#nextRetransmitUs = now.monotonicUs + timing.retryUs;
    for (const peer of peers) {
      const hints = this.#hints.get(peer) ?? { byDot: new Map<string, Hint>(), sizeBytes: 0, pausedUntilUs: 0 };
      this.#hints.set(peer, hints);
      if (!hints.byDot.has(dot)) hints.sizeBytes += sizeBytes;
      hints.byDot.set(dot, { version, sentUs: now.monotonicUs, retransmissions: 0 });
      if (!this.#isWithin(hints, 1)) this.#dropOldest(hints);
    }
  }

  #isWithin({ byDot, sizeBytes }: PeerHints, share: number): boolean {
    return byDot.size <= Math.ceil(this.#context.limits.hints * share) && sizeBytes <= MAX_BYTES_PER_PEER * share;
  }

  /** Several at a time, because a Map takes long to find its first entry after many deletions. */
  #dropOldest(hints: PeerHints): void {
    for (const oldest of hints.byDot.values()) {
      if (this.#isWithin(hints, KEPT_SHARE)) break;
      this.#remove(hints, oldest);
      this.#context.counters.hintsDropped++;
    }
  }

  #remove(hints: PeerHints, { version }: Hint): void {
    hints.byDot.delete(formatDot(version));
    hints.sizeBytes -= sizeOfVersion(version);
  }

  /** Drops the hints for removed members. */
  onMembershipChanged(): void {
    for (const id of this.#hints.keys()) if (!this.#context.peers.includes(id)) this.#hints.delete(id);
  }

  tick(): void {
    const { now, timing } = this.#context;
    if (this.deadlineUs() > now.monotonicUs) return;
    this.#nextRetransmitUs = now.monotonicUs + timing.retryUs;
    for (const [peer, hints] of this.#hints) {
      if (hints.pausedUntilUs > now.monotonicUs) continue;
      let remaining = MAX_RETRANSMIT_BATCH;
      for (const hint of hints.byDot.values()) {
        if (remaining-- === 0 || this.#context.isLinkFull(peer)) break;
        this.#retransmit(peer, hint);
      }
    }
  }

  #retransmit(peer: number, hint: Hint): void {
    const { now, timing } = this.#context;
    if (hint.sentUs + timing.retryUs > now.monotonicUs) return;
    hint.sentUs = now.monotonicUs;
    hint.retransmissions++;
    this.#context.send(peer, { type: 'push', version: hint.version });
  }

  /** A narrow link is better spent on a peer's pull, which skips the values that have been overwritten. */
  onPageSent(peer: number, isLimitedByLink: boolean): void {
    const { now, timing } = this.#context;
    const hints = this.#hints.get(peer);
    if (hints !== undefined) hints.pausedUntilUs = isLimitedByLink ? now.monotonicUs + timing.awayUs : 0;
  }

  onPushAck(peer: number, dot: Dot): void {
    const hints = this.#hints.get(peer);
    const hint = hints?.byDot.get(formatDot({ dot }));
    if (hints !== undefined && hint !== undefined) this.#onDelivered(hints, hint);
  }

  /** Drops the hints that the peer's version vector covers, in case their acknowledgements were lost. */
  onPeerVector(peer: number, seen: VectorClock): void {
    const hints = this.#hints.get(peer);
    if (hints === undefined) return;
    for (const hint of hints.byDot.values()) {
      // Later hints are nearly always uncovered too, and a peer that catches up reports with every page.
      if (!coversVersion(seen, hint.version)) return;
      this.#onDelivered(hints, hint);
    }
  }

  #onDelivered(hints: PeerHints, hint: Hint): void {
    this.#remove(hints, hint);
    if (hint.retransmissions > 0) this.#context.counters.hintsDelivered++;
  }

  serializeFields(field: FieldSerializer): void {
    this.#hints = field(map(varint, PEER_HINTS), this.#hints);
    this.#nextRetransmitUs = field(varintOr(Number.POSITIVE_INFINITY), this.#nextRetransmitUs);
  }
}
