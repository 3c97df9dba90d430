import type { CampaignReport } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { formatEvidence, toEvidenceJson } from './evidence-text.ts';

function createReport(
  overrides: Partial<NonNullable<CampaignReport['evidence']>>,
  scenarioBugs: readonly string[] = [],
): CampaignReport {
  const evidence = {
    judged: ['Unique'],
    alterations: { tried: 3, noticed: 3 },
    seeds: [1, 100],
    orders: [],
    ...overrides,
  };
  const violations = scenarioBugs.map((sentence) => ({ rule: 'Checks', seed: 1, sentence, atUs: 0, ofScenario: true }));
  return { evidence, violations } as Partial<CampaignReport> as CampaignReport;
}

test('lists what was checked, but prints nothing for a report from an older version', () => {
  expect(formatEvidence(createReport({}))).toEqual(['  checked     Unique']);
  expect(formatEvidence(createReport({ judged: [] }))).toEqual(['  checked     nothing']);
  const { evidence: _, ...oldReport } = createReport({});
  expect([formatEvidence(oldReport), toEvidenceJson(oldReport)]).toEqual([[], {}]);
});

test('lists the simulation’s blind spots', () => {
  const withBlindSpots = createReport({ blindSpots: ['No deadlocks.'] });
  expect(formatEvidence(withBlindSpots).at(-1)).toBe('No deadlocks.');
  expect(toEvidenceJson(withBlindSpots)).toMatchObject({ evidence: { blindSpots: ['No deadlocks.'], doubts: [] } });
});

test('reports whether the last seeds still added coverage', () => {
  const coverageLine = (seeds: readonly number[]): string | undefined =>
    formatEvidence(createReport({ orders: seeds.map((seed, hash) => [hash, seed]) }))[1];
  expect(coverageLine([1, 1, 2, 60])).toMatch(
    /coverage +4 distinct sequences .* 25 % of them new .*, so more seeds are likely to increase coverage$/,
  );
  expect(coverageLine([1, 1, 2, 50])).toMatch(/none of them new in the last half of the seeds$/);
});

test('reports bugs in the scenario, and warns about checks that accept everything', () => {
  expect(formatEvidence(createReport({}, ['it checks nothing'])).at(-1)).toBe(
    'Seed 1 shows a bug in the scenario itself: it checks nothing',
  );
  const withWeakChecks = createReport({ alterations: { tried: 16, noticed: 0 } });
  expect(formatEvidence(withWeakChecks).at(-1)).toContain('The checks may be too weak: 16 responses were mutated');
  expect(toEvidenceJson(withWeakChecks)).toMatchObject({
    evidence: { judged: ['Unique'], doubts: [expect.any(String)], novelty: null },
  });
});

test('lists the statuses of each route, and warns if no request succeeded', () => {
  const responses = { 'POST /orders': { 401: 2, 404: 1_200 }, 'GET /': { 404: 3 } };
  expect(formatEvidence({ ...createReport({}), responses })).toEqual([
    '  responses   GET /: 3 × 404',
    '              POST /orders: 2 × 401, 1,200 × 404',
    '  checked     Unique',
    expect.stringContaining('No request succeeded'),
  ]);
});
