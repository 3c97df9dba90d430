/**
 * Returns a quantile of samples. `part` is between 0 and 1. The samples must be sorted in ascending order, with at
 * least one.
 */
export function quantileOf(samples: ArrayLike<number>, part: number): number {
  return samples[Math.min(samples.length - 1, Math.floor(part * samples.length))] as number;
}
