/** Computes throughput and latency from the members' `/metrics`. */

import type { LatencySample, LiveLoad } from '@polder/lab/live-api.d.ts';
import { HOUR_MS } from './leadership.ts';

/** Requests that take longer count as slow. This must be the upper bound of a histogram bucket. */
export const SLOW_MS = 256;
/** The last hour's latency is kept as one sample per window of this length. */
const WINDOW_MS = 30_000;

/** A cumulative histogram: maps each upper bound, in seconds, to the number of observations up to it. */
export type Histogram = ReadonlyMap<number, number>;

export interface Counters {
  readonly atMs: number;
  readonly writes: Histogram;
  readonly reads: Histogram;
  /** This member's ID. Other members' `roundTrips` maps are keyed by it. */
  readonly id: string;
  readonly roundTrips: ReadonlyMap<string, Histogram>;
}

const BUCKET =
  /^(?:polder_request_seconds_bucket\{kind="(proposal|read)"|etcd_network_peer_round_trip_time_seconds_bucket\{To="(\w+)"),le="([^"]+)"\} (\S+)$/gm;

export function parseCounters(metrics: string, atMs: number): Counters {
  const histograms = { proposal: new Map<number, number>(), read: new Map<number, number>() };
  const roundTrips = new Map<string, Map<number, number>>();
  for (const [, kind, to = '', bound = '', count] of metrics.matchAll(BUCKET)) {
    const histogram =
      kind === undefined ? (roundTrips.get(to) ?? new Map()) : histograms[kind as keyof typeof histograms];
    histogram.set(bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound), Number(count));
    if (kind === undefined) roundTrips.set(to, histogram);
  }
  const id = /^etcd_server_id\{server_id="(\w+)"\}/m.exec(metrics)?.[1] ?? '';
  return { atMs, writes: histograms.proposal, reads: histograms.read, id, roundTrips };
}

/** Returns the increase since `previous`. Allows for counters that a restart has reset to 0. */
export function increaseSince(previous: Histogram | undefined, current: Histogram): Histogram {
  const isReset = previous === undefined || totalCount(previous) > totalCount(current);
  return isReset ? current : new Map([...current].map(([bound, count]) => [bound, count - (previous.get(bound) ?? 0)]));
}

function mergeHistograms(histograms: readonly Histogram[]): Histogram {
  const mergedHistogram = new Map<number, number>();
  for (const histogram of histograms) {
    for (const [bound, count] of histogram) mergedHistogram.set(bound, (mergedHistogram.get(bound) ?? 0) + count);
  }
  return mergedHistogram;
}

function totalCount(histogram: Histogram): number {
  return histogram.get(Number.POSITIVE_INFINITY) ?? 0;
}

/** Estimates a quantile by linear interpolation within its bucket. Returns null for an empty histogram. */
export function quantileMs(histogram: Histogram, quantile: number): number | null {
  const rank = totalCount(histogram) * quantile;
  if (rank === 0) return null;
  let [lowerBound, countBelow] = [0, 0];
  for (const [bound, count] of [...histogram].sort(([a], [b]) => a - b)) {
    if (count >= rank) {
      if (bound === Number.POSITIVE_INFINITY) break;
      return 1_000 * (lowerBound + ((bound - lowerBound) * (rank - countBelow)) / (count - countBelow));
    }
    [lowerBound, countBelow] = [bound, count];
  }
  return 1_000 * lowerBound;
}

/** Computes rates from successive counter readings, and keeps an hour of p99 latencies (`slowestMs`). */
export class LoadTracker {
  #previousCounters: ReadonlyMap<string, Counters> = new Map();
  #latencySamples: LatencySample[] = [];
  #roundTrips: ReadonlyMap<string, number> = new Map();
  #load: LiveLoad | null = null;

  get current(): LiveLoad | null {
    return this.#load;
  }

  get latencySamples(): readonly LatencySample[] {
    return this.#latencySamples;
  }

  /** Returns the round-trip time between `leader` and another member. Both are given by URL. */
  roundTripMs(leader: string, member: string): number | null {
    return this.#roundTrips.get(`${leader} ${member}`) ?? null;
  }

  /**
   * Discards the previous readings. Call this when polling resumes, because counter increases during the gap cannot be
   * attributed to any interval.
   */
  reset(): void {
    this.#previousCounters = new Map();
    this.#load = null;
  }

  /** `counters` has the readings of the members that responded, by URL. */
  record(counters: ReadonlyMap<string, Counters>, atMs: number): void {
    const pairs = [...counters].flatMap(([url, now]) => {
      const before = this.#previousCounters.get(url);
      return before === undefined ? [] : [{ url, before, now }];
    });
    this.#previousCounters = counters;
    const urlById = new Map([...counters].map(([url, { id }]) => [id, url]));
    // Members measure round trips only every few seconds, so keep the previous median if there is no new measurement.
    this.#roundTrips = new Map([
      ...this.#roundTrips,
      ...pairs.flatMap(({ url, before, now }) =>
        [...now.roundTrips].flatMap(([id, times]): [string, number][] => {
          const median = quantileMs(increaseSince(before.roundTrips.get(id), times), 0.5);
          return median === null ? [] : [[`${url} ${urlById.get(id)}`, median]];
        }),
      ),
    ]);
    const [first] = pairs;
    if (first === undefined) {
      this.#load = null;
      return;
    }
    const seconds = Math.max(1, first.now.atMs - first.before.atMs) / 1_000;
    const writes = mergeHistograms(pairs.map(({ before, now }) => increaseSince(before.writes, now.writes)));
    const reads = mergeHistograms(pairs.map(({ before, now }) => increaseSince(before.reads, now.reads)));
    const allRequests = mergeHistograms([writes, reads]);
    const p99Ms = quantileMs(allRequests, 0.99);
    this.#load = {
      writesPerSecond: totalCount(writes) / seconds,
      readsPerSecond: totalCount(reads) / seconds,
      slowestMs: p99Ms,
    };
    this.#addSample(
      atMs,
      p99Ms ?? 0,
      totalCount(allRequests) - (allRequests.get(SLOW_MS / 1_000) ?? totalCount(allRequests)),
    );
  }

  #addSample(atMs: number, p99Ms: number, slowCount: number): void {
    const windowStartMs = Math.floor(atMs / WINDOW_MS) * WINDOW_MS;
    const last = this.#latencySamples.at(-1);
    if (last?.atMs !== windowStartMs)
      this.#latencySamples.push({ atMs: windowStartMs, slowestMs: p99Ms, slow: slowCount });
    else {
      const max = Math.max(last.slowestMs, p99Ms);
      this.#latencySamples[this.#latencySamples.length - 1] = {
        atMs: windowStartMs,
        slowestMs: max,
        slow: last.slow + slowCount,
      };
    }
    this.#latencySamples = this.#latencySamples.filter((each) => each.atMs >= atMs - HOUR_MS);
  }
}
