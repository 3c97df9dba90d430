/**
 * The measurements of a `Plan` (a simulation that predicts latency and staleness), by region, kind of request and
 * consistency level.
 */
import { defined } from '../../../base/assert.ts';
import { LEVELS, type Level } from '../../../registers/index.ts';
import { sortedQuantile } from './quantile.ts';

export const REQUEST_KINDS = ['read', 'write'] as const;
export type Kind = (typeof REQUEST_KINDS)[number];

/** The last bucket of the staleness histogram. It counts all reads that are at least this many versions behind. */
export const MAX_VERSIONS_BEHIND = 16;

export class RequestStats {
  requestCount = 0;
  readonly latenciesUs: number[] = [];
  readonly failures = new Map<string, number>();
  /** A histogram of staleness. Index k counts the reads that missed k previously acknowledged writes. */
  readonly stalenessHistogram: number[] = Array.from({ length: MAX_VERSIONS_BEHIND + 1 }, () => 0);

  recordFailure(code: string): void {
    this.failures.set(code, (this.failures.get(code) ?? 0) + 1);
  }
}

/** Percentiles of latency, in microseconds. */
export interface PlannedLatency {
  readonly p50Us: number;
  readonly p90Us: number;
  readonly p99Us: number;
  readonly p999Us: number;
}

/** The measurements for one kind of request at one consistency level. */
export interface PlannedRequests {
  /** Name of the region, or null for all regions. */
  readonly region: string | null;
  readonly kind: Kind;
  readonly level: Level;
  /** Number of requests sent. */
  readonly asked: number;
  /** Number of requests that succeeded. */
  readonly answered: number;
  /** Number of failed requests, by reason. */
  readonly failures: Readonly<Record<string, number>>;
  /** Latency of the successful requests, or null if there are none. */
  readonly latency: PlannedLatency | null;
  /** For reads, element k is the fraction that returned one of the last k + 1 versions. Null for writes. */
  readonly withinVersions: readonly number[] | null;
}

export class Measurements {
  readonly #regions: readonly string[];
  readonly #stats: readonly RequestStats[];

  constructor(regions: readonly string[]) {
    this.#regions = regions;
    this.#stats = Array.from(
      { length: regions.length * REQUEST_KINDS.length * LEVELS.length },
      () => new RequestStats(),
    );
  }

  getStats(region: number, kind: Kind, level: Level): RequestStats {
    const index = (region * REQUEST_KINDS.length + REQUEST_KINDS.indexOf(kind)) * LEVELS.length + LEVELS.indexOf(level);
    return defined(this.#stats[index], 'every region, kind and level has statistics');
  }

  /** Reports all regions together first, then each region. Combinations without requests are left out. */
  report(): PlannedRequests[] {
    const allRegions = this.#regions.map((_, region) => region);
    const groups: [string | null, number[]][] = [[null, allRegions]];
    for (const region of allRegions) groups.push([this.#regions[region] ?? null, [region]]);
    return groups
      .flatMap(([name, regions]) =>
        REQUEST_KINDS.flatMap((kind) => LEVELS.map((level) => this.#summarize(name, regions, kind, level))),
      )
      .filter(({ asked }) => asked > 0);
  }

  #summarize(region: string | null, regions: readonly number[], kind: Kind, level: Level): PlannedRequests {
    const regionStats = regions.map((each) => this.getStats(each, kind, level));
    const latenciesUs = regionStats.flatMap((stats) => stats.latenciesUs).sort((a, b) => a - b);
    const failures: Record<string, number> = {};
    for (const stats of regionStats)
      for (const [code, count] of stats.failures) failures[code] = (failures[code] ?? 0) + count;
    return {
      region,
      kind,
      level,
      asked: regionStats.reduce((sum, { requestCount }) => sum + requestCount, 0),
      answered: latenciesUs.length,
      failures,
      latency: computePercentiles(latenciesUs),
      withinVersions: kind === 'read' ? stalenessCdf(regionStats) : null,
    };
  }
}

function computePercentiles(sortedUs: readonly number[]): PlannedLatency | null {
  if (sortedUs.length === 0) return null;
  const quantile = (fraction: number): number => sortedQuantile(sortedUs, fraction);
  return { p50Us: quantile(0.5), p90Us: quantile(0.9), p99Us: quantile(0.99), p999Us: quantile(0.999) };
}

function stalenessCdf(regionStats: readonly RequestStats[]): number[] | null {
  const counts = Array.from({ length: MAX_VERSIONS_BEHIND + 1 }, (_, k) =>
    regionStats.reduce((sum, { stalenessHistogram }) => sum + (stalenessHistogram[k] ?? 0), 0),
  );
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (total === 0) return null;
  let cumulativeCount = 0;
  return counts.slice(0, MAX_VERSIONS_BEHIND).map((count) => (cumulativeCount += count) / total);
}
