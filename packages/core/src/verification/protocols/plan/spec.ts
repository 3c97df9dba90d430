/**
 * The input of a `Plan`, the simulation that predicts a deployment's latency and staleness. It specifies the locations
 * of members and clients, the latencies between them, the workload and the fault rates.
 */
import type { Level, RegisterTiming } from '../../../registers/index.ts';
import type { Latency } from '../../simulation/world/latency.ts';
import type { DiskSpeed } from '../../simulation/world/member-world.ts';

/** A region with its members and clients. */
export interface PlanRegion {
  readonly name: string;
  readonly members: number;
  /** The region's share of all requests, as a weight. */
  readonly load: number;
  /**
   * Number of clients in the region. Each client has its own session, and sends the session token with causal requests.
   */
  readonly sessions: number;
}

/** How often members and connections fail. */
export interface PlanFaults {
  /** The fraction of time that each member is down, and the average length of one outage. */
  readonly memberDownPerMillion: number;
  readonly memberOutageUs: number;
  /** The fraction of time that each pair of regions is partitioned, and the average length of one partition. */
  readonly regionsCutPerMillion: number;
  readonly cutUs: number;
  /** Fraction of frames that never arrive. */
  readonly lossPerMillion: number;
  /** Fraction of frames that are delayed by `stallUs`. This models head-of-line blocking after a lost packet. */
  readonly stallPerMillion: number;
  readonly stallUs: number;
}

/** The relative frequency of each consistency level. */
export type LevelWeights = Readonly<Record<Level, number>>;

/** The complete input of a plan. */
export interface PlanSpec {
  /** The same spec with the same seed gives the same report. */
  readonly seed: number;
  readonly regions: readonly PlanRegion[];
  /** One-way latencies: `between[a][b]` is from region a to region b. The diagonal is the latency within a region. */
  readonly between: readonly (readonly Latency[])[];
  /** One-way latency between a client and the members of its own region. */
  readonly client: Latency;
  /** How long one disk operation takes. A durable write needs two operations: an append and a sync. */
  readonly disk: DiskSpeed;
  readonly timing: RegisterTiming;
  readonly requests: number;
  readonly requestsPerSecond: number;
  /** Fraction of requests that are reads. */
  readonly readsPerMillion: number;
  readonly readLevels: LevelWeights;
  readonly writeLevels: LevelWeights;
  readonly keys: number;
  /** The exponent of Zipf's law, in thousandths. With 0, all keys are equally popular. */
  readonly keySkewThousandths: number;
  /** Fraction of requests that a client makes from a region other than its own. */
  readonly roamingPerMillion: number;
  readonly timeoutUs: number;
  readonly faults: PlanFaults;
  /** Number of probes per pair of write and read levels. A probe measures how long a write takes to become visible. */
  readonly probes: number;
}

/** Returns the number of members in all regions. */
export function memberCount({ regions }: Pick<PlanSpec, 'regions'>): number {
  return regions.reduce((sum, { members }) => sum + members, 0);
}

/** Returns the index of each member's region; member 1 comes first. */
export function getMemberRegions({ regions }: Pick<PlanSpec, 'regions'>): number[] {
  return regions.flatMap(({ members }, region) => Array.from({ length: members }, () => region));
}
