/** Measurements of the individual components of request latency. They are the input of the latency predictor. */
import { quantile } from '../statistics.ts';

/** Samples in milliseconds. */
export interface Calibration {
  /**
   * Latency samples for each link, keyed by `linkName`. Each sample is the duration of a quorum read during which the
   * member can reach only the peer on that link.
   */
  readonly linkLatenciesMs: Map<string, number[]>;
  readonly clientOverheadMs: number[];
  readonly weakWriteMs: number[];
  readonly eventualWriteMs: number[];
}

/**
 * Estimates the 10th and 90th percentile of disk latency, in milliseconds. An `eventual` write waits for the disk and a
 * `weak` write does not, so the estimate is their difference.
 */
export function estimateDiskMs({ weakWriteMs, eventualWriteMs }: Calibration): [number, number] {
  const differenceAt = (fraction: number): number =>
    Math.max(0.01, quantile(eventualWriteMs, fraction) - quantile(weakWriteMs, fraction));
  const [low, high] = [differenceAt(0.1), differenceAt(0.9)];
  return low <= high ? [low, high] : [high, low];
}

export function linkName(a: string, b: string): string {
  return [a, b].sort().join('–');
}
