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

const HINT = record<Hint>({ version: VERSION, sentUs: varint, retransmissions: varint });

/** Hinted handoff: keeps new versions for each peer, and retransmits them until the peer acknowledges them. */
export class Hints extends SerializableState {
  readonly #context: RegistersContext;
  /** Hints by peer and by dot (a write's origin and sequence number), oldest first. */
  #hints = new Map<number, Map<string, Hint>>();
  #bytesByPeer = new Map<number, number>();
  #nextRetransmitUs = Number.POSITIVE_INFINITY;

  constructor(context: RegistersContext) {
    super();
    this.#context = context;
  }

  get backlog(): number {
    let backlog = 0;
    for (const hints of this.#hints.values()) backlog += hints.size;
    return backlog;
  }

  deadlineUs(): number {
    return this.backlog > 0 ? this.#nextRetransmitUs : Number.POSITIVE_INFINITY;
  }

  /** Keeps a version that was just sent to every peer. */
  add(version: Version): void {
    for (const peer of this.#context.peers) this.#storeHint(peer, version);
  }

  #storeHint(peer: number, version: Version): void {
    const { now, timing, limits, counters } = this.#context;
    const hints = this.#hints.get(peer) ?? new Map<string, Hint>();
    this.#hints.set(peer, hints);
    if (this.backlog === 0) this.#nextRetransmitUs = now.monotonicUs + timing.retryUs;
    if (!hints.has(formatDot(version))) this.#account(peer, sizeOfVersion(version));
    hints.set(formatDot(version), { version, sentUs: now.monotonicUs, retransmissions: 0 });
    const isWithin = (share: number): boolean =>
      hints.size <= Math.ceil(limits.hints * share) && this.#account(peer, 0) <= MAX_BYTES_PER_PEER * share;
    if (isWithin(1)) return;
    // Several at a time, because a Map takes long to find its first entry after many deletions.
    for (const oldest of hints.values()) {
      if (isWithin(KEPT_SHARE)) break;
      this.#remove(peer, oldest);
      counters.hintsDropped++;
    }
  }

  #remove(peer: number, { version }: Hint): void {
    this.#hints.get(peer)?.delete(formatDot(version));
    this.#account(peer, -sizeOfVersion(version));
  }

  /** Adds to the size of a peer's hints, and returns the sum. */
  #account(peer: number, sizeBytes: number): number {
    const sum = (this.#bytesByPeer.get(peer) ?? 0) + sizeBytes;
    this.#bytesByPeer.set(peer, sum);
    return sum;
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
      let remaining = MAX_RETRANSMIT_BATCH;
      for (const hint of hints.values()) {
        if (remaining-- === 0) break;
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

  onPushAck(peer: number, dot: Dot): void {
    const hint = this.#hints.get(peer)?.get(formatDot({ dot }));
    if (hint !== undefined) this.#onDelivered(peer, hint);
  }

  /** Drops the hints that the peer's version vector covers, in case their acknowledgements were lost. */
  onPeerVector(peer: number, seen: VectorClock): void {
    for (const hint of this.#hints.get(peer)?.values() ?? []) {
      // Later hints are nearly always uncovered too, and a peer that catches up reports with every page.
      if (!coversVersion(seen, hint.version)) return;
      this.#onDelivered(peer, hint);
    }
  }

  #onDelivered(peer: number, hint: Hint): void {
    this.#remove(peer, hint);
    if (hint.retransmissions > 0) this.#context.counters.hintsDelivered++;
  }

  serializeFields(field: FieldSerializer): void {
    const hints = mapBy(({ version }: Hint) => formatDot(version), HINT);
    this.#hints = field(map(varint, hints), this.#hints);
    this.#bytesByPeer = field(map(varint, varint), this.#bytesByPeer);
    this.#nextRetransmitUs = field(varintOr(Number.POSITIVE_INFINITY), this.#nextRetransmitUs);
  }
}
