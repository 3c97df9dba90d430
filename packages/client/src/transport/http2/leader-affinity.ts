/**
 * Moves a client that writes one call after another to the leader, where each write saves two hops. Other clients stay,
 * so that reads, watches and concurrent calls still spread over the members.
 */
import type { Clock } from '../../support/clock.ts';
import { RECHECK_MS } from './call-history.ts';
import type { Endpoint, Endpoints } from './endpoints.ts';
import type { Failover } from './failover.ts';
import type { MemberConnection, Traffic } from './member-connection.ts';
import { isLeaderStatus, queryStatus } from './members.ts';

/** What each kind of traffic adds to the balance. A worker gets about one watch response for each of its own writes. */
const WEIGHTS: Readonly<Record<Traffic, number>> = { serialWrite: 1, concurrentWrite: -1, read: -1, streamed: -0.25 };
/** The client looks for the leader at this balance. Its negative is the floor, so that old traffic is forgotten. */
const BALANCE_LIMIT = 50;
/** A client with a shorter life would not earn back the cost of new connections. */
const MIN_AGE_MS = 2_000;
/** How often a client at the leader checks that its member still leads. */
const CHECK_MS = 10_000;
/** The pause after a search, which doubles up to `RECHECK_MS`, so that changing leaders do not make clients swing. */
const FIRST_PAUSE_MS = 30_000;
const STATUS_TIMEOUT_MS = 1_000;
const ROUND_TRIP_SAMPLES = 5;
/** Round trips that differ by at most this count as the same distance, because a busy leader answers a little later. */
const SAME_DISTANCE_MS = 1;

export interface LeaderAffinityOptions {
  readonly clock: Clock;
  readonly endpoints: Pick<Endpoints, 'listAlternatives'>;
  readonly connections: Pick<Failover, 'usableConnection' | 'open'>;
  readonly onLeaderFound: (leader: Endpoint) => void;
}

export class LeaderAffinity {
  readonly #options: LeaderAffinityOptions;
  #balance = 0;
  #nextCheckMs: number;
  #pauseMs = FIRST_PAUSE_MS;

  constructor(options: LeaderAffinityOptions) {
    this.#options = options;
    this.#nextCheckMs = options.clock.monotonicMs() + MIN_AGE_MS;
  }

  onTraffic(traffic: Traffic): void {
    this.#balance = Math.max(-BALANCE_LIMIT, Math.min(BALANCE_LIMIT, this.#balance + WEIGHTS[traffic]));
    if (this.#balance < BALANCE_LIMIT || this.#options.clock.monotonicMs() < this.#nextCheckMs) return;
    const current = this.#options.connections.usableConnection;
    this.#postpone(CHECK_MS);
    // If a member does not answer, or this user may not ask for its status, the client merely stays.
    if (current !== null) this.#search(current).catch(() => undefined);
  }

  /** The member that the client has just left for being slow may be the leader. */
  onSlowMember(): void {
    this.#postpone(RECHECK_MS);
  }

  #postpone(ms: number): void {
    this.#nextCheckMs = Math.max(this.#nextCheckMs, this.#options.clock.monotonicMs() + ms);
  }

  async #search(current: MemberConnection): Promise<void> {
    const { endpoints, connections, onLeaderFound } = this.#options;
    const alternatives = endpoints.listAlternatives(current.endpoint, current.addresses);
    if (alternatives.length === 0 || (await isLeader(current))) return;
    this.#postpone(this.#pauseMs);
    this.#pauseMs = Math.min(2 * this.#pauseMs, RECHECK_MS);
    const tryEndpoint = async (endpoint: Endpoint): Promise<void> => {
      const other = await connections.open(endpoint, current);
      try {
        const isBetter = (await isLeader(other)) && (await this.#isAsNear(other, current));
        if (isBetter && connections.usableConnection === current) onLeaderFound(endpoint);
      } finally {
        other.close();
      }
    };
    await Promise.allSettled(alternatives.map(tryEndpoint));
  }

  /** Compares the shortest round trips, because load only ever lengthens them. */
  async #isAsNear(leader: MemberConnection, current: MemberConnection): Promise<boolean> {
    let leaderMs = Infinity;
    let currentMs = Infinity;
    for (let sample = 0; sample < ROUND_TRIP_SAMPLES; sample++) {
      leaderMs = Math.min(leaderMs, await this.#timeRoundTrip(leader));
      currentMs = Math.min(currentMs, await this.#timeRoundTrip(current));
    }
    return leaderMs <= currentMs + SAME_DISTANCE_MS;
  }

  async #timeRoundTrip(connection: MemberConnection): Promise<number> {
    const startMs = this.#options.clock.monotonicMs();
    await connection.refreshMembers(STATUS_TIMEOUT_MS);
    return this.#options.clock.monotonicMs() - startMs;
  }
}

async function isLeader(connection: MemberConnection): Promise<boolean> {
  return isLeaderStatus(await queryStatus(connection, { timeoutMs: STATUS_TIMEOUT_MS }));
}
