/** Checks a run of `polder chaos`, and formats the result. */
import { checkLinearizable, type Verdict } from '@polder/core/checkers';
import { ExitCode } from '../exit-code.ts';
import { formatCount, pluralize } from '../format-count.ts';
import { formatFaultCounts } from '../simulate/labels.ts';
import type { ChaosRecord, LoadResult } from './chaos-run.ts';
import { isRepairStep } from './fault-script.ts';
import { formatOperationCounts, formatResult, hasEnoughSuccesses } from './verdict.ts';

export interface ChaosResult extends Pick<ChaosRecord, 'leftOut' | 'failures' | 'interrupted'> {
  /** How many faults of each type were injected. */
  readonly faults: Readonly<Record<string, number>>;
  /** The result of checking the client workload. */
  readonly load: LoadVerdict;
}

interface LoadVerdict {
  /** The checker's result, or `unknown` if too few operations succeeded for the run to be conclusive. */
  readonly result: Verdict['result'];
  /** The start of the headline for a run without violations. */
  readonly successHeadline: string;
  readonly lines: readonly string[];
  readonly json: object;
}

export function checkRun(record: ChaosRecord): ChaosResult {
  const { injectedFaults, leftOut, failures, interrupted } = record;
  const faults: Record<string, number> = {};
  for (const { fault } of injectedFaults) {
    if (isRepairStep(fault)) continue;
    const type = fault.type === 'crash' && fault.power ? 'power cut' : fault.type;
    faults[type] = (faults[type] ?? 0) + 1;
  }
  return { faults, leftOut, failures, interrupted, load: checkLoad(record) };
}

function checkLoad(load: LoadResult): LoadVerdict {
  if ('workload' in load) {
    const { name, summary, isConclusive } = load.workload;
    const successHeadline = `The check of the workload ${name} found nothing wrong`;
    return {
      result: isConclusive ? 'valid' : 'unknown',
      successHeadline,
      lines: summary,
      json: { enough: isConclusive, workload: name, summary },
    };
  }
  const { history, watchedRevisionCount } = load;
  const verdict = checkLinearizable(history);
  const { result, operations, violation = null } = verdict;
  const isConclusive = hasEnoughSuccesses(history);
  return {
    result: result === 'valid' && !isConclusive ? 'unknown' : result,
    successHeadline: 'No write was lost, and no response was wrong,',
    lines: [
      ...formatOperationCounts(verdict),
      formatResult(verdict),
      `watches at each member: received ${pluralize(watchedRevisionCount, 'revision')}`,
    ],
    json: { revisions: watchedRevisionCount, enough: isConclusive, history: result, operations, violation },
  };
}

export function toExitCode({ failures, load, interrupted }: ChaosResult): ExitCode {
  if (failures.length > 0 || load.result === 'invalid') return ExitCode.failure;
  return load.result === 'unknown' || interrupted ? ExitCode.unknown : ExitCode.ok;
}

export function formatResultText(result: ChaosResult): string {
  const { faults, leftOut, failures, load } = result;
  const total = Object.values(faults).reduce((sum, count) => sum + count, 0);
  return [
    `${formatHeadline(result)} after ${pluralize(total, 'fault')}${total === 0 ? '' : `: ${formatFaultCounts(faults)}`}`,
    ...Object.entries(leftOut).map(([reason, count]) => `  skipped ${formatCount(count)} ${reason}`),
    ...[...load.lines, ...failures].map((line) => `  ${line}`),
  ].join('\n');
}

export function formatResultJson(result: ChaosResult, files: Readonly<Record<string, string>>): string {
  const { load, ...rest } = result;
  const outcome = ['valid', 'invalid', 'unknown'][toExitCode(result)];
  return JSON.stringify({ outcome, ...rest, ...load.json, files });
}

function formatHeadline(result: ChaosResult): string {
  switch (toExitCode(result)) {
    case ExitCode.ok:
      return result.load.successHeadline;
    case ExitCode.failure:
      return 'VIOLATION FOUND';
    default:
      return result.interrupted
        ? 'Interrupted, with no violation so far,'
        : 'Inconclusive: too few operations were completed or checked';
  }
}
