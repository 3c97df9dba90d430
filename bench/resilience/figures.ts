/**
 * `npm run figures`: simulates client fleets and service outages, and compares the semantics of the resilience
 * libraries. Writes the results to fleet.svg and to the marked sections of README.md in this directory. Run `npm run
 * build` first.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import {
  BROWNOUT,
  type ContentionJitter,
  type FleetPolicies,
  type FleetSample,
  simulateContention,
  simulateFleet,
} from '@polder/resilience/fleet/internal';
import { compareSemantics, formatSemantics } from '../semantics/run.ts';
import { type Chart, drawCharts } from './chart.ts';
import { formatOutages, measureOutages } from './outages.ts';

const CHART_PATH = fileURLToPath(new URL('fleet.svg', import.meta.url));
const README_PATH = fileURLToPath(new URL('README.md', import.meta.url));

const BASE_POLICIES: FleetPolicies = {
  maxRetries: 3,
  jitter: 'full',
  budgetRatio: null,
  breaker: false,
  adaptiveLimit: false,
  throttle: false,
};

const FLEETS: Readonly<Record<string, Partial<FleetPolicies>>> = {
  'no retries': { maxRetries: 0 },
  'retries without jitter': { jitter: 'none' },
  'retries with full jitter': {},
  'retries within a budget of 10 %': { budgetRatio: 0.1 },
  'retries behind a breaker': { breaker: true },
  'retries behind an adaptive limit': { adaptiveLimit: true },
};

const JITTERS: readonly (readonly [ContentionJitter, string])[] = [
  ['none', 'none'],
  ['tenth', 'up to a tenth more'],
  ['equal', 'equal'],
  ['full', 'full (the default)'],
  ['decorrelated', 'decorrelated'],
];

function buildFleetChart(
  title: string,
  policies: Partial<FleetPolicies>,
): { chart: Chart; samples: readonly FleetSample[] } {
  const samples = simulateFleet({ ...BROWNOUT, policies: { ...BASE_POLICIES, ...policies } });
  const seconds = samples.map((sample) => sample.atMs / 1_000);
  const buildLine = (name: string, color: string, metric: 'load' | 'goodput') => ({
    name,
    color,
    points: samples.map((sample, index) => ({ x: seconds[index] ?? 0, y: sample[metric] })),
  });
  const { fromMs, toMs } = BROWNOUT.brownout;
  const chart: Chart = {
    title,
    xLabel: 'seconds',
    yLabel: 'per second',
    maxX: BROWNOUT.untilMs / 1_000,
    maxY: 3_500,
    band: { from: fromMs / 1_000, to: toMs / 1_000, label: 'brown-out' },
    lines: [buildLine('load', '#d9822b', 'load'), buildLine('goodput', '#2b7fd9', 'goodput')],
  };
  return { chart, samples };
}

function formatFleetTable(fleets: readonly (readonly [string, readonly FleetSample[]])[]): string {
  const timeWindows = [
    ['before', 0, 10_000],
    ['brown-out', 10_000, 20_000],
    ['ten seconds after', 20_000, 30_000],
    ['the last ten seconds', 50_000, 60_000],
  ] as const;
  const header = `| load / goodput per second | ${timeWindows.map(([name]) => name).join(' | ')} |`;
  const rows = fleets.map(([name, samples]) => {
    const cells = timeWindows.map(
      ([, from, to]) => `${formatMean(samples, 'load', from, to)} / ${formatMean(samples, 'goodput', from, to)}`,
    );
    return `| ${name} | ${cells.join(' | ')} |`;
  });
  return [header, `|---|${timeWindows.map(() => '---:|').join('')}`, ...rows].join('\n');
}

function formatMean(samples: readonly FleetSample[], metric: 'load' | 'goodput', fromMs: number, toMs: number): string {
  const samplesInRange = samples.filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs);
  const sum = samplesInRange.reduce((total, sample) => total + sample[metric], 0);
  return Math.round(sum / samplesInRange.length).toLocaleString('en');
}

function formatContentionTable(): string {
  const rows = JITTERS.map(([jitter, name]) => {
    const runs = Array.from({ length: 25 }, (_, seed) => simulateContention(100, jitter, seed + 1));
    const seconds = median(runs.map((run) => run.completionMs)) / 1_000;
    return `| ${name} | ${seconds.toFixed(1)} s | ${median(runs.map((run) => run.calls)).toLocaleString('en')} |`;
  });
  return ['| jitter | completion time | write attempts |', '|---|---:|---:|', ...rows].join('\n');
}

function median(values: readonly number[]): number {
  return values.toSorted((left, right) => left - right)[values.length >> 1] ?? Number.NaN;
}

/** Replaces the text between `<!-- name -->` and `<!-- /name -->`. */
function replaceSection(page: string, name: string, content: string): string {
  const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`];
  const [start, end] = [page.indexOf(open), page.indexOf(close)];
  if (start === -1 || end < start) throw new Error(`${README_PATH} has no section markers for ${name}`);
  return `${page.slice(0, start + open.length)}\n${content}\n${page.slice(end)}`;
}

const fleets = Object.entries(FLEETS).map(([title, policies]) => ({ title, ...buildFleetChart(title, policies) }));
const charts = fleets.map(({ chart }) => chart);
writeFileSync(CHART_PATH, drawCharts(charts, 2));
let page = readFileSync(README_PATH, 'utf8');
page = replaceSection(page, 'fleet', formatFleetTable(fleets.map(({ title, samples }) => [title, samples])));
page = replaceSection(page, 'contention', formatContentionTable());
page = replaceSection(page, 'outages', formatOutages(await measureOutages()));
console.error('fleet charts written; comparing the libraries takes about 30 s');
page = replaceSection(page, 'semantics', formatSemantics(await compareSemantics()));
writeFileSync(README_PATH, page);
