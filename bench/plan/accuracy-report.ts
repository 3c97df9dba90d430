/** Compares measurements of a real cluster with the predictions of `polder plan`. */

import type { PlanReport } from '@polder/core/protocols/internal';
import { quantile } from '../statistics.ts';
import { type Calibration, estimateDiskMs } from './calibration.ts';

const QUANTILES = [0.5, 0.9, 0.99] as const;

/** Samples in milliseconds. */
export interface Measurements {
  /** Latencies of strongly consistent requests, keyed by operation and member, as in `read m1`. */
  readonly strongLatencies: Map<string, number[]>;
  /** Times from the acknowledgement of a write until it was visible, by writer and reader. */
  readonly visibilityDelays: Map<string, number[]>;
}

interface Row {
  readonly what: string;
  /** The predicted 50th, 90th and 99th percentile, in milliseconds. `measured` has the same layout. */
  readonly planned: readonly number[];
  readonly measured: readonly number[];
}

interface VisibilityDelay {
  readonly writer: string;
  readonly reader: string;
  /** The median time from a write's acknowledgement until the reader sees the write. */
  readonly measuredMs: number;
  /** The interval that contains the predicted median. The plan samples visibility only at fixed times. */
  readonly plannedMs: readonly [number, number];
}

export interface AccuracyReport {
  readonly links: readonly { readonly between: string; readonly roundTripMs: number }[];
  /** The median client overhead per request. */
  readonly clientMs: number;
  /** The estimated disk latency, as [min, max]. */
  readonly diskMs: readonly [number, number];
  readonly rows: readonly Row[];
  /** The visibility delay for each pair of writer and reader. */
  readonly sightings: readonly VisibilityDelay[];
  /** The largest relative error of any row, for the median and for the 90th percentile. */
  readonly medianError: number;
  readonly p90Error: number;
  /** Number of visibility delays that fall within their predicted interval. */
  readonly sightingsWithin: number;
  /**
   * The largest relative error of any visibility delay. The error is the delay's distance from the predicted interval.
   */
  readonly sightingError: number;
}

export function compare(calibration: Calibration, measurements: Measurements, plan: PlanReport): AccuracyReport {
  const clientMs = quantile(calibration.clientOverheadMs, 0.5);
  const rows = [...measurements.strongLatencies].map(([name, samples]) => buildRow(plan, name, samples));
  const visibilityDelays = [...measurements.visibilityDelays].map(([name, samples]) =>
    buildVisibilityDelay(plan, name, samples),
  );
  const maxError = (index: number): number => Math.max(...rows.map((row) => Math.abs(relativeError(row, index))));
  return {
    links: [...calibration.linkLatenciesMs].map(([between, samples]) => ({
      between,
      roundTripMs: quantile(samples, 0.5) - clientMs,
    })),
    clientMs,
    diskMs: estimateDiskMs(calibration),
    rows,
    sightings: visibilityDelays,
    medianError: maxError(0),
    p90Error: maxError(1),
    sightingsWithin: visibilityDelays.filter((delay) => distanceFromInterval(delay) === 0).length,
    sightingError: Math.max(...visibilityDelays.map(distanceFromInterval)),
  };
}

function buildRow({ requests }: PlanReport, name: string, samples: readonly number[]): Row {
  const [kind, region] = name.split(' ');
  const prediction = requests.find((each) => each.region === region && each.kind === kind && each.level === 'strong');
  if (prediction?.latency == null) throw new Error(`the plan has no strong ${name}`);
  const { p50Us, p90Us, p99Us } = prediction.latency;
  return {
    what: `strong ${kind} at ${region}`,
    planned: [p50Us, p90Us, p99Us].map((us) => us / 1_000),
    measured: QUANTILES.map((fraction) => quantile(samples, fraction)),
  };
}

function buildVisibilityDelay(
  { visibility, probedUs }: PlanReport,
  name: string,
  samples: readonly number[],
): VisibilityDelay {
  const [writer = '', reader = ''] = name.split(' ');
  const prediction = visibility.find(
    (each) =>
      each.written === 'eventual' && each.read === 'eventual' && each.writer === writer && each.reader === reader,
  );
  const medianProbeIndex = prediction?.seen.findIndex((share) => (share ?? 0) >= 0.5) ?? -1;
  const probeTimeMs = (index: number): number => (probedUs[index] ?? Number.POSITIVE_INFINITY) / 1_000;
  return {
    writer,
    reader,
    measuredMs: quantile(samples, 0.5),
    plannedMs: [medianProbeIndex > 0 ? probeTimeMs(medianProbeIndex - 1) : 0, probeTimeMs(medianProbeIndex)],
  };
}

function distanceFromInterval({ measuredMs, plannedMs: [from, to] }: VisibilityDelay): number {
  return Math.max(0, from - measuredMs, measuredMs - to) / measuredMs;
}

function relativeError({ planned, measured }: Row, index: number): number {
  return (planned[index] ?? 0) / (measured[index] ?? 1) - 1;
}

export function formatAccuracy(report: AccuracyReport): string {
  const formatMs = (value: number): string => value.toFixed(1).padStart(7);
  const links = report.links.map(({ between, roundTripMs }) => `${between} ${roundTripMs.toFixed(1)}`).join(', ');
  const [minDiskMs, maxDiskMs] = report.diskMs;
  const lines = [
    'predicted and measured latencies of three members on loopback, in ms',
    `  calibration: round trips ${links}; client ${report.clientMs.toFixed(1)}; disk ${minDiskMs.toFixed(1)} to ${maxDiskMs.toFixed(1)}`,
    '                         p50 plan    real   error   p90 plan    real   error   p99 plan    real',
  ];
  for (const row of report.rows) {
    const cells = QUANTILES.map((_, i) => {
      const error = i < 2 ? `${(100 * relativeError(row, i)).toFixed(1)} %`.padStart(8) : '';
      return `${formatMs(row.planned[i] ?? 0)} ${formatMs(row.measured[i] ?? 0)}${error}`;
    });
    lines.push(`  ${row.what.padEnd(22)} ${cells.join('    ')}`);
  }
  for (const { writer, reader, measuredMs, plannedMs } of report.sightings) {
    const [from, to] = plannedMs;
    const predictionText = `plan between ${from} and ${to}`;
    lines.push(
      `  half of ${writer}'s eventual writes are seen at ${reader}: ${predictionText}, real ${measuredMs.toFixed(1)}`,
    );
  }
  const errors = [report.medianError, report.p90Error, report.sightingError];
  const [median, p90, visibilityError] = errors.map((error) => `${(100 * error).toFixed(1)} %`);
  const visibilitySummary = `${report.sightingsWithin} of ${report.sightings.length} visibility delays as predicted, the others at most ${visibilityError} off`;
  lines.push(`  max error at p50 ${median}, at p90 ${p90}; ${visibilitySummary}`);
  return lines.join('\n');
}
