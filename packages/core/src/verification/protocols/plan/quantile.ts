/**
 * Returns a quantile of samples. `fraction` is between 0 and 1. The samples must be non-empty and sorted in ascending
 * order.
 */
export function sortedQuantile(samples: ArrayLike<number>, fraction: number): number {
  return samples[Math.min(samples.length - 1, Math.floor(fraction * samples.length))] as number;
}
