/**
 * Formats the report of `polder plan` as tables, next to the predictions of the PBS model (Probabilistically Bounded
 * Staleness).
 */
import {
  type PlannedRequests,
  type PlannedVisibility,
  type PlanReport,
  type PlanSpec,
  STRONG_PROBE_DELAYS_US,
} from '@polder/core/protocols/internal';
import { formatCount, pluralize } from '../format-count.ts';
import { formatTable } from '../terminal.ts';
import type { PbsComparison } from './pbs-comparison.ts';

/** The minimum number of faults for a meaningful availability estimate. */
const MIN_FAULTS = 20;

export function formatPlan(spec: PlanSpec, report: PlanReport, comparison: PbsComparison): string {
  return [
    [formatHeadline(spec, report), ...formatWarnings(spec, report)].join('\n'),
    `Requests: latency in ms at the client, and how many were answered within ${spec.timeoutUs / 1_000} ms`,
    formatRequests(report),
    'Reads: how many returned the newest version, or one of the newest 2 or 3',
    formatVersions(report, comparison),
    'Writes: how many reads see a write this long after it was acknowledged',
    formatVisibility(report, comparison),
    'Cross-check: strong requests as PBS predicts them (majority quorums, no faults, no other writers), in ms',
    formatStrongLatency(report, comparison),
  ].join('\n\n');
}

function formatHeadline({ regions, requestsPerSecond }: PlanSpec, report: PlanReport): string {
  const requestCount = report.requests.reduce((sum, { region, asked }) => sum + (region === null ? asked : 0), 0);
  const faults = `${pluralize(report.memberOutages, 'outage')} of a member, ${pluralize(report.regionCuts, 'cut')} between regions`;
  return (
    `${pluralize(report.members, 'member')} in ${pluralize(regions.length, 'region')}, ${pluralize(requestCount, 'request')} at ` +
    `${requestsPerSecond}/s over ${formatCount(report.simulatedUs / 1_000_000)} simulated seconds, ${faults}; seed ${report.seed}`
  );
}

/** Warns if the plan asked for faults, but hardly any occurred. */
function formatWarnings({ faults }: PlanSpec, { memberOutages, regionCuts }: PlanReport): string[] {
  const rareFaults = [
    ...(faults.memberDownPerMillion > 0 && memberOutages < MIN_FAULTS ? ['outages'] : []),
    ...(faults.regionsCutPerMillion > 0 && regionCuts < MIN_FAULTS ? ['cuts'] : []),
  ];
  if (rareFaults.length === 0) return [];
  return [`Too few ${rareFaults.join(' and ')} to estimate the availability. Increase requests, or lower perSecond.`];
}

function formatRequests({ requests }: PlanReport): string {
  const rows = groupByLevel(requests).map(({ kind, level, region, asked, answered, latency, failures }) => [
    kind,
    level,
    region ?? 'all',
    ...(latency === null ? ['–', '–', '–', '–'] : Object.values(latency).map(formatMilliseconds)),
    formatPercent(answered / asked),
    Object.entries(failures)
      .map(([code, count]) => `${count} ${code}`)
      .join(', '),
  ]);
  return formatTable(['KIND', 'LEVEL', 'REGION', 'P50', 'P90', 'P99', 'P99.9', 'ANSWERED', 'FAILED'], rows);
}

/** Groups by kind and level. In each group, the row for all regions comes first. */
function groupByLevel(requests: readonly PlannedRequests[]): PlannedRequests[] {
  const totals = requests.filter(({ region }) => region === null);
  return totals.flatMap(({ kind, level }) => requests.filter((each) => each.kind === kind && each.level === level));
}

function formatVersions({ requests }: PlanReport, comparison: PbsComparison): string {
  const rows = requests
    .filter(({ region, kind }) => region === null && kind === 'read')
    .map(({ level, withinVersions }) => [level, ...(withinVersions ?? []).slice(0, 3).map(formatPercent)]);
  const pbsRow = ['PBS, R = W = 1, no anti-entropy', ...comparison.withinVersions.map(formatPercent)];
  return formatTable(['LEVEL', 'THE NEWEST', 'ONE OF 2', 'ONE OF 3'], [...rows, pbsRow]);
}

function formatVisibility({ visibility, probedUs }: PlanReport, comparison: PbsComparison): string {
  const delayIndexes = STRONG_PROBE_DELAYS_US.map((us) => probedUs.indexOf(us));
  const rows = visibility
    .filter(({ writer, probes }) => writer === null && probes > 0)
    .map((row) => [
      row.written,
      row.read,
      String(row.probes),
      ...delayIndexes.map((delayIndex) => formatOptionalPercent(row.seen[delayIndex])),
      formatTimeToVisibility(row, probedUs, 0.99),
    ]);
  const pbsRow = [
    'PBS',
    'R = W = 1',
    '',
    ...STRONG_PROBE_DELAYS_US.map((us) => formatOptionalPercent(comparison.visibleFraction(us))),
    '',
  ];
  const headers = STRONG_PROBE_DELAYS_US.map((us) =>
    us === 0 ? '0 MS' : us === 1_000_000 ? '1 S' : `${us / 1_000} MS`,
  );
  return formatTable(['WRITTEN', 'READ', 'TRIED', ...headers, '99 % BY'], [...rows, pbsRow]);
}

/**
 * Returns the delay after which a write stays visible to at least `fraction` of reads. The result is one of the delays
 * in `probedUs`, or null if none is long enough.
 */
export function timeToVisibilityUs(
  { seen }: PlannedVisibility,
  probedUs: readonly number[],
  fraction: number,
): number | null {
  const lastIndexBelow = seen.findLastIndex(
    (visibleFraction) => visibleFraction !== null && visibleFraction < fraction,
  );
  const firstVisibleIndex = seen.findIndex(
    (visibleFraction, index) => index > lastIndexBelow && visibleFraction !== null,
  );
  return probedUs[firstVisibleIndex] ?? null;
}

function formatTimeToVisibility(visibility: PlannedVisibility, probedUs: readonly number[], fraction: number): string {
  const us = timeToVisibilityUs(visibility, probedUs, fraction);
  return us === null ? 'later' : us === 0 ? '0 ms' : `${formatMilliseconds(us)} ms`;
}

function formatStrongLatency({ requests }: PlanReport, comparison: PbsComparison): string {
  const rows = (['read', 'write'] as const).flatMap((kind) =>
    (kind === 'read' ? comparison.strongReads : comparison.strongWrites).map(({ region, p50Us, p99Us }) => {
      const matching = requests.find((each) => each.region === region && each.kind === kind && each.level === 'strong');
      const latency = matching?.latency;
      const simulated =
        latency == null ? ['–', '–'] : [formatMilliseconds(latency.p50Us), formatMilliseconds(latency.p99Us)];
      return [
        kind,
        region,
        simulated[0] ?? '',
        formatMilliseconds(p50Us),
        simulated[1] ?? '',
        formatMilliseconds(p99Us),
      ];
    }),
  );
  return formatTable(['KIND', 'REGION', 'P50', 'PBS', 'P99', 'PBS'], rows);
}

export function formatMilliseconds(us: number): string {
  const ms = us / 1_000;
  return ms >= 100 ? ms.toFixed(0) : ms >= 10 ? ms.toFixed(1) : ms.toFixed(2);
}

function formatOptionalPercent(fraction: number | null | undefined): string {
  return fraction == null ? '–' : formatPercent(fraction);
}

/** Formats a fraction as a percentage. Above 99 % it rounds down, so that a fraction below 1 never shows as 100 %. */
export function formatPercent(fraction: number): string {
  if (fraction === 1) return '100 %';
  return `${(Math.floor(fraction * 10_000) / 100).toFixed(fraction > 0.99 ? 2 : 1)} %`;
}
