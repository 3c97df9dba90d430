import { assert } from '@polder/core/internal';

/** A Prometheus histogram. An observation costs a short linear search and allocates nothing. */
export class Histogram {
  readonly bounds: readonly number[];
  sum = 0;
  count = 0;
  readonly #counts: Float64Array;

  constructor(bounds: readonly number[]) {
    assert(
      bounds.every((bound, i) => i === 0 || bound > (bounds[i - 1] as number)),
      'bounds are in ascending order',
    );
    this.bounds = bounds;
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    let bucket = 0;
    while (bucket < this.bounds.length && value > (this.bounds[bucket] as number)) bucket++;
    this.#counts[bucket] = (this.#counts[bucket] as number) + 1;
    this.sum += value;
    this.count++;
  }

  /** Returns the number of observations at or below each bound. */
  cumulative(): number[] {
    let total = 0;
    return this.bounds.map((_, bucket) => {
      total += this.#counts[bucket] as number;
      return total;
    });
  }
}

/** etcd's bounds for disk operations in seconds: 1 ms, doubled 13 times (server/storage/wal/metrics.go). */
export const DISK_BUCKETS = exponentialBuckets(0.001, 14);
/** etcd's bounds for round trips between peers: 0.1 ms, doubled 15 times (rafthttp/metrics.go). */
export const ROUND_TRIP_BUCKETS = exponentialBuckets(0.0001, 16);
/** Default bounds of Go's Prometheus client, which etcd's gRPC server uses. */
export const GRPC_CALL_BUCKETS: readonly number[] = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
/** Bounds for Polder's own metrics, fine enough to tell whether a request needed one fdatasync or two. */
export const REQUEST_BUCKETS = exponentialBuckets(0.000125, 17);

function exponentialBuckets(first: number, count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => Number((first * 2 ** i).toPrecision(12)));
}
