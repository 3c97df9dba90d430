/** Formats the results of a campaign (a search over many seeds), as text and as JSON. */
import {
  type CampaignReport,
  type FoundViolation,
  findUnfiredFaultSources,
  unreachedConditions,
} from '@polder/core/simulation';
import { describeViolation } from '@polder/core/simulation/internal';
import { isMostlySkipped } from '@polder/testing/internal';
import { formatCount, pluralize } from '../../format-count.ts';
import { formatCounters, formatFaultCounts, getFaultLabel } from '../labels.ts';
import { drawRun, formatFrames } from '../picture.ts';
import { formatEvidence, toEvidenceJson } from './evidence-text.ts';
import type { SavedFinding } from './findings.ts';

export interface HuntResult {
  readonly report: CampaignReport;
  /** The wall-clock duration. */
  readonly realSeconds: number;
  /** The number of threads, or null if the result was merged from shards that ran elsewhere. */
  readonly threads: number | null;
  readonly interrupted: boolean;
  readonly findings: readonly SavedFinding[];
  /** The error that ended the search early. Set only if a violation had already been found. */
  readonly failure?: string;
}

/**
 * Minimum number of seeds at which coverage is enforced. A campaign of this size fails if an expected event (a
 * `sometimes` coverage point) never occurred.
 */
export const MIN_SEEDS_FOR_COVERAGE = 100;

/** Returns the expected events that never occurred, if the campaign had enough seeds. */
export function findMissedExpectations(report: CampaignReport): readonly string[] {
  return report.seeds >= MIN_SEEDS_FOR_COVERAGE ? unreachedConditions(report) : [];
}

/** Whether a whole campaign fails even without a violation, because it covered too little. */
export function lacksCoverage(report: CampaignReport): boolean {
  return isMostlySkipped(report) || findMissedExpectations(report).length > 0;
}

export function formatHuntJson(result: HuntResult): string {
  const { report, realSeconds, threads, interrupted, findings, failure } = result;
  const { seeds, violations, events, simulatedUs, sometimes, ...rest } = report;
  return JSON.stringify({
    seeds,
    violations,
    events,
    eventsPerSecond: perSecond(events, realSeconds),
    simulatedSeconds: simulatedUs / 1_000_000,
    realSeconds: Math.round(realSeconds * 1_000) / 1_000,
    sometimes,
    unseen: unreachedConditions(report),
    idleFaults: findUnfiredFaultSources(report),
    ...rest,
    ...toEvidenceJson(report),
    threads,
    interrupted,
    failure,
    traces: findings.map(({ violation: { rule, seed }, file, size, story }) => ({ rule, seed, file, size, story })),
  });
}

export function formatHuntSummary(result: HuntResult): string {
  const { report, realSeconds, threads, interrupted } = result;
  const { events, simulatedUs, operations, frames, faults, counts } = report;
  const simulatedSeconds = simulatedUs / 1_000_000;
  const frameFaults = `${formatCount(frames.lost)} lost, ${formatCount(frames.duplicated)} duplicated, ${formatCount(frames.damaged)} damaged`;
  const { ok, fail, info } = operations;
  const rows: readonly (readonly [string, string])[] = [
    [
      'events',
      `${formatCount(events)}, ${formatCount(perSecond(events, realSeconds))} per second ${threads === null ? 'per shard' : `on ${pluralize(threads, 'thread')}`}`,
    ],
    [
      'simulated',
      `${formatCount(simulatedSeconds)} s in ${realSeconds.toFixed(1)} s${formatSpeed(simulatedSeconds, realSeconds)}`,
    ],
    ['operations', `${formatCount(ok)} ok, ${formatCount(fail)} failed, ${formatCount(info)} unknown`],
    ['frames', `${formatCount(frames.sent)} sent, ${frameFaults}`],
    ['faults', formatFaultCounts(faults)],
    ['counters', formatCounters(counts)],
    ['stopped', `${pluralize(report.stopped, 'member')} halted before the end`],
  ];
  return [
    `${formatVerdict(report)}${interrupted ? ' (interrupted)' : ''}`,
    ...formatUndecided(report),
    ...rows.map(([name, text]) => `  ${name.padEnd(12)}${text}`),
    ...formatEvidence(report),
    ...formatUnusedFaults(report),
    ...formatExpectedEvents(report),
  ].join('\n');
}

/** Formats a violation: its explanation, and the commands that reproduce it. */
export function formatFinding(
  finding: SavedFinding,
  commands: { readonly page: string | null; readonly replay: string; readonly lab: string | null },
): string {
  return [
    formatShrunkRun(finding, finding.trace.violation ?? finding.violation, finding.violation.seed),
    '',
    ...(commands.page === null ? [] : [`HTML report: ${commands.page}`]),
    `The trace is ${finding.file}. Replay it with:`,
    `  ${commands.replay}`,
    ...(commands.lab === null ? [] : ['Watch it in the lab, and change what happens:', `  ${commands.lab}`]),
    '',
  ].join('\n');
}

/**
 * Formats a shrunk run: the violated invariant, the events that led to the violation (`story`), and the history with
 * its faults.
 */
export function formatShrunkRun(
  { trace, report, story, runs, size }: Pick<SavedFinding, 'trace' | 'report' | 'story' | 'runs' | 'size'>,
  violation: Pick<FoundViolation, 'rule' | 'sentence'>,
  seed: number,
): string {
  const countSteps = (kind: 'operation' | 'fault'): number => trace.script.filter((step) => step.do === kind).length;
  const remaining = [
    pluralize(trace.members, 'member'),
    pluralize(countSteps('operation'), 'operation'),
    pluralize(countSteps('fault'), 'fault'),
    `${pluralize(trace.frames.length, 'frame')} lost, delayed or duplicated`,
  ].join(', ');
  const drawing =
    report === null
      ? []
      : ['', drawRun({ ...report, story }), ...formatFrames(trace.frames, story).map((line) => `  ${line}`)];
  return [
    formatViolationHeading(violation, seed),
    `  ${formatShrinkResult(size, runs)}: ${remaining}`,
    ...drawing,
  ].join('\n');
}

export function formatViolationHeading(
  { rule, sentence }: Pick<FoundViolation, 'rule' | 'sentence'>,
  seed: number,
): string {
  return `${describeViolation(rule, seed)}:\n  ${sentence}`;
}

function formatShrinkResult(shrinkStatus: SavedFinding['size'], runs: number): string {
  switch (shrinkStatus) {
    case 'minimal':
      return `shrunk to a minimal trace in ${pluralize(runs, 'run')}`;
    case 'smaller':
      return `shrunk in ${pluralize(runs, 'run')}, not yet minimal (raise --shrink-for to continue)`;
    case 'whole':
      return 'not shrunk, because a replay does not reproduce the violation';
    case 'interrupted':
      return runs === 0 ? 'not shrunk, because there was no time' : formatShrinkResult('smaller', runs);
    default:
      return shrinkStatus satisfies never;
  }
}

export interface HuntProgress {
  readonly report: CampaignReport;
  /** Counts for this session only, whereas `report` also includes earlier sessions. */
  readonly session: { readonly seeds: number; readonly events: number; readonly simulatedUs: number };
  readonly sessionMs: number;
  /** Progress from 0 to 1. */
  readonly completedFraction: number;
}

/** Returns a line such as `[██░░] 412 seeds  38.0 seeds/s  512,000 events/s  320x real time  seen 5/6  no violation`. */
export function formatProgress(
  { report, session, sessionMs, completedFraction }: HuntProgress,
  showBar: boolean,
): string {
  const seconds = Math.max(sessionMs, 1) / 1_000;
  const expectedEventCount = Object.keys(report.sometimes).length;
  const filledCells = Math.round(Math.min(1, Math.max(0, completedFraction)) * 20);
  const parts = [
    pluralize(report.seeds, 'seed'),
    `${(session.seeds / seconds).toFixed(1)} seeds/s`,
    `${formatCount(session.events / seconds)} events/s`,
    `${formatCount(session.simulatedUs / 1_000_000 / seconds)}x real time`,
    ...(expectedEventCount === 0
      ? []
      : [`seen ${expectedEventCount - unreachedConditions(report).length}/${expectedEventCount}`]),
    ...(report.skipped === undefined ? [] : [`${formatCount(report.skipped.count)} skipped`]),
    report.violations.length === 0 ? 'no violation' : pluralize(report.violations.length, 'violation'),
  ];
  const progressPrefix = showBar
    ? `[${'█'.repeat(filledCells)}${'░'.repeat(20 - filledCells)}] `
    : `${Math.floor(completedFraction * 100)} %  `;
  return progressPrefix + parts.join('  ');
}

function formatVerdict(report: CampaignReport): string {
  const { scenario, seeds, violations } = report;
  if (isMostlySkipped(report))
    return `${scenario}: ${pluralize(seeds, 'seed')}, no verdict, because most were not simulated`;
  const outcome = violations.length === 0 ? 'no violation' : pluralize(violations.length, 'violation');
  const details = violations.length === 0 ? '' : `: ${formatViolations(violations)}`;
  return `${scenario}: ${pluralize(seeds, 'seed')}, ${outcome}${details}`;
}

function formatViolations(violations: CampaignReport['violations']): string {
  const byRule = new Map<string, number[]>();
  for (const { rule, seed } of violations) byRule.set(rule, [...(byRule.get(rule) ?? []), seed]);
  return [...byRule]
    .map(([rule, seeds]) => {
      const firstSeeds = seeds.slice(0, 5).join(', ');
      return `${rule} (${seeds.length === 1 ? 'seed' : 'seeds'} ${firstSeeds}${seeds.length > 5 ? ', …' : ''})`;
    })
    .join('; ');
}

function formatUndecided({ undecided, firstUndecided: first }: CampaignReport): string[] {
  if (undecided === 0) return [];
  return [
    `  ${'undecided'.padEnd(12)}${formatCount(undecided)} ${undecided === 1 ? 'history' : 'histories'} could not be checked`,
    ...(first === undefined ? [] : [`${' '.repeat(14)}seed ${first.seed}: ${first.reason}`]),
  ];
}

/**
 * Lists faults that were never injected. Skipped after a violation, because the search then ran too few seeds for the
 * list to be meaningful.
 */
function formatUnusedFaults(report: CampaignReport): string[] {
  const unusedFaults = findUnfiredFaultSources(report);
  if (unusedFaults.length === 0 || report.seeds === 0 || report.violations.length > 0) return [];
  return [
    `These faults were never injected, so they are untested: ${unusedFaults.map(getFaultLabel).join(', ')}.`,
    '  Run more seeds, or check the scenario: some faults need two members, one that reports itself as leader, or a store on disk.',
  ];
}

function formatExpectedEvents(report: CampaignReport): string[] {
  const names = Object.keys(report.sometimes);
  if (names.length === 0 || report.seeds === 0) return [];
  const width = Math.max(...names.map((name) => name.length));
  const lines = names.map((name) => {
    const count = report.sometimes[name] ?? 0;
    return `  ${name.padEnd(width)}  ${count === 0 ? 'never' : `in ${formatCount(count)} of ${pluralize(report.seeds, 'seed')}`}`;
  });
  const missing = unreachedConditions(report);
  if (missing.length === 0) return ['seen:', ...lines];
  const consequence =
    report.seeds >= MIN_SEEDS_FOR_COVERAGE
      ? 'The campaign fails, because it did not cover these cases'
      : `This fails a campaign only with ${MIN_SEEDS_FOR_COVERAGE} or more seeds`;
  return ['seen:', ...lines, `Never seen: ${missing.join('; ')}. ${consequence}.`];
}

function formatSpeed(simulatedSeconds: number, realSeconds: number): string {
  if (realSeconds <= 0) return '';
  const factor = simulatedSeconds / realSeconds;
  return `, ${factor >= 10 ? formatCount(factor) : factor.toPrecision(2)}× real time`;
}

function perSecond(events: number, realSeconds: number): number {
  return realSeconds > 0 ? Math.round(events / realSeconds) : 0;
}
