/** Formats a plan's report as tables. */
import {
  LANDMARKS_US,
  type PlannedRequests,
  type PlannedVisibility,
  type PlanReport,
  type PlanSpec,
} from '@polder/core/simulation';
import { grouped, plural } from '../simulate/duration.ts';
import { formatTable } from '../terminal.ts';
import type { PbsComparison } from './pbs-comparison.ts';

/** With fewer faults, the availability is not meaningful. */
const MIN_FAULTS = 20;

export function planText(spec: PlanSpec, report: PlanReport, comparison: PbsComparison): string {
  return [
    [formatHeadline(spec, report), ...formatWarnings(spec, report)].join('\n'),
    `Requests: latency in ms at the client, and how many were answered within ${spec.timeoutUs / 1_000} ms`,
    requestsTable(report),
    'Reads: how many returned the newest version, or one of the newest 2 or 3',
    versionsTable(report, comparison),
    'Writes: how many reads see a write this long after it was acknowledged',
    visibilityTable(report, comparison),
    'Second opinion: strong requests as PBS predicts them (majority quorums, no faults, no other writers), in ms',
    strongTable(report, comparison),
  ].join('\n\n');
}

function formatHeadline({ regions, requestsPerSecond }: PlanSpec, report: PlanReport): string {
  const requests = report.requests.reduce((sum, { region, asked }) => sum + (region === null ? asked : 0), 0);
  const faults = `${plural(report.memberOutages, 'outage')} of a member, ${plural(report.regionCuts, 'cut')} between regions`;
  return (
    `${plural(report.members, 'member')} in ${plural(regions.length, 'region')}, ${plural(requests, 'request')} at ` +
    `${requestsPerSecond}/s over ${grouped(report.simulatedUs / 1_000_000)} simulated seconds, ${faults}; seed ${report.seed}`
  );
}

/** Warns if the plan asked for faults, but hardly any occurred. */
function formatWarnings({ faults }: PlanSpec, { memberOutages, regionCuts }: PlanReport): string[] {
  const few = [
    ...(faults.memberDownPerMillion > 0 && memberOutages < MIN_FAULTS ? ['outages'] : []),
    ...(faults.regionsCutPerMillion > 0 && regionCuts < MIN_FAULTS ? ['cuts'] : []),
  ];
  if (few.length === 0) return [];
  return [`Too few ${few.join(' and ')} to estimate the availability. Increase requests, or lower perSecond.`];
}

function requestsTable({ requests }: PlanReport): string {
  const rows = groupByLevel(requests).map(({ kind, level, region, asked, answered, latency, failures }) => [
    kind,
    level,
    region ?? 'all',
    ...(latency === null ? ['–', '–', '–', '–'] : Object.values(latency).map(formatMilliseconds)),
    percent(answered / asked),
    Object.entries(failures)
      .map(([code, count]) => `${count} ${code}`)
      .join(', '),
  ]);
  return formatTable(['KIND', 'LEVEL', 'REGION', 'P50', 'P90', 'P99', 'P99.9', 'ANSWERED', 'FAILED'], rows);
}

/** Groups by kind and level. In each group, the row for all regions comes first. */
function groupByLevel(requests: readonly PlannedRequests[]): PlannedRequests[] {
  const all = requests.filter(({ region }) => region === null);
  return all.flatMap(({ kind, level }) => requests.filter((each) => each.kind === kind && each.level === level));
}

function versionsTable({ requests }: PlanReport, comparison: PbsComparison): string {
  const rows = requests
    .filter(({ region, kind }) => region === null && kind === 'read')
    .map(({ level, withinVersions }) => [level, ...(withinVersions ?? []).slice(0, 3).map(percent)]);
  const pbsRow = ['PBS, R = W = 1, nothing spreads', ...comparison.withinVersions.map(percent)];
  return formatTable(['LEVEL', 'THE NEWEST', 'ONE OF 2', 'ONE OF 3'], [...rows, pbsRow]);
}

function visibilityTable({ visibility, probedUs }: PlanReport, comparison: PbsComparison): string {
  const steps = LANDMARKS_US.map((us) => probedUs.indexOf(us));
  const rows = visibility
    .filter(({ writer, probes }) => writer === null && probes > 0)
    .map((each) => [
      each.written,
      each.read,
      String(each.probes),
      ...steps.map((step) => formatShare(each.seen[step])),
      formatSeenBy(each, probedUs, 0.99),
    ]);
  const pbsRow = ['PBS', 'R = W = 1', '', ...LANDMARKS_US.map((us) => formatShare(comparison.seen(us))), ''];
  const heads = LANDMARKS_US.map((us) => (us === 0 ? 'AT ONCE' : us === 1_000_000 ? '1 S' : `${us / 1_000} MS`));
  return formatTable(['WRITTEN', 'READ', 'TRIED', ...heads, '99 % BY'], [...rows, pbsRow]);
}

/** Returns the first probed time after which at least this fraction of reads sees the write. */
export function seenByUs({ seen }: PlannedVisibility, probedUs: readonly number[], fraction: number): number | null {
  const missed = seen.findLastIndex((formatShare) => formatShare !== null && formatShare < fraction);
  const next = seen.findIndex((formatShare, step) => step > missed && formatShare !== null);
  return probedUs[next] ?? null;
}

function formatSeenBy(visibility: PlannedVisibility, probedUs: readonly number[], fraction: number): string {
  const us = seenByUs(visibility, probedUs, fraction);
  return us === null ? 'later' : us === 0 ? 'at once' : `${formatMilliseconds(us)} ms`;
}

function strongTable({ requests }: PlanReport, comparison: PbsComparison): string {
  const rows = (['read', 'write'] as const).flatMap((kind) =>
    (kind === 'read' ? comparison.strongReads : comparison.strongWrites).map(({ region, p50Us, p99Us }) => {
      const planned = requests.find((each) => each.region === region && each.kind === kind && each.level === 'strong');
      const latency = planned?.latency;
      const ours =
        latency == null ? ['–', '–'] : [formatMilliseconds(latency.p50Us), formatMilliseconds(latency.p99Us)];
      return [kind, region, ours[0] ?? '', formatMilliseconds(p50Us), ours[1] ?? '', formatMilliseconds(p99Us)];
    }),
  );
  return formatTable(['KIND', 'REGION', 'P50', 'PBS', 'P99', 'PBS'], rows);
}

export function formatMilliseconds(us: number): string {
  const ms = us / 1_000;
  return ms >= 100 ? ms.toFixed(0) : ms >= 10 ? ms.toFixed(1) : ms.toFixed(2);
}

function formatShare(fraction: number | null | undefined): string {
  return fraction == null ? '–' : percent(fraction);
}

/** Formats a fraction as a percentage. Rounds down, so that only 1 becomes 100 %. */
export function percent(fraction: number): string {
  if (fraction === 1) return '100 %';
  return `${(Math.floor(fraction * 10_000) / 100).toFixed(fraction > 0.99 ? 2 : 1)} %`;
}
