import { expect, test } from 'vitest';
import { drawGrowthChart } from './growth-chart.ts';

test('escapes the name of a protocol in the SVG', () => {
  const result = { name: '<script>&', growth: [{ members: 3, messages: 4 }] };
  const svg = drawGrowthChart([result as unknown as Parameters<typeof drawGrowthChart>[0][number]]);
  expect(svg).toContain('&lt;script&gt;&amp;');
  expect(svg).not.toContain('<script');
});
