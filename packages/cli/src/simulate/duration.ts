/** Parses and formats durations. */
import { parseDuration } from '@polder/resilience/duration/internal';
import { InvalidArgumentError } from 'commander';

const MAX_MS = 30 * 24 * 3_600_000;

/** Parses `500ms`, `30s`, `1h30m` or `1d` to milliseconds. */
export function parseDurationFlag(text: string): number {
  const ms = Math.round(parseDuration(text));
  if (ms >= 1 && ms <= MAX_MS) return ms;
  throw new InvalidArgumentError('It must be a duration from 1ms to 30d, such as 30s, 10m or 2h.');
}

/** Formats a duration in the largest unit (h, m, s or ms) that divides it evenly. */
export function formatDuration(ms: number): string {
  for (const unit of ['h', 'm', 's']) {
    const unitMs = parseDuration(`1${unit}`);
    if (ms >= unitMs && ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return `${ms}ms`;
}

/** Formats microseconds as `0.466 s`. */
export function formatSeconds(us: number): string {
  return `${(us / 1_000_000).toFixed(3)} s`;
}
