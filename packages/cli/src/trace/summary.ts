import type { EventLog, Trace } from '@polder/core/clocks';
import { countRaces, directCauses, eventName, formatLine, summarizeRaces } from '@polder/core/clocks/internal';
import { ExitCode } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { formatTable } from '../terminal.ts';
import { formatClockProblem, readTraces, type TraceOptions } from './trace-file.ts';

/** Summarizes every trace of the file. The exit code is 1 if any clock is malformed. */
export function summarizeTraces(
  path: string,
  options: TraceOptions,
  json: boolean,
): { text: string; exitCode: ExitCode } {
  const traces = readTraces(path, options);
  const isMalformed = traces.some(({ result }) => result.type === 'malformed');
  const text = json
    ? JSON.stringify(traces.map(toJson))
    : traces.map((trace, i) => formatTrace(path, trace, i + 1)).join('\n\n');
  return { text, exitCode: isMalformed ? ExitCode.failure : ExitCode.ok };
}

function toJson({ label, result, skipped }: Trace): unknown {
  if (result.type === 'malformed') {
    const { file, line, process, text, reason, found, expected } = result.problem;
    return { label, valid: false, problem: { file, line, process, text, reason, found, expected }, skipped };
  }
  const { log } = result;
  const processes = log.processes.map((process) => ({ process, events: log.eventCount(process) }));
  return {
    label,
    valid: true,
    events: log.size,
    processes,
    messages: countMessages(log),
    races: countRaces(log),
    skipped,
  };
}

function formatTrace(path: string, { label, result, skipped }: Trace, traceNumber: number): string {
  const lines = [label === '' ? `trace ${traceNumber}` : `trace ${traceNumber}: ${label}`];
  if (skipped.count > 0)
    lines.push(
      `ignored ${skipped.count} lines that belong to no event, starting at ${formatLine(skipped.firstLine, skipped.file)}`,
    );
  if (result.type === 'malformed') return [...lines, formatClockProblem(path, result.problem)].join('\n');
  const { log } = result;
  const rows = log.processes.map((process) => [process, String(log.eventCount(process))]);
  lines.push(
    `${log.size} events of ${log.processes.length} processes, ${countMessages(log)} messages with new information; all clocks are valid`,
    formatTable(['PROCESS', 'EVENTS'], rows),
    ...formatRaces(log),
  );
  return lines.join('\n');
}

function formatRaces(log: EventLog): string[] {
  const { count, keyCount, examples } = summarizeRaces(log);
  if (count === 0) return log.keys.length === 0 ? [] : [`no races on ${pluralize(log.keys.length, 'key')}`];
  const lines = [
    `${pluralize(count, 'race')} (pairs of concurrent events) on ${keyCount} of ${pluralize(log.keys.length, 'key')}, such as:`,
  ];
  for (const { key, first, second } of examples) {
    lines.push(`  ${JSON.stringify(key)}: ${eventName(log.event(first))} and ${eventName(log.event(second))}`);
  }
  return lines;
}

function countMessages(log: EventLog): number {
  let count = 0;
  for (let event = 0; event < log.size; event++) count += directCauses(log, event).length;
  return count;
}
