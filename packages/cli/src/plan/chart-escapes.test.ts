import type { PlanReport } from '@polder/core/protocols/internal';
import { expect, test } from 'vitest';
import { drawPlanChart } from './plan-chart.ts';

test('escapes the name of a region in the SVG', () => {
  const reads = { kind: 'read', level: 'strong', latency: { p50Us: 1_000, p99Us: 2_000 }, withinVersions: [1] };
  const requests = [null, '<script>&'].map((region) => ({ ...reads, region }));
  const svg = drawPlanChart({ requests, visibility: [], probedUs: [0] } as unknown as PlanReport);
  expect(svg).toContain('&lt;script&gt;&amp;');
  expect(svg).not.toContain('<script');
});
