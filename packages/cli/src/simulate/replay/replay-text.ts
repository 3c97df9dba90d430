/** Formats the result of a replay, as text and as JSON. */
import type { Trace } from '@polder/core/simulation';
import { formatCount, pluralize } from '../../format-count.ts';
import { formatSeconds } from '../duration.ts';
import { drawRun, formatFrames } from '../picture.ts';
import type { Divergence, ReplayOutcome } from '../threads/jobs.ts';

const MAX_UNPLAYED_STEPS_SHOWN = 5;

export interface ReplayResult extends ReplayOutcome {
  readonly path: string;
  readonly trace: Trace;
  /** The path to which the shrunk trace was written, if any. */
  readonly out: string | null;
}

/** Whether the trace violates the same invariant as when it was recorded, another one, or none. */
export function classifyOutcome({ trace, report }: Pick<ReplayResult, 'trace' | 'report'>): 'same' | 'other' | 'none' {
  if (report.violation === null) return 'none';
  return report.violation.rule === trace.violation?.rule ? 'same' : 'other';
}

export function formatReplayJson(result: ReplayResult): string {
  const { path, trace, report, varied, story, divergence, shrunk, out } = result;
  return JSON.stringify({
    trace: path,
    scenario: trace.scenario,
    seed: trace.seed,
    outcome: classifyOutcome(result),
    recorded: trace.violation,
    violation: report.violation,
    story,
    divergence,
    unplayed: report.unplayed,
    varied,
    events: report.events,
    simulatedSeconds: report.simulatedUs / 1_000_000,
    shrunk: shrunk === null ? null : { file: out, size: shrunk.size, runs: shrunk.runs },
  });
}

export function formatReplay(result: ReplayResult): string {
  const { trace, report, divergence, shrunk, out } = result;
  const displayedRun = shrunk ?? { trace: result.varied ? (report.trace ?? trace) : trace, report };
  return [
    formatVerdict(result),
    ...(report.violation === null ? formatUnplayedSteps(report.unplayed) : [`  ${report.violation.sentence}`]),
    ...(divergence === null ? formatMatchConfirmation(result) : [formatDivergence(divergence)]),
    '',
    drawRun({ ...displayedRun.report, story: result.story }),
    ...formatFrames(displayedRun.trace.frames, result.story).map((line) => `  ${line}`),
    ...(shrunk === null ? [] : ['', formatShrinkResult(shrunk, out)]),
  ].join('\n');
}

function formatVerdict(result: ReplayResult): string {
  const { trace, report, path } = result;
  const recordedInvariant = trace.violation?.rule;
  switch (classifyOutcome(result)) {
    case 'same':
      return `${path} still violates "${recordedInvariant}"${result.varied ? ', with slightly different timing' : ''}`;
    case 'other':
      return `${path} violates "${report.violation?.rule}"${recordedInvariant === undefined ? '' : `; when recorded, it violated "${recordedInvariant}"`}`;
    default:
      if (report.unplayed.length > 0) return `${path} could not be replayed as recorded, and had no violation`;
      return `${path} ${recordedInvariant === undefined ? 'has no violation' : `no longer violates "${recordedInvariant}" or any other invariant`}`;
  }
}

/** Lists the steps of the trace that did not occur in the run. */
function formatUnplayedSteps(unplayedSteps: readonly string[]): string[] {
  if (unplayedSteps.length === 0) return [];
  const omittedCount = unplayedSteps.length - MAX_UNPLAYED_STEPS_SHOWN;
  return [
    ...unplayedSteps.slice(0, MAX_UNPLAYED_STEPS_SHOWN).map((sentence) => `  ${sentence}`),
    ...(omittedCount > 0 ? [`  and ${omittedCount} more`] : []),
    'So this does not show whether the bug is fixed. If you renamed something, rename it in the trace, too. If the fix',
    'prevents a step, delete its line from the trace. Otherwise search again with `polder hunt`.',
  ];
}

function formatMatchConfirmation({ trace, report }: ReplayResult): string[] {
  if (trace.hashes.length === 0) {
    const isComplete = report.violation === null && report.unplayed.length === 0;
    return isComplete ? ['Every message, fault and operation of the trace happened.'] : [];
  }
  return [
    `All hashes of the trace match: the first ${pluralize(trace.hashes.length * 1_000, 'event')} are identical to the recording.`,
  ];
}

function formatDivergence({ afterEvent, beforeEvent, afterUs, beforeUs }: Divergence): string {
  const from = afterEvent === 0 ? 'the start' : `event ${formatCount(afterEvent)} (${formatTime(afterUs)})`;
  const to = beforeUs === null ? 'the end' : `event ${formatCount(beforeEvent)} (${formatTime(beforeUs)})`;
  const caution = 'A run without a violation does not show that the bug is fixed.';
  return `The run diverges from the recorded one somewhere between ${from} and ${to}. ${caution}`;
}

function formatTime(us: number | null): string {
  return us === null ? 'not reached in this run' : `at ${formatSeconds(us)}`;
}

function formatShrinkResult({ size, runs }: NonNullable<ReplayOutcome['shrunk']>, outputPath: string | null): string {
  const sizeLabels = {
    minimal: 'minimal',
    smaller: 'shrunk, but not yet minimal',
    whole: 'not shrunk',
  };
  return `Written to ${outputPath}: ${sizeLabels[size]}, after ${pluralize(runs, 'run')}. Its run is shown above.`;
}
