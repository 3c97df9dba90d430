/**
 * Compares a plan with Probabilistically Bounded Staleness (PBS; Bailis and others, 2012). PBS predicts a store with the same
 * delays, in which a request waits for one member (R = W = 1) or for a majority.
 */
import {
  type Latency,
  type PlanSpec,
  placesOf,
  type WarsReplica,
  WarsTrials,
  withinVersions,
} from '@polder/core/simulation';

/** Trials for each pair of regions, and the limit for all pairs together. */
const TRIALS = 10_000;
const TRIALS_OF_ALL = 200_000;
/** The report shows how likely a read returns one of the last 1, 2 and 3 versions. */
const VERSIONS = [1, 2, 3];

export interface PbsLatency {
  readonly region: string;
  readonly p50Us: number;
  readonly p99Us: number;
}

export interface PbsComparison {
  /** For R = W = 1, without replication in the background. Computed with the closed formula. */
  readonly withinVersions: readonly number[];
  /** Reads from a majority, which take one round trip. */
  readonly strongReads: readonly PbsLatency[];
  /** Writes ask a majority, then store at a majority. Adds the percentiles of both steps, so the real value is lower. */
  readonly strongWrites: readonly PbsLatency[];
  /** The fraction of writes that reads see after this time, for R = W = 1 and the load of each region. */
  readonly seen: (us: number) => number;
}

export function compareWithPbs(spec: PlanSpec): PbsComparison {
  const places = placesOf(spec);
  const n = places.length;
  const majority = Math.floor(n / 2) + 1;
  const asked = spec.regions.map((_, region) => nearestMember(spec, places, region));
  const all = spec.regions.reduce((sum, { load }) => sum + load, 0);
  const pairs = asked.flatMap((writer, from) =>
    asked.map((reader, to) => ({
      part: (((spec.regions[from]?.load ?? 0) / all) * (spec.regions[to]?.load ?? 0)) / all,
      trials: trialsOf(spec, places, writer, reader, from * asked.length + to),
    })),
  );
  const own = spec.regions.flatMap(({ name, members }, region) => {
    const trials = pairs[region * asked.length + region]?.trials;
    return members === 0 || trials === undefined ? [] : [{ region: name, trials }];
  });
  return {
    withinVersions: VERSIONS.map((k) => withinVersions({ n, r: 1, w: 1 }, k)),
    strongReads: own.map(({ region, trials }) => ({
      region,
      p50Us: trials.readUs(majority, 0.5),
      p99Us: trials.readUs(majority, 0.99),
    })),
    strongWrites: own.map(({ region, trials }) => ({
      region,
      p50Us: trials.readUs(majority, 0.5) + trials.writeUs(majority, 0.5),
      p99Us: trials.readUs(majority, 0.99) + trials.writeUs(majority, 0.99),
    })),
    seen: (us) => pairs.reduce((sum, { part, trials }) => sum + part * trials.visibleWithin(1, 1, us), 0),
  };
}

function trialsOf(
  spec: PlanSpec,
  places: readonly number[],
  writer: number,
  reader: number,
  stream: number,
): WarsTrials {
  const disk: Latency = { type: 'uniform', minUs: 2 * spec.disk.minLatencyUs, maxUs: 2 * spec.disk.maxLatencyUs };
  const way = (from: number, to: number): Latency[] => {
    if (from === to) return [];
    const latency = spec.between[places[from] ?? 0]?.[places[to] ?? 0];
    return latency === undefined ? [] : [latency];
  };
  const replicas = places.map((_, at): WarsReplica => {
    // The writer stores the value before it sends it to others.
    const stored = at === writer ? [disk] : [disk, ...way(writer, at), disk];
    return {
      w: [spec.client, ...stored],
      a: [...way(at, writer), spec.client],
      r: [spec.client, ...way(reader, at)],
      s: [...way(at, reader), spec.client],
    };
  });
  const trials = Math.min(TRIALS, Math.ceil(TRIALS_OF_ALL / spec.regions.length ** 2));
  return new WarsTrials({ replicas, trials, seed: spec.seed + stream });
}

/** Returns the index of the member that serves a region: its own, or the first one of the nearest region with a member. */
function nearestMember(spec: PlanSpec, places: readonly number[], region: number): number {
  const own = places.indexOf(region);
  if (own >= 0) return own;
  const min = (place: number): number => leastUs(spec.between[region]?.[place]);
  return places.reduce((best, place, member) => (min(place) < min(places[best] ?? 0) ? member : best), 0);
}

function leastUs(latency: Latency | undefined): number {
  switch (latency?.type) {
    case 'uniform':
    case 'exponential':
    case 'pareto':
      return latency.minUs;
    case 'measured':
      return latency.quantilesUs[0] ?? 0;
    case 'mixture':
      return Math.min(...latency.parts.map((part) => leastUs(part.latency)));
    case 'regions':
    case 'links':
    case undefined:
      return Number.POSITIVE_INFINITY;
    default:
      return latency satisfies never;
  }
}
