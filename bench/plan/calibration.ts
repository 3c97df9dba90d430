/** Measurements of the individual components of request latency, from which the plan is built. */

/** Samples in milliseconds. */
export interface Calibration {
  /** Latencies of strong reads at one end of a link while only the other end is reachable, keyed by `linkName`. */
  readonly linkLatenciesMs: Map<string, number[]>;
  readonly clientOverheadMs: number[];
  readonly weakWriteMs: number[];
  readonly eventualWriteMs: number[];
}

/** Returns how much longer an eventual write takes than a weak one, at the 10th and 90th percentile, in milliseconds. */
export function estimateDiskMs({ weakWriteMs, eventualWriteMs }: Calibration): [number, number] {
  const differenceAt = (fraction: number): number =>
    Math.max(0.01, quantile(eventualWriteMs, fraction) - quantile(weakWriteMs, fraction));
  const [low, high] = [differenceAt(0.1), differenceAt(0.9)];
  return low <= high ? [low, high] : [high, low];
}

export function linkName(a: string, b: string): string {
  return [a, b].sort().join('–');
}

export function quantile(samples: readonly number[], fraction: number): number {
  const sorted = [...samples].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(fraction * sorted.length))] ?? Number.NaN;
}
