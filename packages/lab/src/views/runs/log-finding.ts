/** Describes the runs of an event log, with the facts of `polder trace summary`. */
import type { ClockProblem, EventLog, Trace } from '@polder/core/clocks';
import { eventName, formatLine, printableText, summarizeRaces } from '@polder/core/clocks/internal';
import { capitalize } from '../capitalize.ts';
import { formatCount, pluralize } from '../format-numbers.ts';
import { logChart } from './file-charts.ts';
import { truncate } from './format.ts';
import type { Finding, NamedChart, OpenedFile, Step } from './opened-file.ts';

const MAX_RUN_NAME_LENGTH = 20;

/** Throws if no run has valid clocks, because then there is nothing to draw. */
export function describeLogs(name: string, traces: readonly Trace[]): OpenedFile {
  const hasOneRun = traces.length === 1;
  const views: NamedChart[] = [];
  const summaries: string[] = [];
  const problems: string[] = [];
  const notes: string[] = [];
  const steps: Step[] = [];
  let title = `${pluralize(traces.length, 'run')}.`;
  let firstId = 0;
  for (const [i, { label, result, skipped }] of traces.entries()) {
    const runName = label === '' ? `Run ${i + 1}` : printableText(label);
    // The label also says if events were left out.
    if (hasOneRun && label !== '') notes.push(`Run: ${runName}.`);
    if (skipped.count > 0) {
      notes.push(
        `Left out: ${pluralize(skipped.count, 'line')} without an event, the first in ${formatLine(skipped.firstLine, skipped.file)}.`,
      );
    }
    if (result.type === 'malformed') {
      problems.push(describeClockProblem(hasOneRun ? '' : label, { file: name, ...result.problem }));
      continue;
    }
    const { log } = result;
    const { count, keyCount, examples } = summarizeRaces(log);
    const raceSentences = log.keys.length === 0 ? [] : [describeRaceCount(count, keyCount, log)];
    if (hasOneRun) title = describeSize(log);
    summaries.push(...(hasOneRun ? raceSentences : [[`${runName}:`, describeSize(log), ...raceSentences].join(' ')]));
    for (const { key, first, second } of examples) {
      const text = `${JSON.stringify(key)}: ${eventName(log.event(first))} and ${eventName(log.event(second))}`;
      const after = hasOneRun ? '' : truncate(runName, MAX_RUN_NAME_LENGTH);
      steps.push({ id: firstId + first, text: printableText(text), after });
    }
    views.push({ name: runName, chart: logChart(log, firstId) });
    firstId += log.size;
  }
  if (views.length === 0) throw new Error([...problems, ...notes].join(' '));
  const hint = 'Choose an event to see its possible causes and effects.';
  const finding: Finding = {
    result: problems.length === 0 ? 'read' : 'broken',
    title: problems.length === 0 ? title : `A clock is wrong in ${problems.length} of ${traces.length} runs.`,
    more: problems[0] ?? [...(hasOneRun ? summaries : []), hint].join(' '),
    focus: null,
    order: steps.length === 0 ? null : { title: 'Races, such as', steps, leftOut: 0 },
    notes: [...problems.slice(1), ...(hasOneRun ? [] : summaries), ...notes],
  };
  return { name, views, finding, told: null };
}

function describeSize({ size, processes }: EventLog): string {
  return `${pluralize(size, 'event')} of ${processes.length === 1 ? 'one process' : `${processes.length} processes`}.`;
}

function describeRaceCount(count: number, keyCount: number, log: EventLog): string {
  const keys = pluralize(log.keys.length, 'key');
  if (count === 0) return `No races on ${keys}.`;
  return `${pluralize(count, 'race')} (concurrent events with one key) on ${formatCount(keyCount)} of ${keys}.`;
}

function describeClockProblem(label: string, problem: ClockProblem): string {
  const { file, line, process, reason, found, expected, absent } = problem;
  const traceSuffix = label === '' ? '' : `, in ${label},`;
  const advice =
    absent === null
      ? `It says ${found}, and should say ${expected}.`
      : 'If each process has its own log, drop all of them together.';
  return `${capitalize(formatLine(line, file))}${traceSuffix} has a wrong clock: ${process}: ${reason}. ${advice}`;
}
