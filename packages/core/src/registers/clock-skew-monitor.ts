/**
 * Compares this member's wall clock with those of its peers. The clock is wrong if a majority of the voters
 * differ from it by more than the limit. A peer reads its clock between request and response, so each exchange
 * gives a lower and an upper bound:
 *
 *   request sent ──► peer reads its wall clock ──► response received        measured with the monotonic clock
 *
 * A slow network widens the bounds but never makes a clock look wrong. A jump of this member's clock is noticed at
 * once.
 */
import { Archivable, type Archive, json, map, record, varint } from '../consensus/codecs.ts';
import type { ClockReadings } from './effects.ts';

/** Whether this member's wall clock is trusted for tags, or else the direction of its skew. */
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

const MOMENT = record<ClockReadings>({ monotonicUs: varint, wallMs: varint });

/**
 * Measures clock skew. Call `onRequestSent` when a request is sent. The request carries the current `wallMs`, which
 * `onResponse` uses to match the response to it.
 */
export class ClockSkewMonitor extends Archivable {
  #options: ClockSkewOptions;
  /** The members whose clocks are compared, or null for all members. */
  #voters: readonly number[] | null = null;
  #probeSentAt = new Map<number, ClockReadings>();
  #offsets = new Map<number, OffsetBounds>();

  constructor(options: ClockSkewOptions) {
    super();
    this.#options = options;
  }

  /** Restricts the comparison to the clocks of these voters. */
  setVoters(voters: readonly number[], majority: number): void {
    this.#voters = voters;
    this.#options = { ...this.#options, majority };
    for (const map of [this.#probeSentAt, this.#offsets]) {
      for (const id of map.keys()) if (!voters.includes(id)) map.delete(id);
    }
  }

  onRequestSent(peer: number, now: ClockReadings): void {
    if (this.#voters === null || this.#voters.includes(peer)) this.#probeSentAt.set(peer, now);
  }

  /** Records a response: the peer's clock read `wallMs` while it handled the request sent at `requestWallMs`. */
  onResponse(peer: number, requestWallMs: number, wallMs: number, now: ClockReadings): void {
    const sentAt = this.#probeSentAt.get(peer);
    if (sentAt?.wallMs !== requestWallMs) return;
    this.#offsets.set(peer, { minMs: wallMs - monotonicMs(now), maxMs: wallMs - monotonicMs(sentAt) });
  }

  stateAt(now: ClockReadings): ClockState {
    const { majority, maxDriftMs } = this.#options;
    const offsetMs = now.wallMs - monotonicMs(now);
    let [ahead, behind] = [0, 0];
    for (const { minMs, maxMs } of this.#offsets.values()) {
      if (offsetMs - maxMs > maxDriftMs) ahead++;
      if (minMs - offsetMs > maxDriftMs) behind++;
    }
    if (ahead >= majority) return 'ahead';
    return behind >= majority ? 'behind' : 'trusted';
  }

  /**
   * Whether a majority, including this member, has been measured to be within the drift limit of this member's clock.
   */
  isConfirmedAt(now: ClockReadings): boolean {
    const { majority, maxDriftMs } = this.#options;
    const offsetMs = now.wallMs - monotonicMs(now);
    const peersWithinLimit = [...this.#offsets.values()].filter(
      ({ minMs, maxMs }) => offsetMs - maxMs <= maxDriftMs && minMs - offsetMs <= maxDriftMs,
    );
    return peersWithinLimit.length + 1 >= majority;
  }

  archive(field: Archive): void {
    this.#probeSentAt = field(map(varint, MOMENT), this.#probeSentAt);
    this.#offsets = new Map(field(json<[number, OffsetBounds][]>(), [...this.#offsets]));
  }
}

function monotonicMs({ monotonicUs }: ClockReadings): number {
  return monotonicUs / 1_000;
}
