/** A nonlinear time axis that keeps events apart, even if they happen in quick succession. */

import type { ChartClock } from '@polder/core/clocks/internal';

/**
 * The maximum distance between consecutive events, in axis units (steps). Below this cap, the distance grows
 * logarithmically with the elapsed time.
 */
const MAX_GAP_STEPS = 4;
/** The margin on each side of a highlighted event. */
const MARGIN_STEPS = 3.6;

export class Axis {
  readonly clock: ChartClock;
  readonly length: number;

  /** `highlightedUs` lists the times of the events that get a margin. */
  constructor(timesUs: readonly number[], highlightedUs: readonly number[] = []) {
    const highlighted = new Set(highlightedUs);
    const times = [...new Set(timesUs)].sort((a, b) => a - b);
    const gaps = times.slice(1).map((each, i) => each - (times[i] as number));
    const medianGap = Math.max(1, gaps.toSorted((a, b) => a - b)[gaps.length >> 1] ?? 1);
    let x = 0.5;
    const xs = times.map((each, i) => {
      const margins = Number(highlighted.has(each)) + Number(i > 0 && highlighted.has(times[i - 1] as number));
      x += margins * MARGIN_STEPS;
      if (i > 0) x += Math.min(MAX_GAP_STEPS, 1 + Math.log2(1 + (gaps[i - 1] as number) / medianGap) / 2);
      return x;
    });
    this.clock = { xs, timesUs: times };
    this.length = x + 1 + MARGIN_STEPS;
  }

  /** Returns the x coordinate of a time, interpolating between events. */
  xAt(atUs: number): number {
    return interpolate(this.clock.timesUs, this.clock.xs, atUs);
  }
}

/** Returns the time at an x coordinate. */
export function timeAt({ xs, timesUs }: ChartClock, x: number): number {
  return interpolate(xs, timesUs, x);
}

/** Maps `value` from one ascending list to the other, by linear interpolation. */
function interpolate(from: readonly number[], to: readonly number[], value: number): number {
  let [low, high] = [0, from.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((from[middle] as number) <= value) low = middle + 1;
    else high = middle;
  }
  const [a, b] = [from[low - 1], from[low]];
  if (a === undefined) return to[0] ?? 0;
  if (b === undefined) return to.at(-1) ?? 0;
  const [start, end] = [to[low - 1] as number, to[low] as number];
  return start + ((value - a) / (b - a)) * (end - start);
}
