/**
 * Formats the evidence that a hunt gathered: which properties it checked, how much it covered, and any defects in the
 * scenario itself.
 */
import { type CampaignReport, measureCoverageGrowth, vacuityWarnings } from '@polder/core/simulation';
import { formatCount } from '../../format-count.ts';

const MAX_ROUTES_SHOWN = 20;

export function formatEvidence(report: CampaignReport): readonly string[] {
  const scenarioBugs = report.violations.filter(({ ofScenario }) => ofScenario);
  return [
    ...formatResponses(report),
    ...(report.evidence === undefined ? [] : [formatRow('checked', report.evidence.judged.join('; ') || 'nothing')]),
    ...formatCoverageGrowth(report),
    ...(report.evidence?.blindSpots ?? []),
    ...vacuityWarnings(report),
    ...scenarioBugs.map(({ seed, sentence }) => `Seed ${seed} shows a bug in the scenario itself: ${sentence}`),
  ];
}

/** Summarizes the evidence for `--json`. */
export function toEvidenceJson(report: CampaignReport): { readonly evidence?: object } {
  if (report.evidence === undefined) return {};
  const { judged, alterations, blindSpots } = report.evidence;
  return {
    evidence: {
      judged,
      alterations,
      blindSpots,
      doubts: vacuityWarnings(report),
      novelty: measureCoverageGrowth(report),
    },
  };
}

function formatResponses({ responses = {} }: CampaignReport): readonly string[] {
  const routes = Object.keys(responses).sort();
  const lines = routes.slice(0, MAX_ROUTES_SHOWN).map((route) => {
    const counts = Object.entries(responses[route] ?? {}).map(([status, count]) => `${formatCount(count)} × ${status}`);
    return `${route}: ${counts.join(', ')}`;
  });
  if (routes.length > lines.length)
    lines.push(`and ${routes.length - lines.length} more routes; --json lists them all`);
  return lines.map((line, index) => formatRow(index === 0 ? 'responses' : '', line));
}

function formatCoverageGrowth(report: CampaignReport): readonly string[] {
  const growth = measureCoverageGrowth(report);
  if (growth === null) return [];
  const percent = Math.ceil(growth.newInLastHalf * 100);
  const trend =
    percent === 0
      ? 'none of them new in the last half of the seeds'
      : `${percent} % of them new in the last half of the seeds, so more seeds are likely to increase coverage`;
  return [
    formatRow(
      'coverage',
      `${formatCount(growth.orders)} distinct sequences of four events (each within one member), ${trend}`,
    ),
  ];
}

function formatRow(name: string, text: string): string {
  return `  ${name.padEnd(12)}${text}`;
}
