/**
 * Compares a plan with the predictions of Probabilistically Bounded Staleness (PBS; Bailis et al., 2012). The PBS model
 * is given the plan's delays. Each request waits either for one member (R = W = 1) or for a majority.
 */
import { getMemberRegions, type PlanSpec, type WarsReplica } from '@polder/core/protocols/internal';
import { type Latency, WarsTrials, withinVersions } from '@polder/core/simulation';

/** The number of trials per pair of regions. `MAX_TOTAL_TRIALS` caps the sum over all pairs. */
const TRIALS_PER_PAIR = 10_000;
const MAX_TOTAL_TRIALS = 200_000;
/** The report shows the probability that a read returns one of the last k versions, for each k in this list. */
const STALENESS_BOUNDS = [1, 2, 3];

export interface PbsLatency {
  readonly region: string;
  readonly p50Us: number;
  readonly p99Us: number;
}

export interface PbsComparison {
  /** The closed-form probability of reading one of the last k versions, for R = W = 1 without anti-entropy. */
  readonly withinVersions: readonly number[];
  /** The latency of reads from a majority, which take one round trip. */
  readonly strongReads: readonly PbsLatency[];
  /**
   * The latency of writes. A write has two phases: it queries a majority, and then stores the value on a majority. This
   * estimate adds the percentiles of the two phases, so it errs on the high side.
   */
  readonly strongWrites: readonly PbsLatency[];
  /**
   * Returns the fraction of writes that reads can see `us` microseconds after the acknowledgement, for R = W = 1.
   * Regions are weighted by their load.
   */
  readonly visibleFraction: (us: number) => number;
}

export function compareWithPbs(spec: PlanSpec): PbsComparison {
  const memberRegions = getMemberRegions(spec);
  const n = memberRegions.length;
  const majority = Math.floor(n / 2) + 1;
  const servingMembers = spec.regions.map((_, region) => nearestMember(spec, memberRegions, region));
  const totalLoad = spec.regions.reduce((sum, { load }) => sum + load, 0);
  const pairs = servingMembers.flatMap((writer, from) =>
    servingMembers.map((reader, to) => ({
      weight: (((spec.regions[from]?.load ?? 0) / totalLoad) * (spec.regions[to]?.load ?? 0)) / totalLoad,
      trials: runTrials(spec, memberRegions, writer, reader, from * servingMembers.length + to),
    })),
  );
  const localTrials = spec.regions.flatMap(({ name, members }, region) => {
    const trials = pairs[region * servingMembers.length + region]?.trials;
    return members === 0 || trials === undefined ? [] : [{ region: name, trials }];
  });
  return {
    withinVersions: STALENESS_BOUNDS.map((k) => withinVersions({ n, r: 1, w: 1 }, k)),
    strongReads: localTrials.map(({ region, trials }) => ({
      region,
      p50Us: trials.readUs(majority, 0.5),
      p99Us: trials.readUs(majority, 0.99),
    })),
    strongWrites: localTrials.map(({ region, trials }) => ({
      region,
      p50Us: trials.readUs(majority, 0.5) + trials.writeUs(majority, 0.5),
      p99Us: trials.readUs(majority, 0.99) + trials.writeUs(majority, 0.99),
    })),
    visibleFraction: (us) =>
      pairs.reduce((sum, { weight, trials }) => sum + weight * trials.visibilityProbability(1, 1, us), 0),
  };
}

function runTrials(
  spec: PlanSpec,
  memberRegions: readonly number[],
  writer: number,
  reader: number,
  seedOffset: number,
): WarsTrials {
  const diskLatency: Latency = {
    type: 'uniform',
    minUs: 2 * spec.disk.minLatencyUs,
    maxUs: 2 * spec.disk.maxLatencyUs,
  };
  const linkLatency = (from: number, to: number): Latency[] => {
    if (from === to) return [];
    const latency = spec.between[memberRegions[from] ?? 0]?.[memberRegions[to] ?? 0];
    return latency === undefined ? [] : [latency];
  };
  const replicas = memberRegions.map((_, replica): WarsReplica => {
    // The writer stores the value before it sends it to others.
    const writeDelays =
      replica === writer ? [diskLatency] : [diskLatency, ...linkLatency(writer, replica), diskLatency];
    // The four delays of the paper's WARS model: write, acknowledgement, read and response.
    return {
      w: [spec.client, ...writeDelays],
      a: [...linkLatency(replica, writer), spec.client],
      r: [spec.client, ...linkLatency(reader, replica)],
      s: [...linkLatency(replica, reader), spec.client],
    };
  });
  const trialCount = Math.min(TRIALS_PER_PAIR, Math.ceil(MAX_TOTAL_TRIALS / spec.regions.length ** 2));
  return new WarsTrials({ replicas, trials: trialCount, seed: spec.seed + seedOffset });
}

/**
 * Returns the index of the member that serves a region: a local member if there is one, otherwise the first member of
 * the nearest region.
 */
function nearestMember(spec: PlanSpec, memberRegions: readonly number[], region: number): number {
  const localMember = memberRegions.indexOf(region);
  if (localMember >= 0) return localMember;
  const minLatencyTo = (memberRegion: number): number => minLatencyUs(spec.between[region]?.[memberRegion]);
  return memberRegions.reduce(
    (best, memberRegion, member) =>
      minLatencyTo(memberRegion) < minLatencyTo(memberRegions[best] ?? 0) ? member : best,
    0,
  );
}

function minLatencyUs(latency: Latency | undefined): number {
  switch (latency?.type) {
    case 'uniform':
    case 'exponential':
    case 'pareto':
      return latency.minUs;
    case 'measured':
      return latency.quantilesUs[0] ?? 0;
    case 'mixture':
      return Math.min(...latency.parts.map((part) => minLatencyUs(part.latency)));
    case 'regions':
    case 'links':
    case undefined:
      return Number.POSITIVE_INFINITY;
    default:
      return latency satisfies never;
  }
}
