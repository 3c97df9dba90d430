/** Computes throughput and latency from the members' `/metrics`. */

import type { LatencySample, LiveLoad } from '@polder/lab/live-api.d.ts';
import { HOUR_MS } from './leadership.ts';

/** Requests that take longer are counted as slow. It is the bound of a bucket. */
export const SLOW_MS = 256;
/** The hour is kept in pieces of this length. */
const PIECE_MS = 30_000;

/** How often each duration occurred: the number of cases up to each bound, in seconds. */
export type Histogram = ReadonlyMap<number, number>;

export interface Counters {
  readonly atMs: number;
  readonly writes: Histogram;
  readonly reads: Histogram;
  /** The name that other members use for this one in `roundTrips`. */
  readonly id: string;
  readonly roundTrips: ReadonlyMap<string, Histogram>;
}

const BUCKET =
  /^(?:polder_request_seconds_bucket\{kind="(proposal|read)"|etcd_network_peer_round_trip_time_seconds_bucket\{To="(\w+)"),le="([^"]+)"\} (\S+)$/gm;

export function parseCounters(metrics: string, atMs: number): Counters {
  const found = { proposal: new Map<number, number>(), read: new Map<number, number>() };
  const roundTrips = new Map<string, Map<number, number>>();
  for (const [, kind, to = '', bound = '', count] of metrics.matchAll(BUCKET)) {
    const histogram = kind === undefined ? (roundTrips.get(to) ?? new Map()) : found[kind as keyof typeof found];
    histogram.set(bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound), Number(count));
    if (kind === undefined) roundTrips.set(to, histogram);
  }
  const id = /^etcd_server_id\{server_id="(\w+)"\}/m.exec(metrics)?.[1] ?? '';
  return { atMs, writes: found.proposal, reads: found.read, id, roundTrips };
}

/** Returns the increase since `before`. The counters of a restarted member begin again at 0. */
export function since(before: Histogram | undefined, now: Histogram): Histogram {
  const isNew = before === undefined || total(before) > total(now);
  return isNew ? now : new Map([...now].map(([bound, count]) => [bound, count - (before.get(bound) ?? 0)]));
}

function sum(histograms: readonly Histogram[]): Histogram {
  const all = new Map<number, number>();
  for (const histogram of histograms) {
    for (const [bound, count] of histogram) all.set(bound, (all.get(bound) ?? 0) + count);
  }
  return all;
}

function total(histogram: Histogram): number {
  return histogram.get(Number.POSITIVE_INFINITY) ?? 0;
}

/** Estimates a quantile by linear interpolation within its bucket. Returns null for an empty histogram. */
export function quantileMs(histogram: Histogram, share: number): number | null {
  const wanted = total(histogram) * share;
  if (wanted === 0) return null;
  let [lower, below] = [0, 0];
  for (const [bound, count] of [...histogram].sort(([a], [b]) => a - b)) {
    if (count >= wanted) {
      if (bound === Number.POSITIVE_INFINITY) break;
      return 1_000 * (lower + ((bound - lower) * (wanted - below)) / (count - below));
    }
    [lower, below] = [bound, count];
  }
  return 1_000 * lower;
}

/** Computes rates from successive counter readings, and keeps an hour of latency samples. */
export class Load {
  #before: ReadonlyMap<string, Counters> = new Map();
  #slowness: LatencySample[] = [];
  #roundTrips: ReadonlyMap<string, number> = new Map();
  #load: LiveLoad | null = null;

  get now(): LiveLoad | null {
    return this.#load;
  }

  get slowness(): readonly LatencySample[] {
    return this.#slowness;
  }

  /** Returns the round-trip time between `leader` and another member. Both are given by URL. */
  roundTripMs(leader: string, member: string): number | null {
    return this.#roundTrips.get(`${leader} ${member}`) ?? null;
  }

  /** Called when polling resumes, because the increase during the gap cannot be attributed to any interval. */
  forget(): void {
    this.#before = new Map();
    this.#load = null;
  }

  /** `counters` has the readings of the members that responded, by URL. */
  record(counters: ReadonlyMap<string, Counters>, atMs: number): void {
    const pairs = [...counters].flatMap(([url, now]) => {
      const before = this.#before.get(url);
      return before === undefined ? [] : [{ url, before, now }];
    });
    this.#before = counters;
    const byId = new Map([...counters].map(([url, { id }]) => [id, url]));
    // Members measure it only every few seconds, so the last result stays.
    this.#roundTrips = new Map([
      ...this.#roundTrips,
      ...pairs.flatMap(({ url, before, now }) =>
        [...now.roundTrips].flatMap(([id, times]): [string, number][] => {
          const median = quantileMs(since(before.roundTrips.get(id), times), 0.5);
          return median === null ? [] : [[`${url} ${byId.get(id)}`, median]];
        }),
      ),
    ]);
    const [first] = pairs;
    if (first === undefined) {
      this.#load = null;
      return;
    }
    const seconds = Math.max(1, first.now.atMs - first.before.atMs) / 1_000;
    const writes = sum(pairs.map(({ before, now }) => since(before.writes, now.writes)));
    const reads = sum(pairs.map(({ before, now }) => since(before.reads, now.reads)));
    const all = sum([writes, reads]);
    const slowestMs = quantileMs(all, 0.99);
    this.#load = { writesPerSecond: total(writes) / seconds, readsPerSecond: total(reads) / seconds, slowestMs };
    this.#remember(atMs, slowestMs ?? 0, total(all) - (all.get(SLOW_MS / 1_000) ?? total(all)));
  }

  #remember(atMs: number, slowestMs: number, slow: number): void {
    const pieceMs = Math.floor(atMs / PIECE_MS) * PIECE_MS;
    const last = this.#slowness.at(-1);
    if (last?.atMs !== pieceMs) this.#slowness.push({ atMs: pieceMs, slowestMs, slow });
    else {
      const max = Math.max(last.slowestMs, slowestMs);
      this.#slowness[this.#slowness.length - 1] = { atMs: pieceMs, slowestMs: max, slow: last.slow + slow };
    }
    this.#slowness = this.#slowness.filter((each) => each.atMs >= atMs - HOUR_MS);
  }
}
