import { AwakeClock } from '../base/awake-clock.ts';
import { type Clock, SYSTEM_CLOCK } from '../base/clock.ts';
import { RecentSamples } from '../base/recent-samples.ts';

/** What a member has observed of one peer. The times are those of `PeerRecords.clock`. */
export class PeerRecord {
  /** When the latest bytes arrived, or dialling began. Any bytes count, because a large frame delays keep-alives. */
  heardAtMs = -Infinity;
  /** When the latest message of a protocol arrived. Keep-alives do not count: they also cross a blocked link. */
  messageAtMs = -Infinity;
  readonly roundTripsMs = new RecentSamples();
  /** The shortest round trip. A pause or a queue only adds to it. */
  distanceMs = Infinity;
  /** The upper octile of the peer's own delay, from its latest ping. */
  reportedDelayMs = Infinity;
}

/** The one source of `FailureDetector`, `RouteDiscovery` and `QuorumMonitor`, which differ only in what they conclude. */
export class PeerRecords {
  readonly clock: AwakeClock;
  readonly #records = new Map<number, PeerRecord>();

  constructor(clock: Clock = SYSTEM_CLOCK) {
    this.clock = new AwakeClock(clock);
  }

  get(peer: number): PeerRecord {
    if (!this.#records.has(peer)) this.#records.set(peer, new PeerRecord());
    return this.#records.get(peer) as PeerRecord;
  }

  delete(peer: number): void {
    this.#records.delete(peer);
  }
}
