/** A logarithmic axis of durations in milliseconds. */
export interface LogScale {
  readonly fromMs: number;
  readonly toMs: number;
  /** Pixel positions of `fromMs` and `toMs`. */
  readonly fromPx: number;
  readonly toPx: number;
}

export function positionPx({ fromMs, toMs, fromPx, toPx }: LogScale, ms: number): number {
  const fraction = Math.log(ms / fromMs) / Math.log(toMs / fromMs);
  return fromPx + Math.min(Math.max(fraction, 0), 1) * (toPx - fromPx);
}

/** Returns ticks at 1, 2 and 5 times each power of ten. An axis with a narrow range gets denser ticks. */
export function ticksMs({ fromMs, toMs }: LogScale): number[] {
  const multipliers = toMs / fromMs > 20 ? [1, 2, 5] : [1, 1.5, 2, 3, 5, 7];
  const ticks: number[] = [];
  for (let power = 1; power <= toMs; power *= 10) {
    for (const multiplier of multipliers)
      if (multiplier * power >= fromMs && multiplier * power <= toMs) ticks.push(multiplier * power);
  }
  return ticks;
}

export function formatDuration(ms: number): string {
  return ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`;
}
