/**
 * Reproduces Figure 16 of "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout, extended
 * version, §9.3) with Polder's Raft and simulator: the downtime of five servers after a leader crash, by election
 * timeout.
 *
 * The setup follows the paper. Each curve has 1,000 trials (100 for a fixed timeout), and pre-vote is off. The
 * heartbeat interval is half the minimum timeout. After a heartbeat has reached all followers simultaneously, the
 * leader crashes at a random point in the interval. Two of the four survivors have shorter logs and cannot be elected.
 * The broadcast time of about 15 ms, which the paper ascribes to storage (§5.6), is modelled as latency of election
 * messages. Heartbeats need no disk write, so they stay fast.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { RAFT_RULES } from '@polder/core/internal';
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { type CumulativeChart, drawCumulativeChart, type Line, type Panel } from './charts/cumulative-chart.ts';
import {
  type Downtimes,
  estimateBroadcastMs,
  type LatencyRange,
  measureDowntimes,
  type TrialOptions,
  toNetworkConditions,
} from './election-trials.ts';

interface TimeoutRange {
  readonly fromMs: number;
  readonly toMs: number;
  /** The result reported in the paper, if any. */
  readonly published: string;
}

const TOP_PANEL_RANGES: readonly TimeoutRange[] = [
  { fromMs: 150, toMs: 150, published: 'over 10 s' },
  { fromMs: 150, toMs: 151, published: '' },
  { fromMs: 150, toMs: 155, published: 'median 287 ms' },
  { fromMs: 150, toMs: 175, published: '' },
  { fromMs: 150, toMs: 200, published: 'worst 513 ms' },
  { fromMs: 150, toMs: 300, published: '' },
];
const BOTTOM_PANEL_RANGES: readonly TimeoutRange[] = [
  { fromMs: 12, toMs: 24, published: 'mean 35 ms, worst 152 ms' },
  { fromMs: 25, toMs: 50, published: '' },
  { fromMs: 50, toMs: 100, published: '' },
  { fromMs: 100, toMs: 200, published: '' },
  { fromMs: 150, toMs: 300, published: '' },
];

const TRIALS = 1_000;
const LIMIT_US = 10_000_000;
/** Models slow disks as message latency. The range is wide, because the disks are not all slow at the same time. */
const PAPER_LATENCY: LatencyRange = { minLatencyUs: 100, maxLatencyUs: 10_200 };
const PAPER_NETWORK = toNetworkConditions(PAPER_LATENCY);
const FIGURES = new URL('../docs/figures/', import.meta.url);

export interface Summary {
  readonly name: string;
  readonly published: string;
  readonly trials: number;
  /** Null if more than half of the trials are unfinished. */
  readonly medianMs: number | null;
  /** Mean of the trials that finished. */
  readonly meanMs: number;
  readonly p99Ms: number | null;
  readonly worstMs: number | null;
  /** Number of trials that elected no leader within the time limit. */
  readonly unfinished: number;
  /** Number of trials that were rerun because an election timeout expired before the crash. */
  readonly repeated: number;
}

interface Measurement {
  readonly line: Line;
  readonly summary: Summary;
}

export interface ElectionsReport {
  readonly broadcastMs: number;
  /** The results with the paper's setup, one per timeout range. */
  readonly figure: readonly Summary[];
  /** Variants of `figure`: with heartbeats as slow as votes, and with pre-vote (Polder's default). */
  readonly slowHeartbeats: readonly Summary[];
  readonly preVote: readonly Summary[];
  /** The results with Polder's default timeouts. */
  readonly defaults: readonly Summary[];
  readonly seconds: number;
}

/** Writes `docs/figures/figure-16.svg` and `docs/figures/default-elections.svg`. */
export function benchElections(progress: (line: string) => void): ElectionsReport {
  const startMs = performance.now();
  const measureVariant = (name: string, options: Partial<TrialOptions>): Measurement[] => {
    return [...TOP_PANEL_RANGES, ...BOTTOM_PANEL_RANGES.slice(0, -1)].map((range) => {
      progress(`${name}: ${range.fromMs}–${range.toMs} ms`);
      return measureRange(range, options);
    });
  };
  const figure = measureVariant('as in the paper', {});
  const slowHeartbeats = measureVariant('slow heartbeats', { hasSlowHeartbeats: true });
  const preVote = measureVariant('with pre-vote', { rules: RAFT_RULES });
  progress('default timeouts');
  const defaults = measureDefaults();
  mkdirSync(FIGURES, { recursive: true });
  writeFileSync(
    new URL('figure-16.svg', FIGURES),
    drawCumulativeChart(buildFigureChart(figure.map(({ line }) => line))),
  );
  writeFileSync(
    new URL('default-elections.svg', FIGURES),
    drawCumulativeChart(buildDefaultsChart(defaults.map(({ line }) => line))),
  );
  const toSummaries = (measurements: readonly Measurement[]): Summary[] => measurements.map(({ summary }) => summary);
  return {
    broadcastMs: estimateBroadcastMs(PAPER_LATENCY),
    figure: toSummaries(figure),
    slowHeartbeats: toSummaries(slowHeartbeats),
    preVote: toSummaries(preVote),
    defaults: toSummaries(defaults),
    seconds: (performance.now() - startMs) / 1_000,
  };
}

function measureRange({ fromMs, toMs, published }: TimeoutRange, options: Partial<TrialOptions>): Measurement {
  const trials = fromMs === toMs ? TRIALS / 10 : TRIALS;
  const timing = {
    electionTimeoutUs: fromMs * 1_000,
    electionSpreadUs: (toMs - fromMs) * 1_000,
    heartbeatUs: fromMs * 500,
  };
  return measure(`${fromMs}–${toMs} ms`, published, {
    seed: 16,
    trials,
    timing,
    // `asksFirst` controls pre-vote, which the paper does not use.
    rules: { ...RAFT_RULES, asksFirst: () => false },
    network: PAPER_NETWORK,
    hasSlowHeartbeats: false,
    hasUnequalLogs: true,
    limitUs: LIMIT_US,
    ...options,
  });
}

function measureDefaults(): Measurement[] {
  // Polder's defaults: a timeout of 1 to 2 s, a heartbeat every 100 ms, and pre-vote.
  const timing = { heartbeatUs: 100_000 };
  const base = { seed: 17, trials: TRIALS, timing, rules: RAFT_RULES, hasSlowHeartbeats: true, limitUs: 60_000_000 };
  const lossy = { ...NORMAL_NETWORK, lossPerMillion: 50_000 };
  return [
    measure('quiet network', '', { ...base, network: NORMAL_NETWORK, hasUnequalLogs: false }),
    measure('5 % of messages lost', '', { ...base, network: lossy, hasUnequalLogs: false }),
    measure('slow network', '', { ...base, network: PAPER_NETWORK, hasUnequalLogs: false }),
    measure('slow, two logs behind', '', { ...base, network: PAPER_NETWORK, hasUnequalLogs: true }),
  ];
}

function measure(name: string, published: string, options: TrialOptions): Measurement {
  const { trials } = options;
  const { durationsMs, unfinished, repeated }: Downtimes = measureDowntimes(options);
  const quantileMs = (fraction: number): number | null => durationsMs[Math.ceil(fraction * trials) - 1] ?? null;
  const meanMs = durationsMs.reduce((sum, each) => sum + each, 0) / durationsMs.length;
  const quantiles = { medianMs: quantileMs(0.5), meanMs, p99Ms: quantileMs(0.99), worstMs: quantileMs(1) };
  return {
    line: { name, durationsMs, trials },
    summary: { name, published, trials, ...quantiles, unfinished, repeated },
  };
}

function buildFigureChart(lines: readonly Line[]): CumulativeChart {
  const createPanel = (
    title: string,
    panelLines: readonly Line[],
    rest: Pick<Panel, 'referencePoints' | 'fromMs' | 'toMs'>,
  ): Panel => ({
    title,
    lines: panelLines,
    ...rest,
  });
  const top = lines.slice(0, TOP_PANEL_RANGES.length);
  return {
    title: 'Time without a leader after the leader crashed',
    subtitle:
      'Five servers, 1,000 trials per line (100 for 150–150 ms); cumulative share of trials that elected a new leader.',
    description:
      'The Raft paper’s Figure 16 from Polder’s simulator: the more random the timeouts, the sooner a leader is elected.',
    panels: [
      createPanel('More randomness: fewer split votes', top, {
        fromMs: 70,
        toMs: 10_000,
        referencePoints: [
          { ms: 10_000, fraction: 0, text: 'paper: over 10 s', lineIndex: 0, labelPosition: 'left' },
          { ms: 287, fraction: 0.5, text: 'paper: median 287 ms', lineIndex: 2, labelPosition: 'right, lower' },
          { ms: 513, fraction: 1, text: 'paper: worst 513 ms', lineIndex: 4, labelPosition: 'above' },
        ],
      }),
      createPanel(
        'Shorter timeouts: faster elections, until latency dominates',
        [...lines.slice(TOP_PANEL_RANGES.length), ...top.slice(-1)],
        {
          fromMs: 8,
          toMs: 1_000,
          referencePoints: [
            { ms: 152, fraction: 1, text: 'paper: worst 152 ms', lineIndex: 0, labelPosition: 'above' },
            { ms: 35, fraction: 0, text: 'paper: mean 35 ms', lineIndex: 0, labelPosition: 'below' },
          ],
        },
      ),
    ],
    source:
      'Lines: npm run bench -- figure-16; a dot is the worst trial. Diamonds: Figure 16 of Ongaro and Ousterhout’s paper.',
  };
}

function buildDefaultsChart(lines: readonly Line[]): CumulativeChart {
  return {
    title: 'Polder’s default timeouts: time without a leader after a crash',
    subtitle: 'Five members, timeouts of 1 to 2 s, a heartbeat every 100 ms, pre-vote; 1,000 crashes per line.',
    description:
      'With a quiet network, with lost messages, with slow messages, and with members whose logs are behind.',
    panels: [
      {
        title: 'Cumulative share of trials that elected a new leader',
        lines,
        referencePoints: [],
        fromMs: 800,
        toMs: 5_000,
      },
    ],
    source: 'npm run bench -- figure-16; a dot is the worst crash. Slow: a broadcast and its answers take 15 ms.',
  };
}

export function formatElections(report: ElectionsReport): string {
  const formatMs = (ms: number | null): string => (ms === null ? '> 10 s' : `${Math.round(ms)} ms`);
  const formatRow = (cells: readonly string[]): string =>
    `  ${cells.map((cell, i) => (i === 0 ? cell.padEnd(24) : cell.padStart(10))).join('')}`;
  const formatSummary = ({ name, medianMs, meanMs, worstMs, unfinished, trials, published }: Summary): string => {
    const mean = unfinished === 0 ? formatMs(meanMs) : '';
    const remarks = [
      ...(unfinished === 0 ? [] : [`${unfinished} of ${trials} over 10 s`]),
      ...(published === '' ? [] : [`paper: ${published}`]),
    ];
    return `${formatRow([name, formatMs(medianMs), mean, formatMs(worstMs)])}   ${remarks.join('; ')}`.trimEnd();
  };
  const variantRows = report.figure.map(({ name, medianMs, worstMs }, i) => {
    const [slow, preVote] = [report.slowHeartbeats[i], report.preVote[i]];
    const toCells = (summary: { medianMs: number | null; worstMs: number | null } | undefined): string[] =>
      summary === undefined ? [] : [formatMs(summary.medianMs), formatMs(summary.worstMs)];
    return formatRow([name, ...toCells({ medianMs, worstMs }), ...toCells(slow), ...toCells(preVote)]);
  });
  return [
    `Figure 16 of the Raft paper: five servers, broadcast time ${report.broadcastMs.toFixed(1)} ms (${report.seconds.toFixed(0)} s)`,
    formatRow(['election timeouts', 'median', 'mean', 'worst']),
    ...report.figure.map(formatSummary),
    '',
    'Median and worst of two variants: heartbeats as slow as votes, and pre-vote (Polder’s default)',
    formatRow(['election timeouts', 'figure', '', 'slow', '', 'pre-vote', '']),
    ...variantRows,
    '',
    'Polder’s default timeouts (1 to 2 s, heartbeat 100 ms, pre-vote): time without a leader after a crash',
    formatRow(['', 'median', 'p99', 'worst']),
    ...report.defaults.map(({ name, medianMs, p99Ms, worstMs }) =>
      formatRow([name, ...[medianMs, p99Ms, worstMs].map(formatMs)]),
    ),
    `Trials rerun because a timeout expired before the crash: ${report.figure.reduce((sum, { repeated }) => sum + repeated, 0)}`,
  ].join('\n');
}
