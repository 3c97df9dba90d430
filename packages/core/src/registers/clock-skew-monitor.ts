/**
 * Compares this member's wall clock with those of its peers. The local clock counts as wrong if the clocks of a
 * majority of the voters differ from it by more than `maxDriftMs`. A peer reads its clock between request and response,
 * so each exchange gives a lower and an upper bound on the peer's clock offset:
 *
 *   request sent ──► peer reads its wall clock ──► response received        measured with the monotonic clock
 *
 * A slow network widens the bounds but never makes a clock look wrong. A jump of this member's clock is noticed
 * immediately.
 */
import { type FieldSerializer, json, list, map, record, SerializableState, varint } from '../consensus/codecs.ts';
import type { ClockReadings } from './effects.ts';

/** `trusted` if this member's wall clock may be used to timestamp writes. Otherwise the direction of its skew. */
export type ClockState = 'trusted' | 'ahead' | 'behind';

export interface ClockSkewOptions {
  readonly majority: number;
  readonly maxDriftMs: number;
}

/** Bounds for the difference between a peer's wall clock and this member's monotonic clock. */
interface OffsetBounds {
  readonly minMs: number;
  readonly maxMs: number;
}

/** Requests are repeated faster than a slow link answers them, so this many are remembered for each peer. */
const MAX_PENDING_REQUESTS = 32;
const CLOCK_READINGS = record<ClockReadings>({ monotonicUs: varint, wallMs: varint });

/**
 * Measures clock skew. Call `onRequestSent` for each request. The response must echo the request's `wallMs`, so that
 * `onResponse` can match the two.
 */
export class ClockSkewMonitor extends SerializableState {
  #options: ClockSkewOptions;
  /** The members whose clocks are compared, or null for all members. */
  #voters: readonly number[] | null = null;
  /** When each peer's unanswered requests were sent, oldest first. */
  #requestSentAt = new Map<number, ClockReadings[]>();
  #offsets = new Map<number, OffsetBounds>();

  constructor(options: ClockSkewOptions) {
    super();
    this.#options = options;
  }

  /** Restricts the comparison to the clocks of these voters. */
  setVoters(voters: readonly number[], majority: number): void {
    this.#voters = voters;
    this.#options = { ...this.#options, majority };
    for (const map of [this.#requestSentAt, this.#offsets]) {
      for (const id of map.keys()) if (!voters.includes(id)) map.delete(id);
    }
  }

  onRequestSent(peer: number, now: ClockReadings): void {
    if (this.#voters?.includes(peer) === false) return;
    this.#requestSentAt.set(peer, [...(this.#requestSentAt.get(peer) ?? []), now].slice(-MAX_PENDING_REQUESTS));
  }

  /**
   * Records a response. `requestWallMs` identifies the request, and `wallMs` is the peer's wall-clock time when it
   * handled that request.
   */
  onResponse(peer: number, requestWallMs: number, wallMs: number, now: ClockReadings): void {
    const pending = this.#requestSentAt.get(peer) ?? [];
    const sentAt = pending.find((each) => each.wallMs === requestWallMs);
    if (sentAt === undefined) return;
    // The response to an earlier request would replace this measurement with an older one.
    pending.splice(0, pending.indexOf(sentAt) + 1);
    this.#offsets.set(peer, { minMs: wallMs - monotonicMs(now), maxMs: wallMs - monotonicMs(sentAt) });
  }

  stateAt(now: ClockReadings): ClockState {
    const { majority, maxDriftMs } = this.#options;
    const offsetMs = now.wallMs - monotonicMs(now);
    let [aheadCount, behindCount] = [0, 0];
    for (const { minMs, maxMs } of this.#offsets.values()) {
      if (offsetMs - maxMs > maxDriftMs) aheadCount++;
      if (minMs - offsetMs > maxDriftMs) behindCount++;
    }
    if (aheadCount >= majority) return 'ahead';
    return behindCount >= majority ? 'behind' : 'trusted';
  }

  /**
   * Whether measurements show that a majority of clocks agree with this member's, within the drift limit. This member
   * counts towards the majority.
   */
  isConfirmedAt(now: ClockReadings): boolean {
    const { majority, maxDriftMs } = this.#options;
    const offsetMs = now.wallMs - monotonicMs(now);
    const peersWithinLimit = [...this.#offsets.values()].filter(
      ({ minMs, maxMs }) => offsetMs - maxMs <= maxDriftMs && minMs - offsetMs <= maxDriftMs,
    );
    return peersWithinLimit.length + 1 >= majority;
  }

  serializeFields(field: FieldSerializer): void {
    this.#requestSentAt = field(map(varint, list(CLOCK_READINGS)), this.#requestSentAt);
    this.#offsets = new Map(field(json<[number, OffsetBounds][]>(), [...this.#offsets]));
  }
}

function monotonicMs({ monotonicUs }: ClockReadings): number {
  return monotonicUs / 1_000;
}
