import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { readEventLogs } from '@polder/core/checkers/internal';
import type { ClockProblem, EventId, EventLog, ShiVizPatterns, Trace } from '@polder/core/clocks';
import { printableText } from '@polder/core/clocks/internal';
import { PolderError } from '@polder/core/internal';
import { CommandError, ExitCode, systemReason } from '../exit-code.ts';
import { readNamedFile, readTextFile, STANDARD_INPUT } from '../files/text-file.ts';

/** The file extension of the members' event logs. */
export const EVENT_LOG_EXTENSION = '.shiviz';
/** GoVector writes a file with this suffix for each process. */
const GOVECTOR_SUFFIX = '-Log.txt';
const LOG_PATTERNS = `*${EVENT_LOG_EXTENSION} or *${GOVECTOR_SUFFIX}`;
/** Matches the names of other files that may be event logs. */
const POSSIBLE_LOG = /\.(?:log|jsonl|ndjson|gz)$/;

/** The advice for users who have one log per process. */
export const JOIN_ADVICE = 'join them: cat LOG1 LOG2 > all.log';

/** Errors that a different --parser or --delimiter may fix. */
const PATTERN_ERROR_CODES = ['NoEvents', 'MalformedPattern', 'UnknownPattern'];

export interface TraceOptions extends Partial<ShiVizPatterns> {
  /** Selects a trace in the file, by label or by 1-based position. */
  readonly trace?: string;
}

/** Reads all traces (recorded runs) of a file. Throws (exit code 2) if the file is unreadable or not a log. */
export function readTraces(path: string, options: TraceOptions): Trace[] {
  try {
    return readEventLogs(readLogFiles(path), options);
  } catch (cause) {
    const isExpected =
      cause instanceof PolderError || cause instanceof CommandError || (cause instanceof Error && 'code' in cause);
    if (!isExpected) throw cause;
    const flagHint =
      cause instanceof PolderError && PATTERN_ERROR_CODES.includes(cause.code) ? ' (see --parser and --delimiter)' : '';
    throw new CommandError(ExitCode.usage, `Cannot read ${path}: ${systemReason(cause)}${flagHint}`, { cause });
  }
}

/** Reads a file, or all event logs in a directory. */
function readLogFiles(path: string): Parameters<typeof readEventLogs>[0] {
  if (path === STANDARD_INPUT || !statSync(path).isDirectory()) return readTextFile(path);
  const names = readdirSync(path).filter(isLogName).sort();
  if (names.length > 0) return names.map((name) => ({ name, text: readNamedFile(join(path, name)) }));
  throw new CommandError(
    ExitCode.usage,
    `${path} has no event logs (${LOG_PATTERNS}). If yours have other names, ${JOIN_ADVICE}`,
  );
}

function isLogName(name: string): boolean {
  return name.endsWith(EVENT_LOG_EXTENSION) || name.endsWith(GOVECTOR_SUFFIX);
}

/** Returns a warning if `path` is a directory of logs with other files that look like logs too, or else null. */
export function describeIgnoredFiles(path: string): string | null {
  let names: string[];
  try {
    names = readdirSync(path).sort();
  } catch {
    // The path is a file, or `readTraces` reports why it cannot be read.
    return null;
  }
  const ignored = names.filter((name) => POSSIBLE_LOG.test(name));
  if (ignored.length === 0 || !names.some(isLogName)) return null;
  return `Ignored ${printableText(ignored.join(', '))}. To read a log with the others, name it ${LOG_PATTERNS}.`;
}

/**
 * Reads the trace that the flags select. Throws if the selection is ambiguous (exit code 2) or a clock is malformed
 * (exit code 1).
 */
export function readLog(path: string, options: TraceOptions): EventLog {
  const traces = readTraces(path, options);
  const { result } = selectTrace(path, traces, options.trace);
  if (result.type === 'malformed') throw new CommandError(ExitCode.failure, formatClockProblem(path, result.problem));
  return result.log;
}

function selectTrace(path: string, traces: readonly Trace[], selector: string | undefined): Trace {
  if (selector === undefined && traces.length === 1) return traces[0] as Trace;
  const match = traces.find(({ label }) => label === selector) ?? traces[Number(selector) - 1];
  if (selector !== undefined && match !== undefined) return match;
  const names = traces.map(({ label }, i) => (label === '' ? String(i + 1) : JSON.stringify(label))).join(', ');
  throw new CommandError(ExitCode.usage, `${path} has ${traces.length} traces. Choose one with --trace: ${names}`);
}

/** Finds an event by its process and its sequence number, such as `orders:3`. Process names may contain colons. */
export function findEvent(log: EventLog, name: string): EventId {
  const match = /^(.+):(\d{1,10})$/.exec(name);
  const [process, sequence] = match === null ? [name, Number.NaN] : [match[1] as string, Number(match[2])];
  const event = log.find(process, sequence);
  if (event !== null) return event;
  const count = log.eventCount(process);
  const hint =
    count > 0
      ? `${process} has events 1 to ${count}`
      : `use PROCESS:NUMBER with one of the processes ${log.processes.slice(0, 8).join(', ')}`;
  throw new CommandError(ExitCode.usage, `Event ${name} does not exist: ${hint}.`);
}

export function formatClockProblem(path: string, problem: ClockProblem): string {
  const { file = '', line, process, reason, found, expected, absent } = problem;
  const advice =
    absent === null
      ? `  should be     ${expected}`
      : `If each process has a log of its own, give the directory of the logs, or ${JOIN_ADVICE}`;
  return [
    `${file === '' ? path : join(path, file)}:${line}: ${process}: ${reason}`,
    `  it says       ${found}`,
    advice,
  ].join('\n');
}
