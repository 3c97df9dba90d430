/** Formats what a campaign has checked and covered, and any defects of the scenario itself. */
import { type CampaignReport, doubts, noveltyOf } from '@polder/core/simulation';
import { grouped } from '../duration.ts';

const MAX_ROUTES_SHOWN = 20;

export function evidenceLines(report: CampaignReport): readonly string[] {
  const flaws = report.violations.filter(({ ofScenario }) => ofScenario);
  return [
    ...responseLines(report),
    ...(report.evidence === undefined ? [] : [row('checked', report.evidence.judged.join('; ') || 'nothing')]),
    ...noveltyLines(report),
    ...(report.evidence?.blindSpots ?? []),
    ...doubts(report),
    ...flaws.map(({ seed, sentence }) => `Seed ${seed} shows a bug in the scenario itself: ${sentence}`),
  ];
}

/** Summarizes the evidence for `--json`. */
export function evidenceJson(report: CampaignReport): { readonly evidence?: object } {
  if (report.evidence === undefined) return {};
  const { judged, alterations, blindSpots } = report.evidence;
  return { evidence: { judged, alterations, blindSpots, doubts: doubts(report), novelty: noveltyOf(report) } };
}

function responseLines({ responses = {} }: CampaignReport): readonly string[] {
  const routes = Object.keys(responses).sort();
  const lines = routes.slice(0, MAX_ROUTES_SHOWN).map((route) => {
    const counts = Object.entries(responses[route] ?? {}).map(([status, count]) => `${grouped(count)} × ${status}`);
    return `${route}: ${counts.join(', ')}`;
  });
  if (routes.length > lines.length) lines.push(`and ${routes.length - lines.length} more routes; --json has all`);
  return lines.map((line, at) => row(at === 0 ? 'responses' : '', line));
}

function noveltyLines(report: CampaignReport): readonly string[] {
  const novelty = noveltyOf(report);
  if (novelty === null) return [];
  const percent = Math.ceil(novelty.newInLastHalf * 100);
  const late =
    percent === 0
      ? 'none of them new in the last half of the seeds'
      : `${percent} % of them new in the last half of the seeds, so more seeds will show more`;
  return [row('coverage', `${grouped(novelty.orders)} distinct sequences of four events at a member, ${late}`)];
}

function row(name: string, text: string): string {
  return `  ${name.padEnd(12)}${text}`;
}
